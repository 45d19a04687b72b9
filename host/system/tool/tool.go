// Package tool finds and runs the server's administration programs, such as systemctl and apt-get.
package tool

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"time"

	"quorate/host/system/child"
)

// maxDiagnostic is the number of bytes that an error quotes from the end of a program's standard error.
const maxDiagnostic = 1000

var (
	systemDirs  = []string{"/usr/sbin", "/usr/bin", "/sbin", "/bin", "/usr/lib/systemd", "/lib/systemd"}
	credentials = regexp.MustCompile(`://\S*@`)
)

// Finder locates programs in Dir or, if Dir is empty, in the system directories below Root.
// It ignores PATH, so that a test with a temporary Root cannot run a real program.
type Finder struct{ Root, Dir string }

func (f Finder) find(name string) string {
	root, dirs := f.Root, systemDirs
	if f.Dir != "" {
		root, dirs = "", []string{f.Dir}
	}
	for _, dir := range dirs {
		path := filepath.Join(root, dir, name)
		info, err := os.Stat(path)
		if err == nil && info.Mode().IsRegular() {
			return path
		}
	}
	return ""
}

// Has reports whether a program is installed.
func (f Finder) Has(name string) bool { return f.find(name) != "" }

// Run runs a program in the C locale and returns its standard output. When ctx ends, Run kills the program's process group.
func (f Finder) Run(ctx context.Context, name string, args ...string) (string, error) {
	path := f.find(name)
	if path == "" {
		return "", fmt.Errorf("%s is not installed: install it", name)
	}
	var stdout, stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, path, args...)
	cmd.Env = append(os.Environ(), "LC_ALL=C", "LANGUAGE=C")
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = time.Second
	err := child.Run(cmd)
	// A program that has succeeded may leave a background process that holds its output open.
	if err == nil || cmd.ProcessState != nil && cmd.ProcessState.Success() {
		return stdout.String(), nil
	}
	if ctx.Err() != nil {
		err = ctx.Err()
	}
	return "", fmt.Errorf("%s %s: %w%s", name, strings.Join(args, " "), err, diagnostic(stderr.String()))
}

// diagnostic shortens a program's standard error to one line. It removes credentials, because dnf quotes the proxy's URL.
func diagnostic(stderr string) string {
	text := credentials.ReplaceAllString(stderr, "://")
	text = strings.Join(strings.Fields(text), " ")
	if text == "" {
		return ""
	}
	text = text[max(0, len(text)-maxDiagnostic):]
	return ": " + strings.ToValidUTF8(text, "")
}
