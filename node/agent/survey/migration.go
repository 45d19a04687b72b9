package survey

import (
	"context"
	"errors"
	"strconv"

	"github.com/prometheus/procfs"

	"quorate/cluster/api/apipb"
	"quorate/host/qemu/qemucaps"
)

// MigrationFacts fills in this server's CPU and free memory, and whether its QEMU program can compress.
func MigrationFacts(ctx context.Context, qemu string, f *apipb.MigrationFactsResponse) error {
	if build, err := qemucaps.Of(ctx, qemu); err == nil {
		f.NoZstd = !build.Zstd
	}
	proc, err := procfs.NewDefaultFS()
	if err != nil {
		return err
	}
	cpus, cpuErr := proc.CPUInfo()
	if len(cpus) > 0 {
		family, _ := strconv.Atoi(cpus[0].CPUFamily) // 0 if it is unknown
		model, _ := strconv.Atoi(cpus[0].Model)
		f.CpuVendor, f.CpuFamily, f.CpuModelNumber = cpus[0].VendorID, int32(family), int32(model)
	}
	memory, memoryErr := proc.Meminfo()
	if memory.MemAvailableBytes != nil {
		f.FreeMemoryMib = int64(*memory.MemAvailableBytes >> 20)
	}
	return errors.Join(cpuErr, memoryErr)
}
