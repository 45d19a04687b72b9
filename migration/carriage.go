package migration

import (
	"errors"
	"fmt"
	"strings"

	"quorate/internal/catalog"
	"quorate/internal/message"
)

// MaxStreams limits the streams for a VM's memory; more have no advantage.
const MaxStreams = 16

// Carriage is how a VM's memory is transferred. The two ends agree on it before the first byte.
type Carriage struct {
	// Streams transfer memory in addition to QEMU's main channel (its multifd-channels); 0: only
	// the main channel is used.
	Streams int
	// Compress makes QEMU compress the data of the streams (its multifd-compression zstd). It needs
	// at least one stream.
	Compress bool
}

// String describes the transfer settings for messages.
func (c Carriage) String() string { return c.CodedText().String() }

// CodedText is String with its code.
func (c Carriage) CodedText() message.Text {
	text := catalog.OneStream.With()
	if c.Streams > 1 {
		text = catalog.Streams.With(c.Streams)
	}
	if c.Compress {
		return catalog.Compressed.With(text)
	}
	return text
}

// Validate returns an error for settings that QEMU does not support.
func (c Carriage) Validate() error {
	var faults []error
	if c.Streams < 0 || c.Streams > MaxStreams {
		faults = append(faults, fmt.Errorf("migration: %d streams; at most %d are allowed", c.Streams, MaxStreams))
	}
	if c.Compress && c.Streams == 0 {
		faults = append(faults, errors.New("migration: compression needs at least one stream"))
	}
	return errors.Join(faults...)
}

// Compression is the administrator's setting for compression.
type Compression string

// The values of Compression.
const (
	CompressAuto Compression = "auto"
	CompressOn   Compression = "on"
	CompressOff  Compression = "off"
)

// ParseCompression parses a value; the empty one is CompressAuto.
func ParseCompression(s string) (Compression, error) {
	switch c := Compression(s); c {
	case "":
		return CompressAuto, nil
	case CompressAuto, CompressOn, CompressOff:
		return c, nil
	}
	return "", fmt.Errorf("%q is not a compression setting: use auto, on or off", s)
}

// Measured has the measurements of a path and its two nodes. Rates are bytes per second; 0 means unknown.
type Measured struct {
	// Link is the speed of the path over all streams, encrypted in the same way as memory.
	Link int64
	// IdleHere and IdleThere are how many CPUs are idle on the source and on the target.
	IdleHere, IdleThere float64
	// Limit is the bandwidth limit of the administrator.
	Limit int64
}

// Thresholds used by Choose.
const (
	// zstdRate is how much one CPU compresses per second at least (level 1). Compression is
	// useful only if it is faster than the link by the factor zstdLead.
	zstdRate = 200 << 20
	zstdLead = 1.3
	// oneStream is the CPU-bound throughput of one encrypted stream. A VM with less memory than manyMiB
	// migrates too quickly to need more streams.
	oneStream = 400 << 20
	manyMiB   = 2048
	// usualStreams are used, if CPUs are idle, even on a link that needs fewer or was not measured.
	usualStreams = 4
)

// Choose decides how the memory of a VM is transferred. With streams 0 it also chooses their
// number. why explains the decision for the operator.
func Choose(streams int, want Compression, memoryMiB int64, m Measured) (c Carriage, why string) {
	rate := m.Link
	if m.Limit > 0 && (rate == 0 || m.Limit < rate) {
		rate = m.Limit
	}
	idle := min(m.IdleHere, m.IdleThere)
	var said []string
	c.Streams = streams
	if streams == 0 {
		switch {
		case memoryMiB < manyMiB:
			said = append(said, "one stream because the VM has little memory")
		case rate > 0 && rate < oneStream:
			said = append(said, fmt.Sprintf("one stream is enough for %d MiB/s", rate>>20))
		default:
			c.Streams = max(2, streamsFor(rate, oneStream, idle))
			said = append(said, fmt.Sprintf("%d streams", c.Streams))
		}
	}
	switch want {
	case CompressOn:
		c.Compress = true
	case CompressAuto:
		switch {
		case rate == 0:
			said = append(said, "not compressed because the link was not measured")
		case idle < 1:
			said = append(said, fmt.Sprintf("not compressed because the CPUs are busy (%.1f idle)", idle))
		case float64(rate)*zstdLead <= zstdRate*float64(compressors(streams, rate, idle)):
			c.Compress = true
			said = append(said, fmt.Sprintf("compressed because %.1f idle CPUs compress faster than the link's %d MiB/s", idle, rate>>20))
		default:
			said = append(said, fmt.Sprintf("not compressed because the link's %d MiB/s is faster than %.1f idle CPUs can compress", rate>>20, idle))
		}
	}
	if c.Compress {
		c.Streams = compressors(streams, rate, idle)
	}
	return c, strings.Join(said, "; ")
}

// compressors is how many streams compress at once: the requested number, or as many as compress twice the
// link's rate, since memory shrinks to about half.
func compressors(streams int, rate int64, idle float64) int {
	if streams > 0 {
		return streams
	}
	return max(1, streamsFor(2*rate, zstdRate, idle))
}

// streamsFor returns how many streams carry rate if one carries each, in bytes per second. There is at most
// one for each idle CPU.
func streamsFor(rate, each int64, idle float64) int {
	needed := min(max((rate+each-1)/each, usualStreams), MaxStreams)
	return min(int(needed), int(idle))
}
