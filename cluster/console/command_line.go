package console

import (
	"fmt"
	"slices"
	"strings"

	"quorate/internal/shell"
)

// commandLine is a clusterctl command that is being put together. All its words are quoted.
type commandLine []string

// clusterctl begins a command with its verbs and arguments.
func clusterctl(verbs string, arguments ...string) commandLine {
	c := commandLine{verbs}
	for _, argument := range arguments {
		c = append(c, shell.Quote(argument))
	}
	return c
}

// with adds a flag, unless its value is empty.
func (c commandLine) with(flag, value string) commandLine {
	return slices.Concat(c, flagged(flag, value))
}

// withValue adds a flag, even if its value is empty.
func (c commandLine) withValue(flag, value string) commandLine {
	return c.when(true, flag, shell.Quote(value))
}

// withSwitch adds a flag that switches a setting on or off.
func (c commandLine) withSwitch(flag string, on bool) commandLine {
	return c.when(on, flag).when(!on, flag+"=false")
}

// withEach repeats a flag for each value.
func (c commandLine) withEach(flag string, values []string) commandLine {
	for _, value := range values {
		c = c.with(flag, value)
	}
	return c
}

// withList adds a flag whose values are separated by commas. Without values it gets the word none, if there is one.
func (c commandLine) withList(flag string, values []string, none string) commandLine {
	if len(values) == 0 {
		return c.with(flag, none)
	}
	return c.with(flag, strings.Join(values, ","))
}

// when adds words, such as a flag without a value, if a condition holds.
func (c commandLine) when(condition bool, words ...string) commandLine {
	if !condition {
		return c
	}
	return slices.Concat(c, words)
}

func (c commandLine) String() string { return command(c...) }

// durationValue writes a duration as a user would type it, without rounding, as in 1h30m.
func durationValue(ms int64) string {
	if ms == 0 {
		return "0"
	}
	var text strings.Builder
	for _, unit := range []struct {
		ms   int64
		name string
	}{{86_400_000, "d"}, {3_600_000, "h"}, {60_000, "m"}, {1000, "s"}, {1, "ms"}} {
		if n := ms / unit.ms; n > 0 {
			fmt.Fprint(&text, n, unit.name)
		}
		ms %= unit.ms
	}
	return text.String()
}

// rateValue writes a number of bytes per second as a user would type it, without rounding.
func rateValue(rate uint64) string {
	for _, unit := range []struct {
		bytes uint64
		name  string
	}{{1 << 30, "GiB"}, {1e9, "GB"}, {1 << 20, "MiB"}, {1e6, "MB"}, {1 << 10, "KiB"}, {1e3, "kB"}, {1, "B"}} {
		if rate > 0 && rate%unit.bytes == 0 {
			return fmt.Sprint(rate/unit.bytes, unit.name, "/s")
		}
	}
	return "0"
}
