package trio

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
)

// The users with rights by tag have them for ownTag. The name of everything that they must not see begins with secret.
const (
	secret             = "secret-"
	foreignCheckpoint  = "secret-checkpoint"
	foreignDescription = "secret-description"
	ownTag, foreignTag = "blue", "secret-tag"
	ownVM, foreignVM   = "shop", "secret-sql"
	deletedVM          = "secret-old"
	foreignService     = "secret-files"
)

var roles = []string{"reader", "operator", "admin"}

// tenants is a cluster with the VMs of two departments, each with a checkpoint and a restore point.
type tenants struct {
	*backupBench
	t *testing.T
}

// user has one role, for the whole cluster or for ownTag.
type user struct {
	*client.Client
	role  string
	byTag bool
}

func (u user) String() string {
	return u.role + map[bool]string{true: "-by-tag"}[u.byTag]
}

// mayCall reads the access rules independently of package access.
func (u user) mayCall(r rpc) bool {
	allowed := r.allowed()
	lowest := slices.Index([]bool{allowed.Reader, allowed.Operator, allowed.Administrator}, true)
	return allowed.Anyone || lowest >= 0 && lowest <= slices.Index(roles, u.role) && (allowed.ByTag || !u.byTag)
}

func newTenants(t *testing.T) tenants {
	c, ctx := tenants{newBackupBench(t), t}, t.Context()
	for name, tag := range map[string]string{ownVM: ownTag, foreignVM: foreignTag, deletedVM: foreignTag} {
		c.create(name, name)
		c.must(c.api.VmChange(ctx, connect.NewRequest(tagChange(name, tag))))
	}
	c.must(c.api.BackupRun(ctx, connect.NewRequest(&apipb.BackupRunRequest{All: true})))
	c.Until("all VMs are backed up", func() bool { return len(c.points("")) == 3 })
	c.awaitNoTask()
	c.must(c.api.VmDelete(ctx, connect.NewRequest(&apipb.VmDeleteRequest{Name: deletedVM})))
	describe := &apipb.VmChangeRequest_Set{Set: &apipb.VmSet{Description: new(foreignDescription)}}
	c.must(c.api.VmChange(ctx, connect.NewRequest(&apipb.VmChangeRequest{Name: foreignVM, Change: describe})))
	for name, checkpoint := range map[string]string{ownVM: "before", foreignVM: foreignCheckpoint} {
		c.must(c.api.CheckpointCreate(ctx, connect.NewRequest(&apipb.CheckpointCreateRequest{Name: name, Checkpoint: checkpoint})))
	}
	c.must(c.api.GroupCreate(ctx, connect.NewRequest(&apipb.GroupCreateRequest{Name: foreignService})))
	c.must(c.api.RuleSet(ctx, connect.NewRequest(&apipb.RuleSetRequest{
		Rule: &apipb.RuleInfo{Name: "pair", Kind: "apart", Groups: []string{ownVM, foreignVM}},
	})))
	c.awaitNoTask()
	return c
}

func tagChange(vm string, tags ...string) *apipb.VmChangeRequest {
	return &apipb.VmChangeRequest{Name: vm, Change: &apipb.VmChangeRequest_Set{Set: &apipb.VmSet{Tags: &apipb.VmTags{All: tags}}}}
}

func (c tenants) awaitNoTask() {
	c.t.Helper()
	c.Until("no task is in progress", func() bool {
		res, err := c.api.TaskList(c.t.Context(), connect.NewRequest(&apipb.TaskListRequest{}))
		return err == nil && !slices.ContainsFunc(res.Msg.Tasks, func(t *apipb.TaskInfo) bool { return t.EndedMs == 0 })
	})
}

