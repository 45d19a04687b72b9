package sim

import (
	"fmt"
	"strings"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

// storyLogger returns a logger that writes to the story.
func (n *node) storyLogger() *zap.Logger {
	if !n.w.opt.Story {
		return zap.NewNop()
	}
	return zap.New(storyCore{n})
}

// storyCore is a zapcore.Core that writes to the event log.
type storyCore struct{ n *node }

var _ zapcore.Core = storyCore{}

// Enabled implements zapcore.Core.
func (s storyCore) Enabled(l zapcore.Level) bool { return l >= zapcore.InfoLevel }

// With implements zapcore.Core.
func (s storyCore) With([]zapcore.Field) zapcore.Core { return s }

// Check implements zapcore.Core.
func (s storyCore) Check(e zapcore.Entry, c *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	return c.AddCore(e, s)
}

// Write implements zapcore.Core.
func (s storyCore) Write(e zapcore.Entry, fields []zapcore.Field) error {
	var text strings.Builder
	text.WriteString(e.Message)
	for _, f := range fields {
		switch {
		case f.Type == zapcore.StringType:
			fmt.Fprintf(&text, " %s=%q", f.Key, f.String)
		case f.Interface != nil:
			fmt.Fprintf(&text, " %s=%v", f.Key, f.Interface)
		default:
			fmt.Fprintf(&text, " %s=%d", f.Key, f.Integer)
		}
	}
	s.n.w.tell(s.n.name, "%s", text.String())
	return nil
}

// Sync implements zapcore.Core.
func (s storyCore) Sync() error { return nil }
