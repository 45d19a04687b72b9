package agent

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	pb "quorate/cluster/clusterpb"
	"quorate/cluster/trust"
	"quorate/node/localdb"
	"quorate/node/noded/keeperpb"
	"quorate/node/noded/keeperpb/keeperpbconnect"
	"quorate/node/options"
	"quorate/resources/vm"
	"quorate/test/kit/skip"
)

// stopRig returns a node with a VM that ignores the power button, because it has no operating system.
func stopRig(t *testing.T) (a *Agent, folder string, group *pb.Group) {
	t.Helper()
	host, settings, root := smallMachine(t)
	if err := os.Rename(filepath.Join(root, "web"), filepath.Join(root, "moved")); err != nil {
		t.Fatal(err)
	}
	folder = filepath.Join(root, "Volume1", "web")
	if err := os.Mkdir(filepath.Dir(folder), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(filepath.Join(root, "moved"), folder); err != nil {
		t.Fatal(err)
	}
	group = &pb.Group{Name: "web", Type: "vm", Volume: "Volume1", Folder: "web", Owner: 1, Epoch: 1}
	a = &Agent{
		Server: &Server{Opt: options.Node{StorageDir: root}}, ID: &trust.Identity{NodeID: 1}, Log: zap.NewNop(), DB: localdb.New(),
		Ctx: t.Context(), Host: host, machines: map[string]Machine{}, wake: make(chan struct{}),
	}
	a.World.Machines = machines{a}
	a.DB.View(func(s *pb.State) { s.Groups = map[string]*pb.Group{"web": group} })
	mc, err := host.Start(t.Context(), settings, folder)
	if err != nil {
		t.Fatal(err)
	}
	a.machines["web"] = mc
	t.Cleanup(func() {
		if !mc.Gone() {
			_ = mc.Kill(context.Background())
		}
	})
	return a, folder, group
}

// stopsWithin sets the guest's shutdown timeout in the settings file.
func stopsWithin(t *testing.T, folder, limit string) {
	t.Helper()
	f, err := os.OpenFile(vm.SettingsPath(folder), os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteString("stop_timeout: " + limit + "\n"); err != nil {
		t.Fatal(err)
	}
}

// committed changes the replica and wakes its watchers, as a command would.
func committed(t *testing.T, a *Agent, change func(*pb.State)) {
	t.Helper()
	s := a.DB.Clone()
	change(s)
	data, err := proto.Marshal(s)
	if err == nil {
		err = a.DB.Restore(data)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// TestShutdownTimeoutComesFromSettings checks that a guest gets the timeout in its current settings, and that
// the power-off after it is reported.
func TestShutdownTimeoutComesFromSettings(t *testing.T) {
	skip.IfShort(t)
	a, folder, _ := stopRig(t)
	stopsWithin(t, folder, "1s500ms")
	mc, began := a.Machine("web"), time.Now()
	ending, detail, err := a.shutDown(t.Context(), mc)
	if err != nil || ending != pb.Ending_ENDING_LATE || !strings.Contains(detail.String(), "after 1.5s") || !mc.Gone() {
		t.Errorf("shutDown = %v, %q, %v; want ENDING_LATE after 1.5s and the process gone", ending, detail, err)
	}
	if took := time.Since(began); took < 1500*time.Millisecond || took > 40*time.Second {
		t.Errorf("the shutdown took %v, want between 1.5 s and 40 s", took)
	}
}

// TestPowerOffInterruptsShutdown checks that a requested power-off does not wait for the shutdown timeout.
func TestPowerOffInterruptsShutdown(t *testing.T) {
	skip.IfShort(t)
	a, folder, group := stopRig(t)
	stopsWithin(t, folder, "1s")
	group.StopTimeoutMs = time.Hour.Milliseconds() // longer than the timeout in the settings
	mc, done := a.Machine("web"), make(chan pb.Ending, 1)
	go func() {
		ending, _, err := a.shutDown(t.Context(), mc)
		if err != nil {
			t.Error(err)
		}
		done <- ending
	}()
	select {
	case <-done:
		t.Fatal("the shutdown returned before its timeout of an hour")
	case <-time.After(1500 * time.Millisecond): // past the timeout in the settings
	}
	committed(t, a, func(s *pb.State) { s.Groups["web"].HardStop = true })
	if ending := <-done; ending != pb.Ending_ENDING_ASKED || !mc.Gone() {
		t.Errorf("shutDown after a power-off request = %v, want ENDING_ASKED and the process gone", ending)
	}
}

// leased is a fake noded that has a lease, or else was fenced.
type leased struct {
	keeperpbconnect.KeeperServiceClient
	epoch uint64
	valid bool
}

func (k leased) Status(context.Context, *connect.Request[keeperpb.StatusRequest]) (*connect.Response[keeperpb.StatusResponse], error) {
	st := &keeperpb.StatusResponse{NodeEpoch: k.epoch, State: "fenced", Lease: &keeperpb.LeaseStatus{Valid: k.valid}}
	if k.valid {
		st.State = keeperActive
	}
	return connect.NewResponse(st), nil
}

// TestVMKilledByNodedIsNotAGuestShutdown checks that an exit after a fence is not reported as a guest
// shutdown, even if one was requested.
func TestVMKilledByNodedIsNotAGuestShutdown(t *testing.T) {
	for noded, want := range map[leased]pb.Ending{
		{epoch: 3, valid: true}: pb.Ending_ENDING_GUEST, {epoch: 3}: pb.Ending_ENDING_UNKNOWN, {epoch: 4, valid: true}: pb.Ending_ENDING_UNKNOWN,
	} {
		if got := (&Agent{Keeper: noded}).classifyExit(t.Context(), 3); got != want {
			t.Errorf("classifyExit with noded at epoch %d and lease %v = %v, want %v", noded.epoch, noded.valid, got, want)
		}
	}
}

// TestChangedSettingsAreRead checks that the size cache picks up a changed settings file.
func TestChangedSettingsAreRead(t *testing.T) {
	root := t.TempDir()
	if _, err := vm.Create(t.Context(), root, vm.Spec{Name: "web", MemoryMiB: 128, CPUs: 1, DiskSize: 1 << 20}); err != nil {
		t.Fatal(err)
	}
	a := &Agent{
		Server: &Server{Opt: options.Node{StorageDir: filepath.Dir(root)}}, ID: &trust.Identity{NodeID: 1}, Log: zap.NewNop(),
		DB: localdb.New(), Ctx: t.Context(),
	}
	volume := filepath.Base(root)
	a.DB.View(func(s *pb.State) {
		s.Groups = map[string]*pb.Group{"web": {Name: "web", Type: "vm", Volume: volume, Folder: "web", Owner: 1}}
		s.Volumes = map[string]*pb.Volume{volume: {Name: volume, Status: map[uint64]*pb.VolumeStatus{1: {State: "direct"}}}}
	})
	z := newSizes(a)
	until := func(memory uint64) {
		t.Helper()
		for end := time.Now().Add(time.Minute); z.known()["web"].GetMemoryMib() != memory; {
			if time.Now().After(end) {
				t.Fatalf("%v, want %d MiB", z.known(), memory)
			}
			z.mu.Lock()
			z.refreshed = time.Time{}
			z.mu.Unlock()
			time.Sleep(5 * time.Millisecond)
		}
	}
	until(128)
	file := vm.SettingsPath(filepath.Join(root, "web"))
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, []byte(strings.Replace(string(text), "memory_mib: 128", "memory_mib: 1024", 1)), 0o600); err != nil {
		t.Fatal(err)
	}
	until(1024)
	if size := a.SizeNow(t.Context(), "web"); size.GetMemoryMib() != 1024 || size.GetCpus() != 1 {
		t.Errorf("SizeNow = %v, want 1024 MiB and 1 vCPU", size)
	}
}
