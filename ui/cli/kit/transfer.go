package kit

import (
	"fmt"
	"time"
)

const (
	// UploadRetryDelay is the pause before an upload continues after a failure.
	UploadRetryDelay = time.Second
	// UploadPatience is how long an upload is retried without progress. A failover takes far less.
	UploadPatience = 2 * time.Minute
	// UploadDiscardTime limits the removal of what an abandoned upload has sent.
	UploadDiscardTime = 5 * time.Second
	// MaxUploadChunk limits the chunk size that a cluster can ask for, in bytes.
	MaxUploadChunk = 64 << 20
)

// transferProgressInterval is the interval between updates of the progress of a transfer.
const transferProgressInterval = 200 * time.Millisecond

// TransferProgress shows the progress of an upload or a copy on a terminal.
type TransferProgress struct {
	Line         *ProgressLine
	now          func() time.Time
	name         string
	Size         int64 // 0: unknown
	Began, shown time.Time
	skipped      int64 // what the cluster already had at the time Began
}

// RestartAt measures the rate from now on, without what the cluster already has.
func (p *TransferProgress) RestartAt(offset int64) {
	p.Began = p.now()
	p.skipped = offset
}

// Update shows the number of bytes that have been transferred.
func (p *TransferProgress) Update(sent int64) {
	now := p.now()
	if !p.Line.OnTerminal || now.Sub(p.shown) < transferProgressInterval {
		return
	}
	p.shown = now
	p.Line.Update("", progressText(p.name, p.skipped, sent, p.Size, now.Sub(p.Began)))
}

// NewTransferProgress returns the progress of a transfer that begins now, shown on standard error. A size of 0 is unknown.
func (a *App) NewTransferProgress(name string, size int64) *TransferProgress {
	return &TransferProgress{Line: a.NewProgressLine(a.Err), now: a.Now, name: name, Size: size, Began: a.Now()}
}

func progressText(name string, skipped, sent, size int64, took time.Duration) string {
	text := fmt.Sprintf("%s: %s", name, FormatSize(sent))
	if size > 0 {
		text += fmt.Sprintf(" of %s, %d%%", FormatSize(size), sent*100/size)
	}
	rate := float64(sent-skipped) / max(took.Seconds(), 0.001)
	text += fmt.Sprintf(", %s/s", FormatSize(int64(rate)))
	if size > 0 && took > time.Second {
		text += fmt.Sprintf(", %v left", time.Duration(float64(size-sent)/rate*float64(time.Second)).Round(time.Second))
	}
	return text
}
