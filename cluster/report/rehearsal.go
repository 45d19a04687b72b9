package report

import (
	"strings"
	"time"
)

// DefaultWatch is how long a VM is watched if the request does not say.
const DefaultWatch = 3 * time.Minute

// The states of a rehearsal, which are those of its task. Failed is also the result of a VM.
const (
	Running   = "running"
	Done      = "done"
	Cancelled = "cancelled"
	Failed    = "failed"
)

// The states of a VM. See RehearsedVm.state in api.proto.
const (
	Waiting     = "waiting"
	Watching    = "watching"
	Responded   = "responded"
	Ran         = "ran"
	Stopped     = "stopped"
	Interrupted = "interrupted"
	Skipped     = "skipped"
)

// IsResult reports whether the state of a VM is a result.
func IsResult(state string) bool { return state != Waiting && state != Watching }

// Firmware describes how a VM boots, as in "UEFI, Secure Boot, TPM".
func Firmware(firmware string, secureBoot, tpm bool) string {
	text := strings.ToUpper(firmware)
	if secureBoot {
		text += ", Secure Boot"
	}
	if tpm {
		text += ", TPM"
	}
	return text
}
