// Package setup validates, asks for and writes the settings that an appliance needs before it is in a cluster: its keyboard, name,
// management network and root's password. The installer, the answer file and the server's screen share it.
package setup

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/procfs"

	"quorate/host/files/durable"
	"quorate/host/system/child"
)

const programTimeout = 3 * time.Minute

// Server is a system's files and programs. The zero value is the running one.
type Server struct {
	// Root precedes all paths, also those of programs.
	Root string
}

// Run runs a program. Its output is only part of an error, and never reaches the terminal.
func (s Server) Run(ctx context.Context, program string, args ...string) error {
	return s.runWithInput(ctx, "", program, args...)
}

func (s Server) runWithInput(ctx context.Context, input, program string, args ...string) error {
	ctx, cancel := context.WithTimeout(ctx, programTimeout)
	defer cancel()
	path := s.Root + "/usr/sbin/" + program
	if _, err := os.Stat(path); err != nil {
		path = s.Root + "/usr/bin/" + program
	}
	var output bytes.Buffer
	cmd := exec.CommandContext(ctx, path, args...)
	cmd.Stdin = strings.NewReader(input)
	cmd.Stdout, cmd.Stderr = &output, &output
	cmd.WaitDelay = time.Second
	if err := child.Run(cmd); err != nil {
		return fmt.Errorf("the command `%s %s` failed (%w): %.400s", program, strings.Join(args, " "), err, bytes.TrimSpace(output.Bytes()))
	}
	return nil
}

// Read returns a file without surrounding white space, or "" if it cannot be read.
func (s Server) Read(path string) string {
	data, _ := os.ReadFile(s.Root + path)
	return strings.TrimSpace(string(data))
}

// Write replaces a file atomically, and creates its directory.
func (s Server) Write(path, text string, mode fs.FileMode) error {
	if err := os.MkdirAll(filepath.Dir(s.Root+path), 0o755); err != nil {
		return err
	}
	return durable.Write(s.Root+path, []byte(text), mode)
}

// Save writes a value as JSON that only root can read.
func (s Server) Save(path string, value any) error {
	data, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return s.Write(path, string(data), 0o600)
}

// Load reads what Save has written. A missing or damaged file leaves the value unchanged.
func (s Server) Load(path string, value any) { _ = json.Unmarshal([]byte(s.Read(path)), value) }

// VirtualizationWarning returns "" if the CPU can run VMs. Linux hides the flags vmx and svm if the firmware has disabled them
// (init_ia32_feat_ctl and init_amd in arch/x86/kernel/cpu).
func (s Server) VirtualizationWarning() string {
	if proc, err := procfs.NewFS(s.Root + "/proc"); err == nil {
		if cpus, _ := proc.CPUInfo(); len(cpus) > 0 && (slices.Contains(cpus[0].Flags, "vmx") || slices.Contains(cpus[0].Flags, "svm")) {
			return ""
		}
	}
	return "Virtualization is off. Enable Intel VT-x or AMD-V (SVM) in the firmware's setup before you run VMs."
}
