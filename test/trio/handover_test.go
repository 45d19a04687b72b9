package trio

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/resources/vm"
)

// teams is a cluster with an administrator for each of the tags blue and red.
type teams struct {
	tenants
	root, blue, red *client.Client
}

func withTeams(t *testing.T, b *backupBench) teams {
	c := teams{tenants: tenants{b, t}, root: b.Nodes[0].Root()}
	c.blue, c.red = c.userWith("blue", "admin", "blue"), c.userWith("red", "admin", "red")
	return c
}

func (c teams) userWith(name, role, tag string) *client.Client {
	add := &apipb.UserAddRequest{User: name, Grants: []*apipb.GrantInfo{{Role: role, Tag: tag}}}
	res, err := c.api.UserAdd(c.t.Context(), connect.NewRequest(add))
	c.must(nil, err)
	return c.remote(c.Nodes[0], res.Msg)
}

// as makes the call that takes a request.
func (c teams) as(user *client.Client, request proto.Message) error {
	_, err := rpcFor(c.t, user, request).call(c.t.Context(), user, request)
	return err
}

func (c teams) do(user *client.Client, requests ...proto.Message) {
	c.t.Helper()
	for _, request := range requests {
		if err := c.as(user, request); err != nil {
			c.t.Fatalf("%T(%v): %v", request, request, err)
		}
	}
}

func (c teams) refuses(user *client.Client, request proto.Message) {
	c.t.Helper()
	if c.as(user, request) == nil {
		c.t.Errorf("%T(%v) succeeded, want a refusal", request, request)
	}
}

func (c teams) backUp(name string) (point string) {
	before := len(c.points(name))
	c.do(c.root, &apipb.BackupRunRequest{Machines: []string{name}})
	c.Until(name+" is backed up", func() bool { return len(c.points(name)) > before })
	c.awaitNoTask()
	return c.points(name)[before].Id
}

// blueVM creates a VM of the team blue, with a restore point.
func (c teams) blueVM(name string) (point string) {
	c.create(name, "blue")
	c.do(c.root, tagChange(name, "blue"))
	return c.backUp(name)
}

func (c teams) pointsOf(user *client.Client) (ids []string) {
	res, err := user.Cluster.BackupList(c.t.Context(), connect.NewRequest(&apipb.BackupListRequest{}))
	c.must(nil, err)
	for _, p := range res.Msg.Points {
		ids = append(ids, p.Id)
	}
	return ids
}

func (c teams) trashOf(user *client.Client, name, kind string) (ids []string) {
	res, err := user.Cluster.TrashList(c.t.Context(), connect.NewRequest(&apipb.TrashListRequest{}))
	c.must(nil, err)
	for _, e := range res.Msg.Entries {
		if e.Machine == name && e.Kind == kind {
			ids = append(ids, e.Id)
		}
	}
	return ids
}

func (c teams) wantTags(name, after string, want ...string) {
	c.t.Helper()
	settings, err := vm.Load(filepath.Join(c.dir, Volume, name))
	if err != nil || !slices.Equal(settings.Tags, want) {
		c.t.Errorf("tags of %s after %s = %q, %v; want %q", name, after, settings.Tags, err, want)
	}
}

func pointOf(name, id string) *apipb.BackupChoice {
	return &apipb.BackupChoice{Machine: name, Point: id}
}

// copyDirectory makes a VM with the UUID and the tags of another, as root could with cp.
func (c teams) copyDirectory(name, to string) {
	folder := filepath.Join(c.dir, Volume, to)
	c.must(nil, os.CopyFS(folder, os.DirFS(filepath.Join(c.dir, Volume, name))))
	text, err := os.ReadFile(filepath.Join(folder, name+".yaml"))
	c.must(nil, err)
	c.must(nil, os.Remove(filepath.Join(folder, name+".yaml")))
	c.must(nil, os.WriteFile(vm.SettingsPath(folder), []byte(strings.Replace(string(text), "name: "+name, "name: "+to, 1)), 0o600))
}

func TestRightsFollowTheVM(t *testing.T) {
	t.Parallel()
	c := withTeams(t, newBackupBench(t))
	for name, test := range map[string]func(teams){
		"copy": copyGetsNothingOfItsOriginal, "rename": pointsFollowAHandOver, "backup": restoreKeepsTheCurrentTags,
		"trash": trashKeepsTheCurrentTags, "log": readerGetsNoGuestOutput,
	} {
		t.Run(name, func(t *testing.T) {
			bench, cluster := *c.backupBench, c.Cluster
			outer := cluster.t
			defer func() { cluster.t = outer }()
			cluster.t = t
			test(teams{tenants{&bench, t}, c.root, c.blue, c.red})
		})
	}
}

