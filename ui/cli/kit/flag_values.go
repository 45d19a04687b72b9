package kit

import "quorate/internal/input/quantity"

// SizeValue is a flag's value in bytes, parsed as the size of a disk.
type SizeValue int64

// String implements pflag.Value.
func (s *SizeValue) String() string {
	if *s == 0 {
		return ""
	}
	return FormatSize(int64(*s))
}

// Set implements pflag.Value.
func (s *SizeValue) Set(text string) error {
	return s.set(quantity.Size(text, quantity.Disk))
}

func (s *SizeValue) set(n int64, err error) error {
	if err == nil {
		*s = SizeValue(n)
	}
	return err
}

// Type implements pflag.Value.
func (s *SizeValue) Type() string { return "size" }

// MemorySizeValue is a size of memory: 1 GB is 1024 MB.
type MemorySizeValue struct{ *SizeValue }

// Set implements pflag.Value.
func (m MemorySizeValue) Set(text string) error { return m.set(quantity.Size(text, quantity.Memory)) }

// RateValue is a size per second.
type RateValue struct{ *SizeValue }

// Set implements pflag.Value.
func (r RateValue) Set(text string) error { return r.set(quantity.Rate(text)) }
