package cli

import (
	"github.com/spf13/pflag"

	"quorate/internal/input/quantity"
)

// size is a flag's value in bytes, parsed as the size of a disk.
type size int64

// String implements pflag.Value.
func (s *size) String() string {
	if *s == 0 {
		return ""
	}
	return formatSize(int64(*s))
}

// Set implements pflag.Value.
func (s *size) Set(text string) error {
	return s.set(quantity.Size(text, quantity.Disk))
}

func (s *size) set(n int64, err error) error {
	if err == nil {
		*s = size(n)
	}
	return err
}

// Type implements pflag.Value.
func (s *size) Type() string { return "size" }

// memorySize is a size of memory: 1 GB is 1024 MB.
type memorySize struct{ *size }

// Set implements pflag.Value.
func (m memorySize) Set(text string) error { return m.set(quantity.Size(text, quantity.Memory)) }

// rate is a size per second.
type rate struct{ *size }

// Set implements pflag.Value.
func (r rate) Set(text string) error { return r.set(quantity.Rate(text)) }

// timeValue is a duration flag that also accepts days and words; time.ParseDuration does not.
type timeValue struct{ pflag.Value }

// Set implements pflag.Value.
func (v timeValue) Set(text string) error {
	d, err := quantity.Time(text)
	if err != nil {
		return err
	}
	return v.Value.Set(d.String())
}

// formatSize formats bytes in binary units.
func formatSize(n int64) string { return quantity.Text(n) }
