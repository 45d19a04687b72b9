// Package skip marks the skips that CI accepts. A plain t.Skip is for a missing program or privilege, and fails
// in CI, where the Makefile has installed everything (see test/results).
package skip

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

// allEnv is set by `make soak SUITE=slow`.
const allEnv = "QUORATE_ALL"

// suiteEnv is the name of the running suite, if its tests declare it by UnlessSuite.
const suiteEnv = "QUORATE_SUITE"

// serversEnv is set by `make soak SUITE=with-servers`, which runs the tests whose names end in serverSuffix.
const (
	serversEnv   = "QUORATE_WITH_SERVERS"
	serverSuffix = "WithServer"
)

const (
	onRequest     = "on request: "
	notApplicable = "not applicable: "
)

// OnRequest skips a test that runs only if a flag or a variable asks for it. The message says how to ask.
func OnRequest(t testing.TB, format string, a ...any) {
	t.Helper()
	t.Skip(onRequest + fmt.Sprintf(format, a...))
}

// NotApplicable skips a test whose precondition no installation can provide, such as a feature of the kernel.
func NotApplicable(t testing.TB, format string, a ...any) {
	t.Helper()
	t.Skip(notApplicable + fmt.Sprintf(format, a...))
}

// All reports whether the slow tests run too.
func All() bool { return os.Getenv(allEnv) != "" }

// Slow skips a test that is too slow for `make test`, unless `make soak SUITE=slow` runs it.
func Slow(t testing.TB) {
	t.Helper()
	if !All() {
		OnRequest(t, "the test is slow; run `make soak SUITE=slow`, or set %s=1", allEnv)
	}
}

// UnlessSuite keeps a test out of `make test`, and declares the suite of `make test-release` that runs it. The suite finds its tests by
// searching the source, so the call must be in the test's own function, with a literal name.
func UnlessSuite(t testing.TB, suite string) {
	t.Helper()
	if os.Getenv(suiteEnv) != suite && !All() {
		OnRequest(t, "run `make soak SUITE=%s`, or set %s=%[1]s", suite, suiteEnv)
	}
}

// UnlessChores skips a test in which a browser sets up real servers, unless `make soak SUITE=chores` runs it. That installs the servers,
// and selects the tests whose names begin with TestChore.
func UnlessChores(t testing.TB) {
	t.Helper()
	if os.Getenv("QUORATE_CHORES") == "" {
		OnRequest(t, "run `make soak SUITE=chores`")
	}
}

// IfShort keeps a test that needs root, QEMU, a browser or much time out of `make quick`, which gives `go test` the flag -short.
func IfShort(t testing.TB) {
	t.Helper()
	if testing.Short() {
		OnRequest(t, "the test is long; run it without -short")
	}
}

// UnlessServer skips a test if the program of a server is not installed. `make test` does not install such programs,
// because their packages start the server. `make soak SUITE=with-servers` does, and selects the tests by the end of their names.
func UnlessServer(t testing.TB, program string) {
	t.Helper()
	test, _, _ := strings.Cut(t.Name(), "/")
	isChore := strings.HasPrefix(test, "TestChore")
	if isChore {
		UnlessChores(t)
	} else if !strings.HasSuffix(test, serverSuffix) {
		t.Fatalf("%s needs a server, so its name must end in %s: otherwise CI would never run it", test, serverSuffix)
	}
	_, err := os.Stat(program)
	switch {
	case err == nil:
	case isChore || os.Getenv(serversEnv) != "":
		t.Fatalf("add the package of %s to the servers in .ci/packages: %v", program, err)
	default:
		OnRequest(t, "%s is not installed; run `make soak SUITE=with-servers`", program)
	}
}

// IsMarked reports whether the message of a skipped test comes from this package.
func IsMarked(message string) bool {
	return strings.HasPrefix(message, onRequest) || strings.HasPrefix(message, notApplicable)
}
