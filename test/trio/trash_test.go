package trio

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
)

// trashTest is a cluster in which one node discards and another one restores.
type trashTest struct {
	*testing.T
	c           *Cluster
	root, admin apipbconnect.ClusterServiceClient
}

func (t trashTest) must(_ any, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (t trashTest) refused(words string) func(any, error) {
	return func(_ any, err error) {
		t.Helper()
		if err == nil || !strings.Contains(err.Error(), words) {
			t.Fatalf("got %v, want a refusal with %q", err, words)
		}
	}
}

func (t trashTest) path(rel string) string { return filepath.Join(t.c.dir, Volume, rel) }

// create creates a highly available VM whose disk begins with a word.
func (t trashTest) create(name, word string) {
	t.must(t.root.VmCreate(t.Context(), connect.NewRequest(&apipb.VmCreateRequest{Name: name, MemoryMib: 64, Cpus: 1, DiskSize: 1 << 20})))
	t.must(t.root.VmAdd(t.Context(), connect.NewRequest(&apipb.VmAddRequest{Name: name})))
	t.write(name+"/disk0.raw", word)
}

func (t trashTest) write(rel, word string) {
	t.must(os.WriteFile(t.path(rel), []byte(word), 0o600), os.Truncate(t.path(rel), 1<<20))
}

func (t trashTest) holds(rel, word string) {
	t.Helper()
	if data, err := os.ReadFile(t.path(rel)); err != nil || !strings.HasPrefix(string(data), word) {
		t.Fatalf("%s begins with %.10q (%v), want %q", rel, data, err, word)
	}
}

func (t trashTest) delete(name string) (entry string) {
	t.Helper()
	res, err := t.root.VmDelete(t.Context(), connect.NewRequest(&apipb.VmDeleteRequest{Name: name}))
	t.must(res, err)
	return res.Msg.Trash
}

func (t trashTest) restore(r *apipb.TrashRestoreRequest) (*connect.Response[apipb.TrashRestoreResponse], error) {
	return t.admin.TrashRestore(t.Context(), connect.NewRequest(r))
}

func (t trashTest) entries() []*apipb.TrashEntry {
	res, err := t.admin.TrashList(t.Context(), connect.NewRequest(&apipb.TrashListRequest{}))
	t.must(res, err)
	return res.Msg.Entries
}

func TestTrash(t *testing.T) {
	t.Parallel()
	c := Start(t)
	admin := c.Administrator(c.Nodes[1]).Cluster
	for _, step := range []struct {
		name string
		play func(trashTest)
	}{{"machine", machineComesBack}, {"namesake", namesakeStays}, {"disk", diskComesBack}, {"root", onlyRootEmpties}} {
		t.Run(step.name, func(t *testing.T) { step.play(trashTest{t, c, c.Nodes[0].Root().Cluster, admin}) })
	}
}

func machineComesBack(t trashTest) {
	t.create("web", "data")
	t.must(t.restore(&apipb.TrashRestoreRequest{Entry: t.delete("web"), Check: true}))
	if _, err := os.Stat(t.path("web")); err == nil {
		t.Fatal("the directory exists after a deletion and a check")
	}
	t.must(t.restore(&apipb.TrashRestoreRequest{Entry: "WEB"}))
	t.holds("web/disk0.raw", "data")
	t.must(t.admin.VmStart(t.Context(), connect.NewRequest(&apipb.VmStartRequest{Name: "web", Wait: true})))
	t.refused("no entry")(t.restore(&apipb.TrashRestoreRequest{Entry: "web"}))
}

func namesakeStays(t trashTest) {
	t.create("db", "first")
	first := t.delete("db")
	t.create("db", "second")
	t.refused("--as NAME")(t.restore(&apipb.TrashRestoreRequest{Entry: first}))
	res, err := t.restore(&apipb.TrashRestoreRequest{Entry: first, Replace: true})
	t.must(res, err)
	t.holds("db/disk0.raw", "first")
	// Copy the replaced VM's settings, so that it is restored with a UUID that is in use.
	settings, err := os.ReadFile(t.path(".trash/" + res.Msg.Trash + "/content/db.yaml"))
	t.must(err, os.WriteFile(t.path("db/db.yaml"), settings, 0o600))
	res, err = t.restore(&apipb.TrashRestoreRequest{Entry: res.Msg.Trash, NewName: "db2"})
	t.must(res, err)
	if !res.Msg.NewIdentity || len(res.Msg.Warnings) > 0 {
		t.Errorf("restored beside a VM with its UUID: %v, want a new identity and no warning", res.Msg)
	}
	t.holds("db2/disk0.raw", "second")
}

func diskComesBack(t trashTest) {
	change := func(r *apipb.VmChangeRequest) { t.must(t.root.VmChange(t.Context(), connect.NewRequest(r))) }
	add := &apipb.VmChangeRequest_AddDisk{AddDisk: &apipb.VmDiskAdd{Size: 1 << 20}}
	t.create("app", "system")
	change(&apipb.VmChangeRequest{Name: "app", Change: add})
	t.write("app/disk1.raw", "removed")
	change(&apipb.VmChangeRequest{
		Name: "app", Change: &apipb.VmChangeRequest_RemoveDisk{RemoveDisk: &apipb.VmDiskRemove{Disk: "disk1", Delete: true}},
	})
	change(&apipb.VmChangeRequest{Name: "app", Change: add})
	t.must(t.root.VmRename(t.Context(), connect.NewRequest(&apipb.VmRenameRequest{Name: "app", NewName: "shop"})))
	t.create("app", "namesake")
	t.must(t.restore(&apipb.TrashRestoreRequest{Entry: "app"}))
	t.holds("shop/disk1-restored1.raw", "removed")
	if settings, _ := os.ReadFile(t.path("shop/shop.yaml")); !strings.Contains(string(settings), "disk1-restored1.raw") {
		t.Errorf("the renamed VM did not get its disk back:\n%s", settings)
	}
}

func onlyRootEmpties(t trashTest) {
	keep := func(ms int64) *connect.Request[apipb.TrashSetRequest] {
		return connect.NewRequest(&apipb.TrashSetRequest{KeepMs: &ms})
	}
	t.create("one", "1")
	t.create("two", "2")
	one, two := t.delete("one"), t.delete("two")
	t.refused("only root")(t.admin.TrashEmpty(t.Context(), connect.NewRequest(&apipb.TrashEmptyRequest{})))
	t.refused("as root")(t.admin.TrashSet(t.Context(), keep(0)))
	t.must(t.admin.TrashSet(t.Context(), keep(30*24*3600_000)))
	t.refused("no entry")(t.root.TrashEmpty(t.Context(), connect.NewRequest(&apipb.TrashEmptyRequest{Entries: []string{two, "../one"}})))
	t.must(t.root.TrashEmpty(t.Context(), connect.NewRequest(&apipb.TrashEmptyRequest{Entries: []string{one}})))
	if left := t.entries(); len(left) != 1 || left[0].Id != two {
		t.Fatalf("the trash has %v, want only %s", left, two)
	}
	t.must(t.root.TrashSet(t.Context(), keep(1)))
	t.c.Until("the entry expires, with an event", func() bool {
		return slices.ContainsFunc(eventsAfter(t.T, t.c.Nodes[2], 0), func(e *apipb.Event) bool { return e.Kind == "trash-expired" })
	})
	t.must(t.root.TrashSet(t.Context(), keep(0)))
	t.create("three", "3")
	if t.delete("three") != "" || len(t.entries()) > 0 {
		t.Errorf("entries with the trash turned off = %v, want none and no entry ID", t.entries())
	}
}
