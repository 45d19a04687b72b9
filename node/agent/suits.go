package agent

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"connectrpc.com/connect"
	"golang.org/x/sys/unix"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/migration"
	"quorate/node/agent/survey"
	"quorate/resources/vm"
	"quorate/resources/vm/hostfile"
)

// FactsTimeout is the timeout for fetching a node's migration facts.
const FactsTimeout = 10 * time.Second

// machineTypes caches the machine types of this node's QEMU. They are queried once per clusterd process, and
// again after a failure.
type machineTypes struct {
	mu    sync.Mutex
	known []string
	// q35 is the versioned type for which q35 is an alias.
	q35 string
}

// ForNew returns the machine type for a new VM: vm.DefaultMachineType, or the q35 alias of a QEMU with
// vendor-specific types, such as Red Hat's. If QEMU cannot be queried, the VM's start reports the error.
func (t *machineTypes) ForNew(ctx context.Context, qemu string) string {
	known, err := t.list(ctx, qemu)
	if err != nil || slices.Contains(known, vm.DefaultMachineType) {
		return vm.DefaultMachineType
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return cmp.Or(t.q35, vm.DefaultMachineType)
}

func (t *machineTypes) list(ctx context.Context, qemu string) ([]string, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.known != nil {
		return t.known, nil
	}
	out, err := exec.CommandContext(ctx, qemu, "-machine", "help").Output()
	if err != nil {
		return nil, catalog.MachineTypesUnknown.Err(err)
	}
	for sc := bufio.NewScanner(bytes.NewReader(out)); sc.Scan(); {
		if f := strings.Fields(sc.Text()); len(f) > 1 && f[0] != "Supported" {
			t.known = append(t.known, f[0])
			if _, alias, is := strings.Cut(sc.Text(), "(alias of "); is && f[0] == "q35" {
				t.q35 = strings.TrimSuffix(alias, ")")
			}
		}
	}
	return t.known, nil
}

// MigrationFacts returns this node's migration facts for a VM with the given networks and CPU model.
func (a *Agent) MigrationFacts(ctx context.Context, r *apipb.MigrationFactsRequest) (*apipb.MigrationFactsResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, FactsTimeout)
	defer cancel()
	types, err := a.Types.list(ctx, a.Host.Program())
	if err != nil {
		return nil, err
	}
	f := &apipb.MigrationFactsResponse{Name: a.Server.Opt.Name, MachineTypes: types}
	a.DB.View(func(s *pb.State) {
		n := s.Nodes[a.ID.NodeID]
		f.QemuVersion = n.GetFacts().GetQemuVersion()
		for name, v := range s.Volumes {
			if st := v.Status[a.ID.NodeID].GetState(); st == "direct" || st == "redirected" {
				f.Volumes = append(f.Volumes, name)
			}
		}
	})
	slices.Sort(f.Volumes)
	f.Kvm = a.usesKVM(ctx, "")
	if r.CpuModel != "" {
		f.Cpu = a.Server.cpuVerdict(ctx, r.CpuModel)
	}
	f.NetworkNotes = map[string]string{}
	for _, n := range r.Networks {
		there, why, err := a.NetworkAt(n)
		if err != nil {
			return nil, err
		}
		if there {
			f.Networks = append(f.Networks, n)
		}
		if !why.IsZero() {
			f.NetworkNotes[n] = why.String()
		}
	}
	f.Files = map[string]int64{}
	for _, path := range r.Files {
		if f.Files[path], err = Awaited(ctx, func() (int64, error) { return sizeOf(path) }); err != nil {
			return nil, catalog.FileCheckFailed.Err(path, err)
		}
	}
	err = survey.MigrationFacts(ctx, a.Host.Program(), f)
	f.FreeMemoryMib = max(0, f.FreeMemoryMib-a.Moves.pendingMemory())
	return f, err
}

