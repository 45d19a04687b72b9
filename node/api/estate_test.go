package api

import (
	"context"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/node/imports/estate"
	"quorate/test/kit/estatetest"
	"quorate/test/kit/fullfs"
	"quorate/test/kit/skip"
	"quorate/test/kit/wait"
)

// importEstate runs the worker until the import from a directory has ended.
func (r *sourceRig) importEstate(dir string, items []*pb.EstateItem) *pb.EstateImport {
	source := &pb.EstateSourceSet{Name: "old", Add: true, Access: &pb.EstateAccess{Address: dir}}
	r.must(r.apply(&pb.Command{Kind: &pb.Command_EstateSourceSet{EstateSourceSet: source}}))
	r.must(r.apply(&pb.Command{Kind: &pb.Command_EstateBegin{EstateBegin: &pb.EstateImport{Source: "old", Start: "no", Items: items}}}))
	var stop context.CancelFunc
	r.m.Ctx, stop = context.WithCancel(r.t.Context())
	r.m.Agent.Ctx = r.m.Ctx
	var worker sync.WaitGroup
	worker.Go(func() { estate.Run(r.m) })
	wait.True(time.Minute, func() bool { return r.m.DB.Clone().EstateImport.EndedMs != 0 })
	stop()
	worker.Wait()
	return r.m.DB.Clone().EstateImport
}

// TestEstateImportSurvivesTheLossOfItsTaskAtEachStep ends the claims just before a command, which is then lost with its node.
func TestEstateImportSurvivesTheLossOfItsTaskAtEachStep(t *testing.T) {
	skip.IfShort(t)
	for name, isStep := range map[string]func(*pb.Command) bool{
		"announce": func(c *pb.Command) bool { return c.GetEstateStep().GetUuid() != "" },
		"commit":   func(c *pb.Command) bool { return c.GetTaskCommit() != nil },
		"add":      func(c *pb.Command) bool { return c.GetGroupAdd() != nil },
		"record":   func(c *pb.Command) bool { return c.GetEstateStep().GetImported() },
	} {
		t.Run(name, func(t *testing.T) {
			r, dir := newSourceRig(t), t.TempDir()
			path := estatetest.Filled(1, 1).Write(t, dir) // it has no UUID, so each attempt makes another
			items := []*pb.EstateItem{{Id: path, Path: path, Choice: &pb.EstateChoice{Name: "vm1", Volume: "Volume1"}}}
			r.setIntercept(func(c *pb.Command) {
				if isStep(c) {
					r.setIntercept(nil)
					r.endClaims()
					c.Kind = &pb.Command_EstateStep{EstateStep: &pb.EstateStep{}} // it is refused
				}
			})
			run := r.importEstate(dir, items)
			if run.Reason != "" || run.Items[0].Attempts != 2 || r.group("vm1").GetImportedFrom() != dir+"/"+path {
				t.Errorf("the import is %v, and the VM %v; want it imported by the second attempt", run, r.group("vm1"))
			}
		})
	}
}

// TestEstateImportContinuesAfterVMsThatFillTheVolume has a VM of each kind that is too large, and then one that fits.
func TestEstateImportContinuesAfterVMsThatFillTheVolume(t *testing.T) {
	skip.IfShort(t)
	r, dir := newSourceRig(t), t.TempDir()
	fullfs.Mount(t, r.folder(""), 3)
	var items []*pb.EstateItem
	for number, mebibytes := range []int{4, 4, 4, 1} {
		m := estatetest.Filled(number, mebibytes)
		path := m.Write(t, dir)
		choice := &pb.EstateChoice{Name: m.Name(), Volume: "Volume1"}
		items = append(items, &pb.EstateItem{Id: path, Path: path, Bytes: int64(len(m.Disk)), Choice: choice})
	}
	run := r.importEstate(dir, items)
	for _, item := range run.Items[:3] {
		if item.Imported || item.Attempts != 1 || !strings.Contains(item.Fault, "space") {
			t.Errorf("a VM that is too large is %v, want one attempt that lacks space", item)
		}
	}
	entries, err := os.ReadDir(r.folder(""))
	if len(entries) != 1 || !run.Items[3].Imported || run.Reason == "" {
		t.Errorf("the volume has %v (%v) after %v; want only the last VM, and a failed import", entries, err, run)
	}
}
