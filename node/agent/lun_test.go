package agent

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	pb "quorate/cluster/clusterpb"
	"quorate/cluster/trust"
	"quorate/host/disk"
	"quorate/node/localdb"
	"quorate/resources"
)

// faultyLUNs opens two fake LUNs. Each call fails with the configured fault, if any.
type faultyLUNs struct {
	mu    sync.Mutex
	fault error
	open  int
}

func (l *faultyLUNs) set(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.fault = err
}

func (l *faultyLUNs) failing() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.fault
}

func (l *faultyLUNs) opened() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.open
}

func (l *faultyLUNs) connect(_ context.Context, url, _ string) (disk.LUN, error) {
	if err := l.failing(); err != nil {
		return nil, err
	}
	lun := disk.NewMemory(1<<20, 512)
	lun.SetInfo(func(i *disk.Info) { i.ID = map[string]string{"one": "naa.1", "two": "naa.other"}[url] })
	l.mu.Lock()
	defer l.mu.Unlock()
	l.open++
	return closing{disk.NewFaulty(lun, func(disk.Op) error { return l.failing() }), func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.open--
	}}, nil
}

// restoreDisk restores a state with two disks and a group that uses the named one.
func restoreDisk(t *testing.T, db *localdb.Database, lun string) {
	t.Helper()
	data, err := proto.Marshal(&pb.State{
		Cluster: &pb.Cluster{},
		Nodes:   map[uint64]*pb.Node{1: {Id: 1}, 2: {Id: 2, Facts: &pb.NodeFacts{UnreachedDisks: []string{"naa.1", "naa.gone"}}}},
		Disks: map[string]*pb.Disk{
			"naa.1": {Id: "naa.1", Name: "Cluster Disk 1", Url: "one"}, "naa.2": {Id: "naa.2", Name: "Cluster Disk 2", Url: "two"},
		},
		Groups: map[string]*pb.Group{"db": {Name: "db", Owner: 1, Resources: []*pb.Resource{
			{Name: "data", Type: resources.TypeDisk, Settings: map[string]string{"lun": lun}},
		}}},
	})
	if err == nil {
		err = db.Restore(data)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// TestNodeReportsUnreachableLUNs checks that a node reports a lost LUN whether or not it owns the group, for
// as long as the group uses the LUN.
func TestNodeReportsUnreachableLUNs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := &Agent{Log: zap.NewNop(), ID: &trust.Identity{NodeID: 2}, DB: localdb.New()}
		var cancel context.CancelFunc
		a.Ctx, cancel = context.WithCancel(t.Context())
		defer a.wg.Wait()
		defer cancel()
		luns := &faultyLUNs{}
		p := &lunPaths{a: a, changed: make(chan struct{}, 1), luns: map[string]*lunPath{}, open: luns.connect}
		says := func(when string, want ...string) {
			t.Helper()
			if got := p.unreached(); !slices.Equal(got, want) {
				t.Errorf("%s: not reached are %v, want %v", when, got, want)
			}
		}
		told := func() {
			t.Helper()
			<-p.changed // synctest fails the test if this blocks forever
		}

		luns.set(disk.ErrPathLost)
		restoreDisk(t, a.DB, "Cluster Disk 1")
		a.wg.Go(p.run)
		says("before the first poll, the previous clusterd's report applies", "naa.1")
		luns.set(nil)
		told()
		says("it is reached")
		for _, c := range []struct {
			name string
			err  error
			want []string
		}{
			{"its path is lost", disk.ErrPathLost, []string{"naa.1"}},
			{"it answers, though with an error", &disk.SenseError{Key: 3, ASC: 0x11}, nil},
			{"it is not this node's any more", &disk.SenseError{Key: 5, ASC: 0x25}, []string{"naa.1"}},
			{"it answers that it was reset", &disk.AttentionError{ASC: 0x29}, nil},
			{"nothing answers", context.DeadlineExceeded, []string{"naa.1"}},
			{"it is back", nil, nil},
		} {
			luns.set(c.err)
			told()
			says(c.name, c.want...)
		}
		restoreDisk(t, a.DB, "Cluster Disk 2")
		told()
		says("another LUN lies where that should be", "naa.2")
		restoreDisk(t, a.DB, "")
		says("no group has a LUN")
		synctest.Wait()
		if n := luns.opened(); n != 0 {
			t.Errorf("open LUNs when no group has a LUN = %d, want 0", n)
		}
	})
}

// closing is a LUN that reports when it is closed.
type closing struct {
	disk.LUN
	closed func()
}

func (c closing) Close() error {
	c.closed()
	return c.LUN.Close()
}
