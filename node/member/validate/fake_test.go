package validate

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"quorate/cluster/api/apipb"
	"quorate/host/disk"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// start is when the fakes' clock begins.
var start = time.Date(2026, 11, 24, 12, 0, 0, 0, time.UTC)

// fake is a node without a real server; its LUNs are in memory.
type fake struct {
	desc  *apipb.NodeDescription
	ahead time.Duration
	down  error
	luns  map[string]*disk.Memory // by URL
	holds map[string]string       // by URL
	cut   map[string]bool         // addresses and ports (:7401) that the node cannot reach
	shut  string                  // the port on which nobody listens
	slow  int64                   // µs of each read
	most  uint32                  // the largest packet that its switch lets through
	finds *apipb.SurveyResponse   // response to Survey
	older bool                    // the node does not support Survey
	hang  string                  // step in which the node hangs forever
	gone  bool                    // the node is hung
	deaf  bool                    // the node gets no gossip responses
	spent time.Duration           // fake time elapsed since start; each fence adds the duration fence
	fence time.Duration
	// answer modifies the response to a step.
	answer func(q *apipb.ProbeLunRequest, res *apipb.ProbeLunResponse)
	at     func(q *apipb.ProbeLunRequest) // is called before each step
	mu     sync.Mutex
	steps  []string
}

// pair returns two healthy nodes that share two LUNs.
func pair() (*fake, *fake) {
	q, v := disk.NewMemory(500<<20, 512), disk.NewMemory(8<<30, 512)
	q.SetInfo(func(i *disk.Info) {
		*i = disk.Info{URL: "iscsi://san/q/1", ID: "naa.1", Serial: "Q1", Product: "Q", Size: 500 << 20, BlockSize: 512}
	})
	v.SetInfo(func(i *disk.Info) {
		*i = disk.Info{URL: "iscsi://san/v/1", ID: "naa.2", Serial: "V1", Product: "V", Size: 8 << 30, BlockSize: 512}
	})
	var out []*fake
	for i, name := range []string{"s1", "s2"} {
		out = append(out, &fake{
			desc: &apipb.NodeDescription{
				Name: name, Version: "1", Os: "Debian 12", Kernel: "6.1", CpuVendor: "GenuineIntel", CpuFamily: "6", CpuModel: "Xeon",
				Initiator: "iqn.2026-11.test:" + name, Accelerator: "kvm", QemuVersion: "7.2.22",
				ApiPort: 7400, KeeperPort: 7401, GossipPort: 7402,
				CpuModels: []*apipb.CpuModel{{Name: "x86-64-v2"}, {Name: "Haswell-noTSX"}},
				Bridges:   &apipb.Bridges{Bridges: []*apipb.Bridge{{Name: fmt.Sprintf("br%d", i), Up: true}}},
				Addresses: []*apipb.Address{
					{Network: "192.168.0.0/24", Host: fmt.Sprintf("192.168.0.1%d", i), Mtu: 1500},
					{Network: "192.168.101.0/24", Host: fmt.Sprintf("192.168.101.1%d", i), Mtu: 1500},
				},
			},
			luns: map[string]*disk.Memory{"iscsi://san/q/1": q, "iscsi://san/v/1": v}, holds: map[string]string{}, cut: map[string]bool{},
			slow: 100, most: 1500,
			finds: &apipb.SurveyResponse{
				Time:  &apipb.TimeSource{Synchronised: true, Text: "its chronyd follows 192.168.0.1"},
				Hosts: []*apipb.ResolvedHost{{Host: "s1", Addresses: []string{"192.168.0.10"}}, {Host: "s2", Addresses: []string{"192.168.0.11"}}},
				Programs: []*apipb.Program{
					{Name: "qemu-img", Use: "to create disks of machines", Package: "qemu-utils", Installed: true, Required: true},
					{Name: "exportfs", Use: "for NFS shares of groups", Package: "nfs-kernel-server"},
				},
			},
		})
	}
	return out[0], out[1]
}

