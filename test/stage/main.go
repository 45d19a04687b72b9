package stage

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"quorate/test/kit/priority"
	"quorate/test/lab"
	"quorate/test/lab/box"
	"quorate/test/lab/guest"
)

// Main sets these: bin holds the programs under test, image is the guest's disk, and guests is the image
// cache directory.
var bin, image, guests string

// Main is the body of a package's TestMain: it builds the programs and the guest,
// runs the tests and exits.
func Main(m *testing.M) { MainWithWriteInterval(m, 0) }

// SparingWriteInterval is for tests that run beside others: each write of an emulated guest costs CPU time.
const SparingWriteInterval = 80 * time.Millisecond

// MainWithWriteInterval is like Main, with a guest that writes at the given interval; 0 means the guest's default.
func MainWithWriteInterval(m *testing.M, interval time.Duration) {
	box.MaybeInit()
	os.Exit(RunTests(m, interval))
}

// RunTests is like MainWithWriteInterval, with flags for the build of the programs, and returns the exit status. The caller must have
// called box.MaybeInit.
func RunTests(m *testing.M, interval time.Duration, buildFlags ...string) int {
	if err := lab.Missing(lab.Options{Bin: os.TempDir(), NoDaemons: true}); err != nil {
		fmt.Println("cannot start a lab here:", err)
		return 1
	}
	dir, err := os.MkdirTemp("", "stage")
	if err != nil {
		fmt.Println(err)
		return 1
	}
	defer func() { _ = os.RemoveAll(dir) }()
	bin = dir
	build := exec.Command("go", slices.Concat([]string{"build", "-o", bin + "/"}, buildFlags, []string{"quorate/cmd/..."})...)
	build.Stdout, build.Stderr = os.Stdout, os.Stderr
	if err := build.Run(); err != nil {
		fmt.Println("build:", err)
		return 1
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		cache = dir
	}
	guests = filepath.Join(cache, "quorate-guest")
	img, err := guest.Build(context.Background(), guest.Options{Dir: guests, EveryMS: int(interval.Milliseconds())})
	if err != nil {
		fmt.Println("guest:", err)
		return 1
	}
	image = img.Path
	priority.Raise()
	return m.Run()
}
