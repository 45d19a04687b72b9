package installer

import (
	"errors"

	"golang.org/x/sys/unix"
)

const (
	attemptLock  = runDir + "/install.lock"
	progressFile = runDir + "/progress.json"
)

type stage string

const (
	working   stage = "working"
	failed    stage = "failed"
	installed stage = "installed"
	// repeated means that the answer file has installed this server before.
	repeated stage = "repeated"
)

var (
	errBusy     = errors.New("another installation has begun")
	errRepeated = errors.New("this answer file has already installed this server")
)

// progress is the status of the latest attempt since the boot, which all terminals show.
type progress struct {
	// Number counts the attempts.
	Number int
	Stage  stage
	// Source says where the answer file is. It is empty for a dialogue.
	Source        string
	Summary, Step string
	Percent       int
	// Faults has one error a line, and Inventory the disks and NICs to which they refer.
	Faults, Inventory string
	HasWritten        bool
	// IsRetry means that an earlier attempt has failed while writing, so an installation on the disks may be incomplete.
	IsRetry bool
}

// attempt is the right to install.
type attempt struct {
	progress
	in     *installer
	unlock func()
}

// begin returns errBusy if another attempt is in progress or has succeeded.
func (in *installer) begin(source string) (*attempt, error) {
	unlock, err := in.TryLock(attemptLock)
	if errors.Is(err, unix.EAGAIN) {
		return nil, errBusy
	} else if err != nil {
		return nil, err
	}
	last := in.savedProgress()
	if last.Stage == installed {
		unlock()
		return nil, errBusy
	}
	a := &attempt{progress{Number: last.Number + 1, Stage: working, Source: source, IsRetry: last.HasWritten || last.IsRetry}, in, unlock}
	if err := in.Save(progressFile, a.progress); err != nil {
		unlock()
		return nil, err
	}
	return a, nil
}

func (a *attempt) report(step string, percent int) {
	a.Step, a.Percent = step, min(max(percent, 0), 100)
	_ = a.in.Save(progressFile, a.progress) // a stale display must not stop the installation
}

func (a *attempt) finish(err error) {
	defer a.unlock()
	switch {
	case err == nil:
		a.Stage = installed
	case errors.Is(err, errRepeated):
		a.Stage = repeated
	default:
		a.Stage, a.Faults = failed, err.Error()
	}
	a.report("", 100)
}

func (in *installer) savedProgress() (p progress) {
	in.Load(progressFile, &p)
	return p
}

// currentProgress also recognizes an attempt whose process has died.
func (in *installer) currentProgress() progress {
	p := in.savedProgress()
	if p.Stage == working && !in.IsLocked(attemptLock) && p == in.savedProgress() {
		p.Stage, p.Faults = failed, "the installer has stopped unexpectedly: install again"
	}
	return p
}
