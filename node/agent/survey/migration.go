package survey

import (
	"context"
	"errors"
	"strconv"
	"strings"

	"quorate/cluster/api/apipb"
	"quorate/host/qemu/qemucaps"
	"quorate/host/system/procfs"
)

// MigrationFacts fills in this server's CPU and free memory, and whether its QEMU program can compress.
func MigrationFacts(ctx context.Context, qemu string, f *apipb.MigrationFactsResponse) error {
	if build, err := qemucaps.Of(ctx, qemu); err == nil {
		f.NoZstd = !build.Zstd
	}
	return errors.Join(cpuOf(f), freeMemory(f))
}

// cpuOf reads the CPU model from /proc/cpuinfo (proc_cpuinfo(5)).
func cpuOf(f *apipb.MigrationFactsResponse) error {
	return procfs.Fields("/proc/cpuinfo", ":", func(key, value string) bool {
		n, _ := strconv.Atoi(value)
		switch key {
		case "vendor_id":
			f.CpuVendor = value
		case "cpu family":
			f.CpuFamily = int32(n)
		case "model":
			f.CpuModelNumber = int32(n)
		}
		return key != "" // the first processor is enough
	})
}

// freeMemory reads the available memory from /proc/meminfo.
func freeMemory(f *apipb.MigrationFactsResponse) error {
	return procfs.Fields("/proc/meminfo", ":", func(key, value string) bool {
		if key == "MemAvailable" {
			kib, _ := strconv.ParseInt(strings.TrimSuffix(value, " kB"), 10, 64)
			f.FreeMemoryMib = kib >> 10
		}
		return key != "MemAvailable"
	})
}