func copyGetsNothingOfItsOriginal(c teams) {
	first := c.blueVM("hr")
	c.refuses(c.blue, &apipb.BackupRestoreRequest{Point: pointOf("hr", first), NewName: "kept", KeepIdentity: true})
	c.do(c.root, &apipb.BackupRestoreRequest{Point: pointOf("hr", first), NewName: "twin", KeepIdentity: true})
	c.wantTags("twin", "a restore that keeps the identity")
	c.copyDirectory("hr", "copy")
	c.do(c.root, tagChange("hr", "red"))
	second := c.backUp("hr")
	addDisk := &apipb.VmChangeRequest_AddDisk{AddDisk: &apipb.VmDiskAdd{Size: 1 << 20}}
	removeDisk := &apipb.VmChangeRequest_RemoveDisk{RemoveDisk: &apipb.VmDiskRemove{Disk: "disk1.raw", Delete: true}}
	c.do(c.red, &apipb.VmChangeRequest{Name: "hr", Change: addDisk}, &apipb.VmChangeRequest{Name: "hr", Change: removeDisk})
	c.do(c.red, &apipb.VmDeleteRequest{Name: "hr"})

	c.refuses(c.blue, &apipb.VmAddRequest{Name: "copy"})
	_ = c.as(c.root, &apipb.VmAddRequest{Name: "copy"}) // refused if blue has succeeded
	c.do(c.blue, &apipb.VmRenameRequest{Name: "copy", NewName: "hr"})
	for _, point := range []string{first, second} {
		if slices.Contains(c.pointsOf(c.blue), point) {
			c.t.Errorf("blue sees the restore point %s of red's VM through a copy", point)
		}
		c.refuses(c.blue, &apipb.BackupRestoreRequest{Point: pointOf("hr", point), NewName: "stolen"})
		c.refuses(c.blue, &apipb.BackupRemoveRequest{Point: pointOf("hr", point)})
	}
	for _, kind := range []string{"deleted", "disk"} {
		if blue, red := c.trashOf(c.blue, "hr", kind), c.trashOf(c.red, "hr", kind); len(blue) != 0 || len(red) != 1 {
			c.t.Fatalf("entries of the kind %s: blue sees %q and red %q, want one that only red sees", kind, blue, red)
		}
	}
	c.do(c.blue, &apipb.VmRenameRequest{Name: "hr", NewName: "copy"}, &apipb.VmRemoveRequest{Name: "copy"})
	c.do(c.red, &apipb.TrashRestoreRequest{Entry: c.trashOf(c.red, "hr", "deleted")[0]})
	c.do(c.red, &apipb.TrashRestoreRequest{Entry: c.trashOf(c.red, "hr", "disk")[0]})
	if got := c.pointsOf(c.red); !slices.Contains(got, first) || !slices.Contains(got, second) {
		c.t.Errorf("red's restore points after a restore from the trash = %q, want %s and %s", got, first, second)
	}
}

func pointsFollowAHandOver(c teams) {
	point := c.blueVM("wiki")
	c.do(c.root, &apipb.VmRenameRequest{Name: "wiki", NewName: "docs"}, tagChange("docs", "red"))
	if blue, red := c.pointsOf(c.blue), c.pointsOf(c.red); slices.Contains(blue, point) || !slices.Contains(red, point) {
		c.t.Errorf("after a rename and a handover blue has %q and red %q, want only red to have %s", blue, red, point)
	}
}

func restoreKeepsTheCurrentTags(c teams) {
	point := pointOf("erp", c.blueVM("erp"))
	c.do(c.root, tagChange("erp", "red"))
	for after, request := range map[string]*apipb.BackupRestoreRequest{
		"a restore over it": {Replace: true}, "a restore of one disk": {Replace: true, Disk: "disk0.raw"},
		"a restore as a copy": {NewName: "erp2"},
	} {
		request.Point = point
		c.do(c.root, request)
		c.wantTags(cmp.Or(request.NewName, "erp"), after, "red")
	}
	c.do(c.root, &apipb.VmDeleteRequest{Name: "erp"}, &apipb.BackupRestoreRequest{Point: point, NewName: "erp3"})
	c.wantTags("erp3", "a restore of a deleted VM", "red")
	c.must(c.api.TrashEmpty(c.t.Context(), connect.NewRequest(&apipb.TrashEmptyRequest{Entries: c.trashOf(c.root, "erp", "deleted")})))
	c.do(c.root, &apipb.BackupRestoreRequest{Point: point})
	c.wantTags("erp", "a restore of a VM whose last tags are unknown")
}