func (f *fake) now() time.Time {
	f.mu.Lock()
	defer f.mu.Unlock()
	return start.Add(f.spent)
}

func (f *fake) Describe(context.Context) (*apipb.NodeDescription, error) {
	f.desc.ClockMs = start.Add(f.ahead).UnixMilli()
	return f.desc, f.down
}

func (f *fake) SanDiscover(context.Context, string) ([]*apipb.SanTarget, error) {
	return nil, errors.New("no route to host")
}

func (f *fake) SanList(context.Context) ([]*apipb.SanTarget, error) {
	t := &apipb.SanTarget{Iqn: "iqn.san"}
	for _, url := range slices.Sorted(maps.Keys(f.luns)) {
		i := f.luns[url].Info()
		t.Luns = append(t.Luns, &apipb.Lun{
			Url: url, Id: i.ID, Serial: i.Serial, Product: i.Product, Size: i.Size, BlockSize: int32(i.BlockSize), Holds: f.holds[url],
		})
	}
	return []*apipb.SanTarget{t}, nil
}

func (f *fake) SanDevice(context.Context, string) ([]*apipb.SanTarget, error) {
	return nil, errors.New("no such device")
}

func (f *fake) Reach(_ context.Context, addrs []string) ([]*apipb.Reached, error) {
	var out []*apipb.Reached
	for _, a := range addrs {
		host, port, _ := net.SplitHostPort(a)
		switch {
		case f.cut[host] || f.cut[":"+port]:
			out = append(out, &apipb.Reached{Address: a, Error: "i/o timeout"})
		case port != "7400" && !f.desc.Joined || port == f.shut:
			out = append(out, &apipb.Reached{Address: a, Error: "dial tcp " + a + ": connect: connection refused"})
		default:
			out = append(out, &apipb.Reached{Address: a, Ok: true, RttUs: 200})
		}
	}
	return out, nil
}

func (f *fake) ReachSized(ctx context.Context, addrs []string, sizes []uint32) ([]*apipb.Reached, error) {
	out, err := f.Reach(ctx, addrs)
	for i, r := range out {
		switch {
		case !r.Ok || sizes[i] == 0:
		case sizes[i] > f.most:
			r.SizeError = fmt.Sprintf("a packet of %d bytes does not arrive", sizes[i])
		default:
			r.Passed = sizes[i]
		}
	}
	return out, err
}

func (f *fake) ReachGossip(ctx context.Context, addrs []string) ([]*apipb.Reached, error) {
	out, err := f.Reach(ctx, addrs)
	for _, r := range out {
		r.Gossips = !f.deaf
		if f.deaf {
			r.GossipError = "no answer over UDP from " + r.Address
		}
	}
	return out, err
}

func (f *fake) Survey(context.Context, []string) (*apipb.SurveyResponse, error) {
	if f.older {
		return nil, errors.ErrUnsupported
	}
	return f.finds, nil
}

func (*fake) ProbeVLANs(context.Context, *apipb.ProbeVlansRequest) (*apipb.ProbeVlansResponse, error) {
	return nil, errors.ErrUnsupported
}

func keysOf(have disk.Reservations) (out []uint64) {
	for _, k := range have.Keys {
		out = append(out, uint64(k))
	}
	return out
}

// begin runs before each step, and simulates a hung node or an unknown step.
func (f *fake) begin(ctx context.Context, q *apipb.ProbeLunRequest) error {
	f.mu.Lock()
	f.steps = append(f.steps, q.Step)
	if q.Step == "fence" {
		f.spent += f.fence
	}
	f.gone = f.gone || f.hang == q.Step
	gone := f.gone
	f.mu.Unlock()
	if gone {
		<-ctx.Done()
	}
	if f.at != nil {
		f.at(q)
	}
	have, err := f.luns[q.Url].Nexus("look").Reservations(ctx)
	if other := foreignKey(keysOf(have)); err == nil && other != 0 &&
		!slices.Contains([]string{"latency", "capabilities", "read-keys", "check", "log-in-as", "close"}, q.Step) {
		return fmt.Errorf("the LUN is in use: key 0x%x is registered there", other)
	}
	return ctx.Err()
}

