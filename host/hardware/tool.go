package hardware

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"syscall"

	"quorate/host/system/child"
)

// maxOutputBytes limits each output stream of a tool. The largest is the IPMI event log: 65,534 records of about 120 bytes.
const maxOutputBytes = 8 << 20

// findTool returns the path of a tool, or "" if it is not installed.
func (s Server) findTool(name string) string {
	candidates := []string{name, "/usr/local/sbin/" + name, "/usr/sbin/" + name, "/sbin/" + name}
	if s.Tools != "" {
		candidates = []string{filepath.Join(s.Tools, name)}
	}
	for _, candidate := range candidates {
		if path, err := exec.LookPath(candidate); err == nil {
			return path
		}
	}
	return ""
}

// toolOutput is the output of a tool that has exited by itself.
type toolOutput struct {
	name           string
	stdout, stderr string
	status         int
}

// failure returns the error for output that is unusable.
func (o toolOutput) failure() error {
	message := cleanText(o.stderr + " " + o.stdout)
	return fmt.Errorf("%s exited with status %d and no usable output: %q", o.name, o.status, message)
}

// runTool kills the tool when ctx ends, and returns only when the tool has exited. An exit status other than 0 is not an error,
// because both tools use it along with valid output.
func runTool(ctx context.Context, path string, args ...string) (toolOutput, error) {
	name := filepath.Base(path)
	var stdout, stderr limitedBuffer
	cmd := exec.CommandContext(ctx, path, args...)
	// ipmitool formats dates for the locale and the time zone (lib/ipmi_time.c). The last value of a variable is used.
	cmd.Env = append(child.MinimalEnv(), "TZ=UTC")
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	// The tool may be a wrapper script, whose children must be killed too.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	err := child.Run(cmd)
	switch {
	case ctx.Err() != nil:
		return toolOutput{}, fmt.Errorf("%s did not finish: %w", name, ctx.Err())
	case stdout.overflowed || stderr.overflowed:
		return toolOutput{}, fmt.Errorf("%s printed more than %d bytes", name, maxOutputBytes)
	case cmd.ProcessState == nil || !cmd.ProcessState.Exited():
		return toolOutput{}, fmt.Errorf("run %s: %w", name, err)
	}
	return toolOutput{name: name, stdout: string(stdout.data), stderr: string(stderr.data), status: cmd.ProcessState.ExitCode()}, nil
}

// limitedBuffer collects at most maxOutputBytes.
type limitedBuffer struct {
	data       []byte
	overflowed bool
}

// Write implements io.Writer. After an error, os/exec closes the pipe, and the tool gets SIGPIPE.
func (b *limitedBuffer) Write(p []byte) (int, error) {
	if len(b.data)+len(p) > maxOutputBytes {
		b.overflowed = true
		return 0, errors.New("too much output")
	}
	b.data = append(b.data, p...)
	return len(p), nil
}