func (c tenants) addUser(role string, byTag bool) user {
	c.t.Helper()
	u := user{role: role, byTag: byTag}
	add := &apipb.UserAddRequest{User: u.String(), Role: role}
	if byTag {
		add.Role, add.Grants = "", []*apipb.GrantInfo{{Role: role, Tag: ownTag}}
	}
	res, err := c.api.UserAdd(c.t.Context(), connect.NewRequest(add))
	c.must(nil, err)
	u.Client = c.remote(c.Nodes[0], res.Msg)
	return u
}

// stateOf describes the VMs and services whose names contain part: their state, files and restore points.
func (c tenants) stateOf(part string) string {
	var state strings.Builder
	for _, g := range c.Status(c.Nodes[0]).Groups {
		if strings.Contains(g.Name, part) {
			fmt.Fprintln(&state, g.Name, g.State, g.Owner, g.Tags)
		}
	}
	for _, p := range c.points("") {
		if strings.Contains(p.Machine, part) {
			fmt.Fprintln(&state, p.Machine, p.Id)
		}
	}
	c.must(nil, filepath.WalkDir(filepath.Join(c.dir, Volume), func(path string, e fs.DirEntry, err error) error {
		if err == nil && e.Type().IsRegular() && strings.Contains(strings.TrimPrefix(path, c.dir), part) && !strings.HasPrefix(e.Name(), ".") {
			content, _ := os.ReadFile(path)
			fmt.Fprintf(&state, "%s %x\n", path, sha256.Sum256(content))
		}
		return nil
	}))
	return state.String()
}

// callPatience ends the calls that wait for something that never happens here, such as a migration.
const callPatience = 2 * time.Second

// try returns the responses and the error of a call as text.
func (c tenants) try(u user, r rpc, request proto.Message) (text string, code connect.Code) {
	ctx, cancel := context.WithTimeout(c.t.Context(), callPatience)
	defer cancel()
	responses, err := r.call(ctx, u.Client, request)
	if err != nil {
		code = connect.CodeOf(err)
	}
	if code == connect.CodeInternal && strings.Contains(err.Error(), "INTERNAL_ERROR") { // HTTP/2 resets the stream
		c.t.Errorf("%s: %s(%v) makes the handler panic", u, r.Name(), request)
	}
	return fmt.Sprint(responses, err), code
}

// tryEveryCall makes each call without a VM and for each of the given VMs.
func (c tenants) tryEveryCall(u user, vms ...string) {
	for _, r := range allRPCs(u.Client) {
		for _, vm := range append([]string{""}, vms...) {
			request, namesVM := r.about(vm)
			if vm == "" {
				request = emptyMessage(r.Input())
			} else if !namesVM {
				continue
			}
			text, code := c.try(u, r, request)
			// The record has earlier refusals in its responses.
			lacksRole := code != 0 && (strings.Contains(text, "is not allowed for") || strings.Contains(text, "this call needs a role"))
			if refused := code == connect.CodePermissionDenied; !u.mayCall(r) && !refused {
				c.t.Errorf("%s: %s(%v) = %s, want PermissionDenied", u, r.Name(), request, text)
			} else if u.mayCall(r) && lacksRole {
				c.t.Errorf("%s: %s(%v) = %s, want it allowed", u, r.Name(), request, text)
			}
			if u.byTag {
				c.checkHidden(u, r, vm, text)
			}
		}
	}
}

// checkHidden checks that a response names nothing of the other department, except for the VM that the request has named.
func (c tenants) checkHidden(u user, r rpc, vm, text string) {
	c.t.Helper()
	if strings.Contains(vm, secret) {
		text = strings.ReplaceAll(text, fmt.Sprintf("%q", vm), "")
	}
	if strings.Contains(text, secret) {
		c.t.Errorf("%s: %s for %q reveals: %s", u, r.Name(), vm, text)
	}
}

