// Package collect gathers this node's diagnostics: the daemons' journal, QEMU's logs, and the configuration,
// all without secrets. Guest output is left out.
//
// It is called by node/observe for `clusterctl log collect`.
package collect

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

const (
	// maxJournal limits the journal of one daemon, in bytes. Its end is kept. The events of a day take less
	// than 1 MiB, and a daemon that repeats an error each second takes 10 MiB.
	maxJournal = 16 << 20
	// maxFile limits every other file in the same way.
	maxFile = 1 << 20
	// maxMachines limits the number of VMs whose logs are read.
	maxMachines = 200
	// journalTimeout limits how long journalctl may run, so that a journal on a hung disk does not block the
	// other files.
	journalTimeout = 30 * time.Second
)

// Node holds the directories of a node.
type Node struct {
	EtcDir, StateDir, MachinesDir string
	// Secrets are texts that must not be in any file, besides those in the configuration.
	Secrets []string
}

// File is one collected file. Fault explains why it is missing or incomplete.
type File struct {
	Name  string
	Data  []byte
	Fault string
}

// Send calls send for each file of a time span as soon as it has been read. It stops if send fails.
func (n Node) Send(ctx context.Context, since, until time.Time, send func(File) error) error {
	secrets := newSecrets(n.Secrets)
	var files []File
	for _, path := range []string{
		filepath.Join(n.EtcDir, "clusterd.yaml"), filepath.Join(n.EtcDir, "noded.yaml"), filepath.Join(n.StateDir, "san.yaml"),
	} {
		if f, there := config(path, secrets); there {
			files = append(files, f)
		}
	}
	// The values that were hidden in the configuration must be known before anything is sent.
	hide := secrets.replacer()
	pass := func(f File) error {
		f.Data, f.Fault = []byte(hide(string(f.Data))), hide(f.Fault)
		return send(f)
	}
	for _, f := range files {
		if err := pass(f); err != nil {
			return err
		}
	}
	for _, unit := range []string{"clusterd", "noded"} {
		if err := pass(journal(ctx, unit, since, until)); err != nil {
			return err
		}
	}
	return sendVMLogs(n.MachinesDir, since, pass)
}

// journal reads what a unit has logged. The notation of times is that of systemd.time(7).
func journal(ctx context.Context, unit string, since, until time.Time) File {
	f := File{Name: unit + ".log"}
	ctx, cancel := context.WithTimeout(ctx, journalTimeout)
	defer cancel()
	out, errs := &tail{limit: maxJournal}, &tail{limit: 1000}
	cmd := exec.CommandContext(ctx, "journalctl", "--quiet", "--no-pager", "--output=short-iso-precise", "--unit="+unit+".service",
		fmt.Sprintf("--since=@%d", since.Unix()), fmt.Sprintf("--until=@%d", until.Unix()+1))
	cmd.Stdout = out
	cmd.Stderr = errs
	cmd.WaitDelay = time.Second
	err := cmd.Run()
	f.Data = out.end()
	switch {
	case ctx.Err() != nil:
		f.Fault = fmt.Sprintf("journalctl did not finish within %v", journalTimeout)
	case err != nil:
		f.Fault = strings.TrimSpace(fmt.Sprintf("journalctl: %v %s", err, errs.end()))
	case out.cut:
		f.Fault = fmt.Sprintf("only the last %d MiB are included", maxJournal>>20)
	case len(f.Data) == 0:
		f.Fault = "the journal has no entries for " + unit + " in this period"
	}
	return f
}

// sendVMLogs reads the QEMU logs that were modified after since.
func sendVMLogs(dir string, since time.Time, send func(File) error) error {
	logs, err := filepath.Glob(filepath.Join(dir, "*", "qemu.log"))
	if err != nil {
		return err
	}
	sent := 0
	for _, path := range logs {
		info, err := os.Stat(path)
		if err != nil || info.Size() == 0 || info.ModTime().Before(since) {
			continue
		}
		f := File{Name: filepath.Join("machines", filepath.Base(filepath.Dir(path)), "qemu.log")}
		if sent++; sent > maxMachines {
			return send(File{Name: "machines", Fault: fmt.Sprintf("only the logs of %d VMs are included", maxMachines)})
		}
		f.Data, err = readTail(path)
		if err != nil {
			f.Fault = err.Error()
		}
		if err := send(f); err != nil {
			return err
		}
	}
	return nil
}

// readTail returns the end of a file. The QEMU user can replace its log, so only regular files are read.
func readTail(path string) ([]byte, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() {
		return nil, errors.New("it is not a regular file")
	}
	data, err := io.ReadAll(io.NewSectionReader(f, max(0, info.Size()-maxFile), maxFile))
	return bytes.TrimLeft(data, "\x00"), err // noded leaves a hole where it has shortened a log
}

// config reads a configuration file without its secrets.
func config(path string, secrets *secrets) (f File, there bool) {
	f.Name = filepath.Join("config", filepath.Base(path))
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return f, false
	}
	if err == nil && info.Size() > maxFile {
		err = fmt.Errorf("it has %d bytes, and at most %d are read", info.Size(), maxFile)
	}
	var text []byte
	if err == nil {
		text, err = os.ReadFile(path)
	}
	if err == nil {
		f.Data, err = secrets.redactConfig(text)
	}
	if err != nil {
		f.Fault = err.Error()
	}
	return f, true
}

// tail keeps the end of what is written to it.
type tail struct {
	buf   []byte
	limit int
	cut   bool
}

// Write implements io.Writer.
func (t *tail) Write(p []byte) (int, error) {
	t.buf = append(t.buf, p...)
	if len(t.buf) > 2*t.limit {
		t.shorten()
	}
	return len(p), nil
}

func (t *tail) shorten() {
	if over := len(t.buf) - t.limit; over > 0 {
		t.buf, t.cut = append(t.buf[:0], t.buf[over:]...), true
	}
}

// end returns the retained data, starting at a line boundary.
func (t *tail) end() []byte {
	t.shorten()
	if _, rest, found := bytes.Cut(t.buf, []byte("\n")); t.cut && found {
		return rest
	}
	return t.buf
}
