package drill

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/procfs"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/host/disk/iscsi"
	"quorate/host/mounts/mounttable"
	"quorate/host/network/blackout"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/member"
	"quorate/node/noded/keeperpb"
)

// The kinds of faults, and the results of a late write, as in api.proto.
const (
	faultPaths    = "paths"
	faultNetworks = "networks"
	faultSilence  = "silence"

	writeRefused  = "refused"
	writeAccepted = "accepted"
)

const (
	// faultDelay lets the response to the request for a fault leave the node.
	faultDelay = 250 * time.Millisecond
	// lateWriteTime is for how long a silent node has the SAN back before it can rejoin the cluster.
	lateWriteTime = 10 * time.Second
	// pathTimeout is how long a command may wait before a node gives up its only path.
	pathTimeout = 5 * time.Second
)

// Faults injects the faults of drills on this node.
type Faults struct {
	mu   sync.Mutex
	seen *apipb.DrillFaultResponse // of the last silence
}

// Inject implements DrillFault.
func (f *Faults) Inject(ctx context.Context, m *member.Member, kind string) (*apipb.DrillFaultResponse, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if kind == "" {
		return proto.CloneOf(cmp.Or(f.seen, &apipb.DrillFaultResponse{})), nil
	}
	asked, s := time.Now(), m.DB.Clone()
	if why := cluster.FaultObstacle(s, m.ID.NodeID); !why.IsZero() {
		return nil, rpcerr.Refused(catalog.DrillRefused.Err(m.ID.NodeName, why))
	}
	portals, isComplete := portalsOf(ctx, s, m.ID.NodeID)
	plan := planOf(kind, cluster.TimingsOf(s, m.Agent.Profile).Long, isComplete)
	plan.Addresses = portals
	lasts := max(plan.ForThese, plan.ForOthers)
	if lasts == 0 {
		return &apipb.DrillFaultResponse{}, nil
	}
	if err := blackout.Check(); err != nil {
		return nil, err
	}
	f.seen = nil
	go func() {
		time.Sleep(faultDelay)
		if err := blackout.Begin(plan); err != nil {
			m.Log.Error("cannot inject the fault of a drill", zap.Error(err))
			return
		}
		m.Log.Warn("a drill drops this node's packets", zap.String("fault", kind), zap.Duration("for", lasts))
		if kind == faultSilence {
			seen := witness(m, s, asked, time.Now().Add(plan.ForThese))
			f.mu.Lock()
			f.seen = seen
			f.mu.Unlock()
		}
	}()
	return &apipb.DrillFaultResponse{LastsMs: lasts.Milliseconds()}, nil
}

// planOf returns the times of a fault. cutsStorage means that the node reaches all its volumes at the portals.
func planOf(kind string, p cluster.Profile, cutsStorage bool) blackout.Plan {
	switch {
	case kind == faultPaths && cutsStorage:
		return blackout.Plan{ForThese: pathTimeout + p.PathLost} // long enough for its I/O to be redirected
	case kind == faultNetworks:
		return blackout.Plan{ForOthers: p.PathLost} // longer than the lease. Without the storage too, it would be the node's death
	case kind == faultSilence:
		lasts := 2*p.PathLost + 2*p.Lease // it covers the wait for a node with one adapter
		if !cutsStorage {
			lasts += p.IsolationWait() * 3 / 2
		}
		return blackout.Plan{ForThese: lasts, ForOthers: lasts + lateWriteTime}
	}
	return blackout.Plan{}
}

// portalsOf returns the addresses of the SAN, and whether a node reaches all shared volumes there.
func portalsOf(ctx context.Context, s *pb.State, node uint64) (addresses []netip.Addr, isComplete bool) {
	portals, isComplete := slices.Clone(s.Portals), true
	for _, v := range s.Volumes {
		if cluster.IsLocal(v) {
			continue
		}
		if v.Directory != "" {
			mounts, _ := mounttable.Read()
			mount, _ := mounttable.Containing(mounts, v.Directory)
			server, err := netip.ParseAddr(mount.Options["addr"]) // the kernel shows it for each mount of NFS (fs/nfs/super.c)
			addresses, isComplete = append(addresses, server), isComplete && err == nil
			continue
		}
		portal, _, _, err := iscsi.ParseURL(cluster.DiskURL(s.Disks[v.Disk], node))
		portals, isComplete = append(portals, portal), isComplete && err == nil
	}
	for _, path := range s.Nodes[node].GetFacts().GetSanPaths() {
		portals = append(portals, path.Portal)
	}
	for _, portal := range portals {
		if host, _, err := net.SplitHostPort(portal); err == nil {
			found, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", host) // the step fails if the guest notices nothing
			addresses = append(addresses, found...)
		}
	}
	slices.SortFunc(addresses, netip.Addr.Compare)
	return slices.Compact(addresses), isComplete
}

// witness watches the probe guest's process on a silent node. When the SAN is back, it tries a write that the fence must prevent.
func witness(m *member.Member, s *pb.State, asked, sanReturns time.Time) *apipb.DrillFaultResponse {
	guest, pid := s.Groups[cluster.LastDrill(s).Probe], 0
	if machine := m.Agent.Machine(guest.GetName()); machine != nil {
		pid = machine.PID()
	}
	seen := &apipb.DrillFaultResponse{Witnessed: pid != 0}
	for ; time.Now().Before(sanReturns); time.Sleep(pollInterval) {
		if canExecute(pid) {
			seen.RanMs = time.Since(asked).Milliseconds()
		}
	}
	disk := s.Disks[s.Volumes[guest.GetVolume()].GetDisk()]
	if disk == nil {
		return seen
	}
	ctx, cancel := context.WithTimeout(m.Ctx, lateWriteTime-time.Second)
	defer cancel()
	switch accepted, err := m.Server.SAN.AcceptsLateWrite(ctx, cluster.DiskURL(disk, m.ID.NodeID), keeperpb.SpareBlock); {
	case err != nil:
		seen.LateWriteFault = err.Error()
	case accepted:
		seen.LateWrite = writeAccepted
	default:
		seen.LateWrite = writeRefused
	}
	return seen
}

// canExecute reports whether a process exists, and is neither stopped nor a zombie (proc_pid_stat(5), "state").
func canExecute(pid int) bool {
	process, err := procfs.NewProc(pid)
	if err != nil {
		return false
	}
	stat, err := process.Stat()
	return err == nil && !slices.Contains([]string{"T", "t", "Z", "X"}, stat.State)
}