func (f *fake) ProbeLun(ctx context.Context, q *apipb.ProbeLunRequest) (*apipb.ProbeLunResponse, error) {
	if err := f.begin(ctx, q); err != nil {
		return nil, err
	}
	lun, res := f.luns[q.Url].Nexus(f.desc.Name), &apipb.ProbeLunResponse{}
	out := func(r disk.ReserveOut) error { return lun.Reserve(ctx, r) }
	key, typ := disk.Key(q.Key), disk.Type(q.Type)
	once := func() error {
		switch q.Step {
		case "latency":
			res.LatencyUs = []int64{f.slow, f.slow}
		case "load":
			res.LatencyUs = []int64{2 * f.slow, 5 * f.slow}
			return errors.Join(lun.WriteAt(ctx, make([]byte, 512), 0), lun.Flush(ctx))
		case "register":
			return out(disk.ReserveOut{Action: disk.RegisterIgnore, ServiceKey: key})
		case "reserve":
			return out(disk.ReserveOut{Action: disk.ReserveAction, Key: key, Type: typ})
		case "preempt":
			return out(disk.ReserveOut{Action: disk.Preempt, Key: key, ServiceKey: disk.Key(q.Victim), Type: typ})
		case "fence":
			_, err := disk.Fence(ctx, lun, disk.FenceRequest{Own: key, Victim: disk.Key(q.Victim), Type: typ})
			return err
		case "write", "unmark":
			return lun.WriteAt(ctx, make([]byte, 512), 0)
		case "mark":
			return lun.WriteAt(ctx, marked(q.Key), 0)
		case "check":
			have := make([]byte, 512)
			if err := lun.ReadAt(ctx, have, 0); err != nil || bytes.Equal(have, marked(q.Victim)) {
				return err
			}
			return errors.New("it reads other data")
		case "unmap":
			err := disk.Unmap(ctx, lun, nil)
			if errors.Is(err, disk.ErrUnsupported) {
				res.NoUnmap, err = err.Error(), nil
			}
			return err
		case "flush":
			return lun.Flush(ctx)
		case "fua":
			return disk.WriteForced(ctx, lun, make([]byte, 512), 0)
		case "capabilities", "read-keys":
			have, err := lun.Reservations(ctx)
			res.Holder, res.Generation = uint64(have.Holder), have.Generation
			res.Keys = keysOf(have)
			res.Type = uint32(have.Type)
			res.Reservations = true
			res.Persist = true
			res.PreemptAbort = true
			res.TaskAborted = new(true)
			res.WriteCache, res.Fua = new(true), new(true)
			return err
		}
		return nil
	}
	err := once()
	for attention := (*disk.AttentionError)(nil); errors.As(err, &attention); {
		err = once()
	}
	if res.Conflict = errors.Is(err, disk.ErrConflict); err != nil && !res.Conflict {
		res.Error = err.Error()
	}
	if f.answer != nil {
		f.answer(q, res)
	}
	return res, nil
}

// marked is the block that a node with a key writes.
func marked(key uint64) []byte { return binary.BigEndian.AppendUint64(make([]byte, 504), key) }

// validated runs all checks on nodes and returns the report.
func validated(t *testing.T, opt Options, nodes ...*fake) *apipb.Report {
	t.Helper()
	var members []Member
	for _, f := range nodes {
		members = append(members, Member{f.desc.Name, f})
	}
	opt.Session, opt.Now = "t", nodes[0].now
	var last *apipb.Report
	rep, err := Run(t.Context(), members, opt, func(u *apipb.ValidateUpdate) { last = u.Report })
	if err != nil || last != rep {
		t.Fatalf("Run = %v, %v, want no error and the same report as in the last update", rep, err)
	}
	return rep
}
