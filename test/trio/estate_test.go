package trio

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/test/kit/estatetest"
)

type estateBench struct {
	*Cluster
	t      *testing.T
	source string
	vms    []estatetest.VM
	plan   *apipb.EstatePlan
}

func newEstateBench(t *testing.T, count int) *estateBench {
	if os.Geteuid() != 0 {
		t.Skip("it needs root to confine qemu-img")
	}
	b := &estateBench{Cluster: Start(t), t: t, source: t.TempDir(), plan: &apipb.EstatePlan{Source: "OLD"}}
	for number := range count {
		m := estatetest.Filled(number, 4)
		m.Write(t, b.source)
		b.vms = append(b.vms, m)
		b.plan.Vms = append(b.plan.Vms, &apipb.EstateChoice{Vm: m.Name()})
	}
	mustCall(t, b.Nodes[0], &apipb.EstateSourceSettings{Name: "old", Address: b.source})
	return b
}

func (b *estateBench) begin() *apipb.EstateForecast {
	b.t.Helper()
	res, err := b.Nodes[0].Root().Estates.EstateImport(b.t.Context(), connect.NewRequest(b.plan))
	check(b.t, err)
	return res.Msg
}

func (b *estateBench) await(n *Node, what string, holds func(*apipb.EstateImportInfo) bool) (run *apipb.EstateImportInfo) {
	b.t.Helper()
	api := n.Root().Estates
	b.Until(what, func() bool {
		res, err := api.EstateShow(b.t.Context(), connect.NewRequest(&apipb.EstateEmpty{}))
		if err == nil {
			run = res.Msg.Import
		}
		return err == nil && holds(run)
	})
	return run
}

func (b *estateBench) awaitEnd(n *Node, want string) *apipb.EstateImportInfo {
	b.t.Helper()
	run := b.await(n, "the import has ended", func(run *apipb.EstateImportInfo) bool { return run.State != "running" })
	got := run.State + ":"
	for _, m := range run.Vms {
		got += " " + m.State
	}
	if got != want {
		b.t.Fatalf("the import is %q, want %q\n%v", got, want, run)
	}
	return run
}

func (b *estateBench) checkDisks() {
	b.t.Helper()
	for _, m := range b.vms {
		if got, err := os.ReadFile(filepath.Join(b.dir, Volume, m.Name(), "disk0.raw")); !bytes.Equal(got, m.Disk) {
			b.t.Errorf("the disk of %s differs from its source: %.20q, %v", m.Name(), got, err)
		}
	}
}

func TestEstateImportContinuesOnAnotherNode(t *testing.T) {
	t.Parallel()
	b := newEstateBench(t, 3)
	before := estatetest.Fingerprint(t, b.source)
	mustCall(t, b.Nodes[0], &apipb.EstateListRequest{Source: "old"})
	check(t, os.Rename(b.source, b.source+".away")) // the import waits for it, and so cannot end before its node does
	b.plan.Start = "after-copy"
	b.begin()
	run := b.await(b.Nodes[0], "a node has the import", func(run *apipb.EstateImportInfo) bool { return run.Node != "" })
	at := slices.IndexFunc(b.Nodes[:], func(n *Node) bool { return n.Name == run.Node })
	b.Nodes[at].PowerOff()
	check(t, os.Rename(b.source+".away", b.source))
	b.awaitEnd(b.Nodes[(at+1)%len(b.Nodes)], "done: imported imported imported")
	b.checkDisks()
	for _, m := range b.vms {
		if on := b.Running(m.Name()); len(on) != 1 {
			t.Errorf("%s runs on %d nodes, want 1", m.Name(), len(on))
		}
	}
	if after := estatetest.Fingerprint(t, b.source); after != before {
		t.Errorf("the source was\n%s\nand is\n%s", before, after)
	}
}

func TestEstateImportIsCancelledResumedAndRepeated(t *testing.T) {
	t.Parallel()
	b := newEstateBench(t, 3)
	n := b.Nodes[0]
	b.plan.Bandwidth = 1000
	b.begin()
	run := b.await(n, "the copy has begun", func(run *apipb.EstateImportInfo) bool { return run.Vms[0].State == "copying" })
	_, err := n.Root().Cluster.TaskCancel(t.Context(), connect.NewRequest(&apipb.TaskRequest{Id: run.Task}))
	check(t, err)
	b.awaitEnd(n, "cancelled: waiting waiting waiting")

	lock := b.source + "/vm1/vm1.vmx.lck" // it was started after the source was listed
	check(t, os.WriteFile(lock, nil, 0o600))
	b.plan.Bandwidth = 0
	b.begin()
	if reason := b.awaitEnd(n, "failed: imported failed imported").Vms[1].Reason; !strings.Contains(reason, "vm1.vmx.lck") {
		t.Errorf("vm1 has failed with %q, want its lock", reason)
	}
	check(t, os.Remove(lock))
	_, err = n.Root().Estates.EstateResume(t.Context(), connect.NewRequest(&apipb.EstateEmpty{}))
	check(t, err)
	b.awaitEnd(n, "done: imported")
	b.checkDisks()

	mustCall(t, n, &apipb.VmRenameRequest{Name: "vm0", NewName: "renamed"})
	mustCall(t, n, &apipb.VmDeleteRequest{Name: "vm2"})
	if skipped := fmt.Sprint(b.begin().Skipped); skipped != "[renamed vm1]" {
		t.Errorf("the second import skips %s, want the VMs that still exist", skipped)
	}
	b.awaitEnd(n, "done: imported")
}

func TestEstateImportContinuesAfterARestartOfClusterd(t *testing.T) {
	t.Parallel()
	b := newEstateBench(t, 1)
	b.plan.Bandwidth = 1000
	b.begin()
	first := b.await(b.Nodes[0], "the copy has begun", func(run *apipb.EstateImportInfo) bool { return run.Copied > 0 })
	at := slices.IndexFunc(b.Nodes[:], func(n *Node) bool { return n.Name == first.Node })
	other := b.Nodes[(at+1)%len(b.Nodes)]
	b.Nodes[at].Stop()
	b.Nodes[at].Start()
	b.await(other, "the copy has begun again", func(run *apipb.EstateImportInfo) bool { return run.Task > first.Task && run.Copied > 0 })
	_, err := other.Root().Estates.EstateCancel(t.Context(), connect.NewRequest(&apipb.EstateEmpty{}))
	check(t, err)
	b.awaitEnd(other, "cancelled: waiting")
}
