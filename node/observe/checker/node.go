package checker

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/rules/evidence"
	"quorate/cluster/rules/netproof"
	"quorate/internal/message"
	"quorate/internal/webcert"
	"quorate/node/agent/survey"
)

const (
	// cpuEvery is the interval of the question to QEMU whether it knows a CPU model. Only an upgrade changes the answer.
	cpuEvery = 10 * time.Minute
	// ampleFree is the free space, in bytes, that is enough for the logs of a node however large its system disk is.
	ampleFree = 10 << 30
)

// nodeFindings returns what this node knows about itself, or nil until its first checks have ended.
func (c *checker) nodeFindings(s *pb.State) *pb.NodeFindings {
	opt := c.m.Server.Opt
	found := &pb.NodeFindings{Files: map[string]bool{}, CpuModels: map[string]bool{}, Targets: c.targetChecks(s)}
	files, models := evidence.Wanted(s)
	for _, path := range files {
		run := func(context.Context) (bool, message.Text) { return true, missing(path) }
		if got, known := latest(c.probes, check[bool]{key: "file " + path, every: localEvery, run: run}); known {
			found.Files[path] = got.fault.IsZero()
		}
	}
	for _, model := range models {
		if has, known := c.hasCPUModel(model); known {
			found.CpuModels[model] = has
		}
	}
	clock, complete := latest(c.probes, check[string]{key: "time", every: remoteEvery, run: timeFault})
	found.TimeFault = clock.value + clock.fault.String()
	disk, known := latest(c.probes, check[uint32]{key: "system disk", every: localEvery, run: func(context.Context) (uint32, message.Text) {
		return systemDiskPercent(opt.StateDir), message.Text{}
	}})
	found.SystemDiskPercent = disk.value
	complete = complete && known
	if s.NetworkPlan != nil && !netproof.IsChanging(s) {
		plan := proto.CloneOf(s.NetworkPlan) // the check outlasts the view of the state
		run := func(context.Context) (string, message.Text) { return c.NetworkFault(plan), message.Text{} }
		got, known := latest(c.probes, check[string]{key: fmt.Sprint("networks ", s.Cluster.Update.GetId()), every: localEvery, run: run})
		found.NetworkFault = got.value + got.fault.String()
		complete = complete && known
	}
	for _, pair := range [][2]string{{opt.Console.Certificate, opt.Console.Key}, {opt.Metrics.Certificate, opt.Metrics.Key}} {
		if pair[0] == "" {
			continue
		}
		run := func(context.Context) (int64, message.Text) { return certificateEnd(pair[0], pair[1]) }
		got, known := latest(c.probes, check[int64]{key: fmt.Sprintf("certificate %q", pair), every: localEvery, run: run})
		found.Certificates = append(found.Certificates, &pb.CertificateCheck{Path: pair[0], UntilMs: got.value, Fault: got.fault.String()})
		complete = complete && known
	}
	found.WitnessLeaseSeconds = c.witnessLeaseSeconds(s)
	found.Ups = c.UPS()
	found.Hardware = c.hardwareFindings()
	found.SettingsFault = c.SettingsFault()
	if err := c.HistoryFault(); err != nil {
		found.HistoryFault = err.Error()
	}
	health := c.RecordHealth()
	found.RecordFault, found.SyslogFault = health.WriteFault.String(), health.SyslogFault
	if !complete {
		return nil
	}
	return found
}

// witnessLeaseSeconds returns the lease time of the file server of a witness on a share, or 0 if it is not known. That is not a fault:
// the status then names the default.
func (c *checker) witnessLeaseSeconds(s *pb.State) uint32 {
	folder := s.GetQuorum().GetWitnessShare()
	if folder == "" || cluster.FormatOf(s) < cluster.OutageFormat {
		return 0
	}
	run := func(context.Context) (time.Duration, message.Text) {
		return c.m.Server.Share(folder, c.m.ID.ClusterID).LeaseTime(), message.Text{}
	}
	got, _ := latest(c.probes, check[time.Duration]{key: "witness lease " + folder, every: localEvery, run: run})
	return uint32(got.value / time.Second)
}

// hasCPUModel reports whether this node's QEMU knows a CPU model. A VM starts without the features that the node lacks.
func (c *checker) hasCPUModel(model string) (has, known bool) {
	got, known := latest(c.probes, check[bool]{
		key: "cpu " + model, lane: "qemu", every: cpuEvery,
		run: func(ctx context.Context) (bool, message.Text) {
			has, err := c.knowsCPUModel(ctx, model)
			if err != nil {
				return false, message.OfError(err)
			}
			return has, message.Text{}
		},
	})
	return got.value, known && got.fault.IsZero()
}

func (c *checker) knowsCPUModel(ctx context.Context, model string) (bool, error) {
	facts, err := c.m.Agent.MigrationFacts(ctx, &apipb.MigrationFactsRequest{CpuModel: model})
	return facts.GetCpu() == nil || facts.Cpu.Known, err
}

// timeFault returns its finding as the value: it needs no confirmation.
func timeFault(ctx context.Context) (string, message.Text) {
	if source := survey.Time(ctx); !source.Synchronised {
		return source.Text, message.Text{}
	}
	return "", message.Text{}
}

// systemDiskPercent returns how full the file system of a directory is, or 0 if it is not nearly full. noded reports one that fails.
func systemDiskPercent(dir string) uint32 {
	var fs unix.Statfs_t
	if unix.Statfs(dir, &fs) != nil {
		return 0
	}
	free := int64(fs.Bavail) * fs.Bsize
	if free >= ampleFree {
		return 0
	}
	return percentIfNearlyFull(free, int64(fs.Blocks-fs.Bfree)*fs.Bsize+free)
}

func percentIfNearlyFull(free, size int64) uint32 {
	if size <= 0 {
		return 0
	}
	percent := uint32(100 * (1 - float64(free)/float64(size)))
	if percent < evidence.FullPercent {
		return 0
	}
	return percent
}

// certificateEnd loads a certificate and its key as the servers do, and returns the end of its validity in ms since 1970.
func certificateEnd(certificate, key string) (int64, message.Text) {
	pair, err := webcert.LoadFiles(certificate, key)
	if err != nil {
		return 0, message.OfError(fmt.Errorf("%s: %w", certificate, err))
	}
	return pair.Leaf.NotAfter.UnixMilli(), message.Text{}
}
