package drill

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"
	"golang.org/x/sys/unix"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/message"
	"quorate/node/agent"
)

const latencyWrites = 100

// describeCluster returns the hardware and the versions. It leaves out addresses and serial numbers, so that the report can be published.
func (r *run) describeCluster(ctx context.Context) (lines []*pb.DrillLine) {
	fact := func(category, name, subject string, err error, parts ...string) {
		text := strings.Join(slices.DeleteFunc(parts, func(p string) bool { return strings.TrimSpace(p) == "" }), "; ")
		if err != nil {
			text = "it could not be read"
		}
		lines = append(lines, &pb.DrillLine{Category: category, Name: name, Subject: subject, Text: text})
	}
	s := r.m.DB.Clone()
	for _, n := range cluster.SortedNodes(s) {
		info := &apipb.ServerInfo{}
		res, err := r.api.Servers.ServerShow(ctx, connect.NewRequest(&apipb.ServerShowRequest{Node: n.Name}))
		if err == nil {
			info = res.Msg
		}
		fact("Hardware", "Server", n.Name, err, info.Vendor+" "+info.Model, info.Firmware, n.Facts.GetCpuVendor(),
			fmt.Sprintf("%d CPUs", n.Facts.GetCpus()), message.SizeText(int64(n.Facts.GetMemoryMib())<<20), n.Facts.GetAccelerator())
		fact("Versions", "Software", n.Name, err, "Quorate "+info.Version, info.Os, "Linux "+info.Kernel, "QEMU "+info.QemuVersion)
	}
	for _, name := range slices.Sorted(maps.Keys(s.Volumes)) {
		if disk := s.Disks[s.Volumes[name].Disk]; disk != nil {
			asking, cancel := context.WithTimeout(ctx, agent.OpenTimeout)
			info, err := r.m.Server.SAN.Describe(asking, cluster.DiskURL(disk, r.m.ID.NodeID))
			cancel()
			fact("Hardware", "Array", name, err, info.Vendor+" "+info.Product, "firmware "+info.Revision, message.SizeText(info.Size))
		}
	}
	fact("Versions", "Timings", "", nil, cluster.TimingsOf(s, r.m.Agent.Profile).Long.Name)
	took, err := agent.Awaited(ctx, r.measureLatency)
	if err != nil {
		took = make([]time.Duration, latencyWrites)
	}
	fact("Hardware", "Latency", r.volume, err, fmt.Sprintf("a durable write of 4 KiB takes %v; the slowest of %d took %v",
		took[len(took)/2].Round(time.Microsecond), len(took), took[len(took)-1].Round(time.Microsecond)))
	return lines
}

// measureLatency returns the sorted times of writes to the volume.
func (r *run) measureLatency() (took []time.Duration, err error) {
	f, err := os.Create(filepath.Join(r.m.Server.Opt.StorageDir, r.volume, ".drill-latency"))
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.Close(), os.Remove(f.Name())) }()
	block := make([]byte, 4096)
	for range 1 + latencyWrites {
		began := time.Now()
		if _, err := f.WriteAt(block, 0); err != nil {
			return nil, err
		}
		if err := unix.Fdatasync(int(f.Fd())); err != nil {
			return nil, err
		}
		took = append(took, time.Since(began))
	}
	return slices.Sorted(slices.Values(took[1:])), nil // the first one allocates the block
}