func TestEachRoleMakesOnlyItsCalls(t *testing.T) {
	c := newTenants(t)
	everything, foreign := c.stateOf(""), c.stateOf(secret)
	for _, byTag := range []bool{false, true} {
		c.tryEveryCall(c.addUser("reader", byTag), ownVM, foreignVM, deletedVM, foreignService)
	}
	if now := c.stateOf(""); now != everything {
		t.Errorf("readers have changed\n%s\ninto\n%s", everything, now)
	}

	operator, admin := c.addUser("operator", true), c.addUser("admin", true)
	c.foreignVMsLookAbsent(admin)
	c.foreignDisksAreOutOfReach(admin)
	c.ownVMsAreAdministered(admin)
	for _, u := range []user{operator, admin} {
		c.tryEveryCall(u, foreignVM, deletedVM, foreignService, ownVM)
	}
	c.namesakeGetsNoRestorePoints(admin)
	if now := c.stateOf(secret); now != foreign {
		t.Errorf("users with rights by tag have changed\n%s\ninto\n%s", foreign, now)
	}

	// These users come last, because their calls drain nodes and shut the cluster down.
	for _, u := range []user{c.addUser("operator", false), c.addUser("admin", false)} {
		c.tryEveryCall(u)
	}
}

// foreignVMsLookAbsent checks that no call tells a foreign VM from one that does not exist.
func (c tenants) foreignVMsLookAbsent(u user) {
	const absent = "secret-none"
	for _, r := range allRPCs(u.Client) {
		foreign, namesVM := r.about(foreignVM)
		if !namesVM || r.Name() == "VmCreate" { // names are unique in a cluster, so one that is taken must be refused
			continue
		}
		request, _ := r.about(absent)
		want, _ := c.try(u, r, request)
		if got, _ := c.try(u, r, foreign); got != strings.ReplaceAll(want, absent, foreignVM) {
			c.t.Errorf("%s for a foreign VM = %s, but for one that does not exist = %s", r.Name(), got, want)
		}
	}
}

func (c tenants) foreignDisksAreOutOfReach(u user) {
	disk, own := c.disk(foreignVM), &apipb.VmHardware{Tags: []string{ownTag}}
	create := func(r *apipb.VmCreateRequest) *apipb.VmCreateRequest {
		r.Name = "thief"
		r.MemoryMib = 64
		r.Cpus = 1
		r.DiskSize = 1 << 20
		return r
	}
	addDisk := func(path string) *apipb.VmChangeRequest {
		return &apipb.VmChangeRequest{Name: ownVM, Change: &apipb.VmChangeRequest_AddDisk{AddDisk: &apipb.VmDiskAdd{Path: path}}}
	}
	for _, request := range []proto.Message{
		create(&apipb.VmCreateRequest{Hardware: own, Image: disk}),
		create(&apipb.VmCreateRequest{Hardware: own, Iso: disk}),
		create(&apipb.VmCreateRequest{Hardware: &apipb.VmHardware{Tags: own.Tags, Drivers: disk}}),
		create(&apipb.VmCreateRequest{}),
		create(&apipb.VmCreateRequest{Hardware: &apipb.VmHardware{Tags: []string{ownTag, foreignTag}}}),
		&apipb.VmMediumRequest{Name: ownVM, Iso: disk},
		&apipb.VmMediumRequest{Name: ownVM, Iso: disk, ByRoot: true},
		addDisk(disk), addDisk("../" + foreignVM + "/disk0.raw"),
		tagChange(foreignVM, ownTag), tagChange(strings.ToUpper(foreignVM), ownTag), tagChange(ownVM, ownTag, foreignTag), tagChange(ownVM),
		&apipb.VmCloneRequest{Name: foreignVM, NewName: "thief"},
		&apipb.VmCloneRequest{Name: ownVM + "/../" + foreignVM, NewName: "thief"},
		&apipb.VmRenameRequest{Name: ownVM, NewName: foreignVM},
		&apipb.BackupRunRequest{All: true},
		&apipb.BackupRunRequest{Machines: []string{ownVM, foreignVM}},
		&apipb.BackupRestoreRequest{Point: &apipb.BackupChoice{Machine: deletedVM}, NewName: "thief"},
		&apipb.BackupRestoreRequest{Point: &apipb.BackupChoice{Machine: ownVM, Point: c.points(foreignVM)[0].Id}, NewName: "thief"},
		&apipb.BackupRestoreRequest{Point: &apipb.BackupChoice{Machine: ownVM}, NewName: foreignVM, Replace: true},
		&apipb.TrashRestoreRequest{Entry: deletedVM, NewName: "thief"},
	} {
		refusals := []connect.Code{connect.CodePermissionDenied, connect.CodeNotFound, connect.CodeFailedPrecondition}
		if text, code := c.try(u, rpcFor(c.t, u.Client, request), request); !slices.Contains(refusals, code) {
			c.t.Errorf("%T(%v) = %s, want a refusal", request, request, text)
		}
	}
}

