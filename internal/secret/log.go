package secret

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

// LogFilter hides secrets in the messages, strings, errors and Stringers of a log. The zero value hides nothing.
type LogFilter struct {
	remover atomic.Pointer[strings.Replacer]
}

// Set replaces the secrets that are hidden.
func (f *LogFilter) Set(secrets []string) { f.remover.Store(Remover(secrets)) }

// Wrap returns a logger that writes to log through the filter.
func (f *LogFilter) Wrap(log *zap.Logger) *zap.Logger {
	return log.WithOptions(zap.WrapCore(func(inner zapcore.Core) zapcore.Core { return filteredCore{inner, f} }))
}

func (f *LogFilter) text(s string) string {
	if remover := f.remover.Load(); remover != nil {
		return remover.Replace(s)
	}
	return s
}

func (f *LogFilter) fields(fields []zapcore.Field) []zapcore.Field {
	fields = slices.Clone(fields)
	for i, field := range fields {
		if field.Type == zapcore.StringType {
			fields[i].String = f.text(field.String)
		}
		if field.Type == zapcore.StringerType {
			fields[i] = zap.String(field.Key, f.text(fmt.Sprint(field.Interface)))
		}
		err, isError := field.Interface.(error)
		if isError && f.text(err.Error()) != err.Error() {
			fields[i] = zap.String(field.Key, f.text(err.Error()))
		}
	}
	return fields
}

type filteredCore struct {
	zapcore.Core
	filter *LogFilter
}

// With implements zapcore.Core.
func (c filteredCore) With(fields []zapcore.Field) zapcore.Core {
	return filteredCore{c.Core.With(c.filter.fields(fields)), c.filter}
}

// Check implements zapcore.Core.
func (c filteredCore) Check(entry zapcore.Entry, checked *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if c.Enabled(entry.Level) {
		return checked.AddCore(entry, c)
	}
	return checked
}

// Write implements zapcore.Core.
func (c filteredCore) Write(entry zapcore.Entry, fields []zapcore.Field) error {
	entry.Message = c.filter.text(entry.Message)
	return c.Core.Write(entry, c.filter.fields(fields))
}
