package foreign

import (
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"
)

// linesOf splits a text at the line endings of any system.
func linesOf(text []byte) iter.Seq[string] {
	return strings.Lines(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(text)))
}

// number parses an integer, and returns -1, which is never valid, if text is not one.
func number(text string) int64 {
	n, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
	if err != nil {
		return -1
	}
	return n
}

// countOf parses a number of vCPUs, sockets or the like. It returns otherwise for an empty text.
func countOf(what, text string, otherwise int) (int, error) {
	const most = 1 << 16
	if text == "" {
		return otherwise, nil
	}
	n := number(text)
	if n < 0 || n > most {
		return 0, fmt.Errorf("%s is %.40q, which is not a possible number: correct the description", what, text)
	}
	return int(n), nil
}

// isTrue and isFalse read a boolean in the words of any of the formats. An empty text is neither.
func isTrue(text string) bool {
	return slices.Contains([]string{"true", "yes", "on", "1"}, strings.ToLower(text))
}

func isFalse(text string) bool {
	return slices.Contains([]string{"false", "no", "off", "0"}, strings.ToLower(text))
}

// units are those of memory and disks, in bytes. libvirt: "Domain XML format", "Memory Allocation";
// OVF before 1.0 wrote MegaBytes and GigaBytes.
var units = map[string]int64{
	"": 1, "b": 1, "byte": 1, "bytes": 1,
	"kb": 1000, "mb": 1e6, "gb": 1e9, "tb": 1e12,
	"k": 1 << 10, "kib": 1 << 10, "m": 1 << 20, "mib": 1 << 20, "g": 1 << 30, "gib": 1 << 30, "t": 1 << 40, "tib": 1 << 40,
	"kilobytes": 1 << 10, "megabytes": 1 << 20, "gigabytes": 1 << 30, "terabytes": 1 << 40,
	"kilobyte": 1 << 10, "megabyte": 1 << 20, "gigabyte": 1 << 30, "terabyte": 1 << 40,
}

// bytesOf reads a size, or returns -1. The unit is a word, with any factors such as "byte * 2^20" or "byte * 1024 * 1024" (the programmatic
// units of DSP0004).
func bytesOf(text, unit string) int64 {
	if len(unit) > maxWord {
		return -1
	}
	factors := strings.Split(strings.ToLower(strings.Join(strings.Fields(unit), "")), "*")
	size := times(number(text), units[factors[0]])
	for _, factor := range factors[1:] {
		base, exponent, has := strings.Cut(factor, "^")
		if !has {
			exponent = "1"
		}
		if number(exponent) < 0 || number(exponent) > 62 {
			return -1
		}
		for range number(exponent) {
			size = times(size, number(base))
		}
	}
	return size
}

// mibOf reads a size of memory, and rounds it up to whole MiB. An empty text is 0.
func mibOf(text, unit string) (int64, error) {
	if text == "" {
		return 0, nil
	}
	size := bytesOf(text, unit)
	if size < 0 || size>>20 > maxMiB {
		return 0, fmt.Errorf("the memory is %.40q in units of %.40q, which is not a possible size: correct the description", text, unit)
	}
	return (size + 1<<20 - 1) >> 20, nil
}

// times multiplies a number that is not negative, and returns an impossible size instead of an overflow.
func times(n, unit int64) int64 {
	if n < 0 || unit <= 0 || n > maxSize/unit {
		return -1
	}
	return n * unit
}