// namesakeGetsNoRestorePoints creates a VM with the name of a deleted one.
func (c tenants) namesakeGetsNoRestorePoints(u user) {
	namesake := &apipb.VmCreateRequest{
		Name: deletedVM, MemoryMib: 64, Cpus: 1, DiskSize: 1 << 20, Hardware: &apipb.VmHardware{Tags: []string{ownTag}},
	}
	ctx := c.t.Context()
	c.must(u.Cluster.VmCreate(ctx, connect.NewRequest(namesake)))
	c.must(u.Cluster.VmAdd(ctx, connect.NewRequest(&apipb.VmAddRequest{Name: deletedVM})))
	res, err := u.Cluster.BackupList(ctx, connect.NewRequest(&apipb.BackupListRequest{}))
	c.must(nil, err)
	if strings.Contains(res.Msg.String(), deletedVM) {
		c.t.Errorf("restore points of the user = %v, want none of %s", res.Msg, deletedVM)
	}
	restore := &apipb.BackupRestoreRequest{Point: &apipb.BackupChoice{Machine: deletedVM}, NewName: "thief"}
	if text, code := c.try(u, rpcFor(c.t, u.Client, restore), restore); code != connect.CodeNotFound {
		c.t.Errorf("restore of a namesake's restore point = %s, want NotFound", text)
	}
	c.must(u.Cluster.VmRename(ctx, connect.NewRequest(&apipb.VmRenameRequest{Name: deletedVM, NewName: "renamed"})))
	c.must(u.Cluster.VmRemove(ctx, connect.NewRequest(&apipb.VmRemoveRequest{Name: "renamed"})))
}

// ownVMsAreAdministered checks that the refusals of the other tests are not all that such a user gets.
func (c tenants) ownVMsAreAdministered(u user) {
	ctx := c.t.Context()
	c.must(u.Cluster.VmClone(ctx, connect.NewRequest(&apipb.VmCloneRequest{Name: ownVM, NewName: "shop2"})))
	restore := &apipb.BackupRestoreRequest{Point: &apipb.BackupChoice{Machine: ownVM}, NewName: "shop3"}
	c.must(rpcFor(c.t, u.Client, restore).call(ctx, u.Client, restore))
	c.wantContent("shop3", ownVM)
	c.must(u.Cluster.VmDelete(ctx, connect.NewRequest(&apipb.VmDeleteRequest{Name: "shop2"})))
	c.must(u.Cluster.TrashRestore(ctx, connect.NewRequest(&apipb.TrashRestoreRequest{Entry: "shop2"})))
	c.must(u.Cluster.VmStart(ctx, connect.NewRequest(&apipb.VmStartRequest{Name: ownVM, Wait: true})))
	res, err := u.Cluster.Status(ctx, connect.NewRequest(&apipb.StatusRequest{}))
	c.must(nil, err)
	if !slices.ContainsFunc(res.Msg.Groups, func(g *apipb.GroupInfo) bool { return g.Name == ownVM && g.State == "online" }) {
		c.t.Errorf("the user sees the VMs %v, want %s online", res.Msg.Groups, ownVM)
	}
}
