package released

import (
	"os"
	"path/filepath"
	"testing"

	"quorate/test/kit/release"
)

// TestExamplesOfReleasesCompile builds each release's example program against today's packages. The first release had none.
func TestExamplesOfReleasesCompile(t *testing.T) {
	for _, commit := range release.All[1:] {
		program := filepath.Join(t.TempDir(), "main.go")
		source := release.Run(t, ".", "git", "show", release.Resolve(t, commit)+":contrib/examples/note/main.go")
		if err := os.WriteFile(program, []byte(source), 0o600); err != nil {
			t.Fatal(err)
		}
		release.Run(t, ".", "go", "build", "-o", os.DevNull, program)
	}
}