func trashKeepsTheCurrentTags(c teams) {
	point := pointOf("crm", c.blueVM("crm"))
	c.do(c.blue, &apipb.BackupRestoreRequest{Point: point, Replace: true}, &apipb.BackupRestoreRequest{Point: point, Replace: true})
	entries := c.trashOf(c.blue, "crm", "replaced")
	c.do(c.root, &apipb.CheckpointCreateRequest{Name: "crm", Checkpoint: "blue"}, tagChange("crm", "red"))
	c.do(c.root, &apipb.CheckpointRevertRequest{Name: "crm", Checkpoint: "blue"})
	c.wantTags("crm", "a revert", "red")
	c.do(c.root, &apipb.CheckpointDeleteRequest{Name: "crm", Checkpoints: []string{"blue"}})
	c.Until("the checkpoint is merged, and the entry restored", func() bool {
		return c.as(c.root, &apipb.TrashRestoreRequest{Entry: entries[0]}) == nil
	})
	c.wantTags("crm", "a restore from the trash", "red")
	c.do(c.red, &apipb.VmRemoveRequest{Name: "crm"}, &apipb.VmAddRequest{Name: "crm"}, &apipb.VmDeleteRequest{Name: "crm"})
	c.refuses(c.blue, &apipb.TrashRestoreRequest{Entry: entries[1]})
}

func readerGetsNoGuestOutput(c teams) {
	c.create("app", "blue")
	c.do(c.root, tagChange("app", "blue"))
	for _, tag := range []string{"", "blue"} {
		reader := c.userWith("reader"+tag, "reader", tag)
		c.do(reader, &apipb.VmShowRequest{Name: "app"})
		c.refuses(reader, &apipb.VmShowRequest{Name: "app", Console: true})
		c.do(c.userWith("operator"+tag, "operator", tag), &apipb.VmShowRequest{Name: "app", Console: true})
	}
}

func TestIdleStreamEndsWithTheRight(t *testing.T) {
	t.Parallel()
	c := withTeams(t, smallCluster(t, 1))
	c.create("app", "blue")
	c.do(c.root, tagChange("app", "blue"))
	ctx, cancel := context.WithTimeout(t.Context(), patience/3)
	defer cancel()
	events, err := c.blue.Cluster.Events(ctx, connect.NewRequest(&apipb.EventsRequest{Group: "app", Follow: true}))
	c.must(nil, err)
	defer events.Close()
	if !events.Receive() {
		t.Fatalf("the stream has no first event: %v", events.Err())
	}
	c.do(c.root, tagChange("app", "red"))
	for events.Receive() {
	}
	if err := events.Err(); connect.CodeOf(err) != connect.CodePermissionDenied {
		t.Errorf("after a handover the stream of the VM's events ends with %v, want PermissionDenied", err)
	}
}

func (c teams) finish(updates *connect.ServerStreamForClient[apipb.ReplicaUpdate], err error) {
	c.t.Helper()
	for c.must(nil, err); updates.Receive(); {
	}
	c.must(nil, updates.Err())
}

func TestSiteFailoverBringsBackNoTags(t *testing.T) {
	t.Parallel()
	first, second := twoSites(t)
	a, b := withTeams(t, first), withTeams(t, second)
	sync := &apipb.ReplicaRequest{Machine: "m"}
	a.do(a.root, tagChange("m", "blue"))
	a.must(a.api.ReplicaSync(t.Context(), connect.NewRequest(sync)))
	points, err := b.api.ReplicaPoints(t.Context(), connect.NewRequest(sync))
	b.must(nil, err)
	blue := points.Msg.Points[len(points.Msg.Points)-1].Id
	a.do(a.root, tagChange("m", "red"))
	a.must(a.api.ReplicaSync(t.Context(), connect.NewRequest(sync)))
	b.finish(b.api.ReplicaTest(t.Context(), connect.NewRequest(&apipb.ReplicaTestRequest{Machine: "m", Point: blue})))
	b.wantTags("m-test", "a test of an earlier restore point", "red")

	failover := &apipb.ReplicaFailoverRequest{Machine: "m", StayOff: true}
	b.finish(b.api.ReplicaFailover(t.Context(), connect.NewRequest(failover)))
	b.wantTags("m", "a failover", "red")
	a.Until("the first site is the standby", func() bool { return a.hasEvent("replica-handed-over", "m") })
	a.do(a.root, tagChange("m", "blue"))
	a.finish(a.api.ReplicaFailover(t.Context(), connect.NewRequest(failover)))
	a.wantTags("m", "a failback to a site that has taken the tag away meanwhile")
}
