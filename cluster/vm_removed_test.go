package cluster

import (
	"slices"
	"testing"

	pb "quorate/cluster/clusterpb"
)

func TestScheduleKnowsARemovedVMByItsUUID(t *testing.T) {
	for _, c := range []struct {
		what, removedUUID, name, uuid string
		excepted, listed, warned      bool
	}{
		{what: "the VM itself", removedUUID: "a", name: "test", uuid: "a", excepted: true, listed: true},
		{what: "the VM under another name", removedUUID: "a", name: "lab", uuid: "a", excepted: true, listed: true},
		{what: "a namesake", removedUUID: "a", name: "test", uuid: "b", listed: true},
		{what: "another VM", removedUUID: "a", name: "lab", uuid: "b"},
		{what: "the namesake of a VM with an unknown UUID", name: "test", uuid: "b", excepted: true, listed: true, warned: true},
	} {
		d := newDB(t)
		add := func(name, uuid string) {
			g := &pb.Group{Name: name, Type: TypeVM, Volume: "Volume1", Owner: 2}
			d.must(&pb.Command{Kind: &pb.Command_GroupAdd{GroupAdd: &pb.GroupAdd{Group: g, Uuid: uuid}}})
		}
		add("test", "a")
		all, some := &pb.BackupSchedule{Name: "all", Except: []string{"test"}}, &pb.BackupSchedule{Name: "some", Machines: []string{"test"}}
		d.State().BackupSchedules = map[string]*pb.BackupSchedule{"all": all}
		if !c.warned {
			d.State().BackupSchedules["some"] = some
		}
		d.must(&pb.Command{Kind: &pb.Command_GroupRemove{GroupRemove: &pb.GroupRemove{Name: "test", Uuid: c.removedUUID}}})
		add(c.name, c.uuid)
		g := d.State().Groups[c.name]
		warned := slices.ContainsFunc(d.State().Events, func(e *pb.Event) bool { return e.Kind == "backup-unscheduled" })
		if Covers(all, g) == c.excepted || Covers(some, g) != c.listed || warned != c.warned {
			t.Errorf("after %s was added as %s: --except is %q, --machines is %q, warned: %v; want %+v",
				c.what, c.name, all.Except, some.Machines, warned, c)
		}
	}
}