// explainSilence replaces the timeout of a call to a node, whose text is that of the HTTP client.
func explainSilence(node string, err error) error {
	if connect.CodeOf(err) != connect.CodeDeadlineExceeded {
		return err
	}
	return connect.NewError(connect.CodeDeadlineExceeded, catalog.NodeResponseLate.Err(node))
}

// sizeOf returns the size of a file in bytes, or -1 if it does not exist.
func sizeOf(path string) (int64, error) {
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, unix.ENOTDIR):
		return -1, nil
	case err != nil:
		return 0, err
	}
	return info.Size(), nil
}

// Awaited runs a function that may hang on a file system, and returns early when ctx ends.
func Awaited[T any](ctx context.Context, do func() (T, error)) (T, error) {
	return hostfile.AwaitOr(ctx, do, nil, func() error { return catalog.FileSystemSilent.Err(ctx.Err()) })
}

// factsOf converts a node's response into the type that package migration uses.
func factsOf(f *apipb.MigrationFactsResponse) migration.NodeFacts {
	out := migration.NodeFacts{
		Name: f.Name, CPUVendor: f.CpuVendor, CPUFamily: int(f.CpuFamily), CPUModelNumber: int(f.CpuModelNumber), KVM: f.Kvm,
		FreeMemoryMiB: f.FreeMemoryMib, MachineTypes: f.MachineTypes, Volumes: f.Volumes, Networks: f.Networks, NetworkNotes: f.NetworkNotes,
		Files: f.Files,
	}
	if f.Cpu != nil {
		out.CPU = &migration.CPUVerdict{Known: f.Cpu.Known, Missing: f.Cpu.Missing, Features: f.Cpu.Features}
	}
	version, _, _ := strings.Cut(f.QemuVersion, " ")
	for i, part := range strings.SplitN(version, ".", 3) {
		out.QEMU[i], _ = strconv.Atoi(part)
	}
	return out
}

// Suits compares the facts of this node and the target, and returns the obstacles to migrating a VM.
func (a *Agent) Suits(ctx context.Context, s vm.Settings, volume string, to uint64) ([]migration.Finding, error) {
	needs := migration.Needs{
		Name: s.Name, MemoryMiB: s.MemoryMiB, CPUModel: s.CPUModel, MachineType: s.MachineType, Volume: volume, Networks: NetworksOf(s),
		Files: s.FilesBeside(), Medium: s.ISO, DiskVolumes: a.DiskVolumes(s),
	}
	needs.Files = slices.DeleteFunc(needs.Files, func(path string) bool { // a disk may grow while the nodes compare its size
		isDisk := slices.ContainsFunc(s.Disks, func(d vm.Disk) bool { return d.Path == path })
		return isDisk && slices.Contains(needs.DiskVolumes, vm.VolumeOf(a.Server.Opt.StorageDir, path))
	})
	ask := &apipb.MigrationFactsRequest{Networks: needs.Networks, CpuModel: needs.CPUModel, Files: needs.Files}
	r, done, err := a.RemoteTo(to)
	if err != nil {
		return nil, err
	}
	defer done()
	var here *apipb.MigrationFactsResponse
	var both sync.WaitGroup
	var fault error
	both.Go(func() { here, fault = a.MigrationFacts(ctx, ask) })
	tctx, cancel := context.WithTimeout(ctx, FactsTimeout)
	defer cancel()
	there, err := r.MigrationFacts(tctx, connect.NewRequest(ask))
	both.Wait()
	if fault != nil {
		return nil, fault
	}
	if err != nil {
		return nil, explainSilence(r.Name, err)
	}
	here.Kvm = a.usesKVM(ctx, s.Name)
	return migration.Check(needs, factsOf(here), factsOf(there.Msg)), nil
}

// faults returns the texts of the findings that prevent a migration.
func faults(found []migration.Finding) (out []message.Text) {
	for _, f := range found {
		if f.Severity == migration.Fault {
			out = append(out, f.CodedText.Or(f.Text))
		}
	}
	return out
}
