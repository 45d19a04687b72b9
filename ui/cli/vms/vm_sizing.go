package vms

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"quorate/cluster/api/apipb"
	"quorate/internal/input/quantity"
	"quorate/ui/cli/kit"
)

// limit is the value of a flag that sets a limit or removes it.
type limit struct {
	// value is nil until the flag is given, and 0 for no limit.
	value *int64
	parse func(text string) (int64, error)
}

// Set implements pflag.Value.
func (l *limit) Set(text string) error {
	switch strings.ToLower(strings.TrimSpace(text)) {
	case "0", "none", "off", "unlimited":
		l.value = proto.Int64(0)
		return nil
	}
	n, err := l.parse(text)
	l.value = &n
	return err
}

// String implements pflag.Value.
func (l *limit) String() string {
	if l.value == nil {
		return ""
	}
	return strconv.FormatInt(*l.value, 10)
}

// Type implements pflag.Value.
func (l *limit) Type() string { return "limit" }

// orZero returns the limit, or 0 if the flag was not given.
func (l *limit) orZero() int64 {
	if l.value == nil {
		return 0
	}
	return *l.value
}

func parseCount(text string) (int64, error) {
	n, err := strconv.ParseUint(strings.TrimSpace(text), 10, 31)
	if err != nil {
		return 0, errors.New("write a whole number without separators, or none")
	}
	return int64(n), nil
}

func parseMiB(text string) (int64, error) {
	bytes, err := quantity.Size(text, quantity.Memory)
	if err == nil && bytes < 1<<20 {
		err = fmt.Errorf("%s is less than 1 MiB: add a unit, as in 16GiB", kit.FormatSize(bytes))
	}
	return bytes >> 20, err
}

// diskLimitFlags are the limits of a disk.
type diskLimitFlags struct{ iops, throughput limit }

func (d *diskLimitFlags) add(cmd *cobra.Command) {
	d.iops.parse, d.throughput.parse = parseCount, quantity.Rate
	cmd.Flags().Var(&d.iops, "max-iops", "highest `number` of reads and writes per second, or none")
	cmd.Flags().Var(&d.throughput, "max-throughput", "highest `rate` of reads and writes together, as in 100MiB/s, or none")
}

// limitsText describes the limits of a disk.
func limitsText(d *apipb.VmDiskInfo) string {
	var parts []string
	if d.MaxIops != 0 {
		parts = append(parts, fmt.Sprintf("%d IOPS", d.MaxIops))
	}
	if d.MaxThroughput != 0 {
		parts = append(parts, kit.FormatSize(d.MaxThroughput)+"/s")
	}
	return strings.Join(parts, ", ")
}
