package localdb

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/test/kit/wait"
)

// holdView begins a view, and returns a function that ends it. That function checks that the state has not changed meanwhile.
func holdView(t *testing.T, r *Database) (end func()) {
	begun, over := make(chan struct{}), make(chan struct{})
	var reader sync.WaitGroup
	reader.Go(func() {
		r.View(func(s *pb.State) {
			before := proto.CloneOf(s)
			close(begun)
			<-over
			if !proto.Equal(s, before) {
				t.Error("the state changed during a view")
			}
		})
	})
	<-begun
	return func() {
		close(over)
		reader.Wait()
	}
}

func TestReaderDelaysNoCommitAndNoOtherReader(t *testing.T) {
	r := withVMs(t, 10)
	defer holdView(t, r)()
	done := make(chan struct{})
	go func() {
		defer close(done)
		for n := 1; n <= 200; n++ {
			changed := r.Next()
			commitTag(t, r, n)
			<-changed
			if got := r.Clone().Groups["vm0"].Tags; !slices.Equal(got, tagNumber(n)) {
				t.Errorf("tags after command %d = %q, want its own", n, got)
			}
		}
	}()
	finished := func() bool {
		select {
		case <-done:
			return true
		default:
			return false
		}
	}
	if !wait.True(20*time.Second, finished) {
		t.Error("commits and reads wait for a reader")
	}
}

// TestVersionsStayEqual compares a replica whose views begin and end at random with a database that has only one version.
func TestVersionsStayEqual(t *testing.T) {
	seeds := uint64(20)
	if testing.Short() {
		seeds = 3
	}
	for seed := range seeds {
		random := rand.New(rand.NewPCG(seed, 0))
		r, want := withVMs(t, 5), cluster.NewDatabase()
		first, _ := r.Snapshot()
		if err := want.Restore(first); err != nil {
			t.Fatal(err)
		}
		var views []func()
		for id := uint64(1); id <= 300; id++ {
			if random.IntN(3) == 0 {
				views = append(views, holdView(t, r))
			}
			if i := random.IntN(12); i < len(views) {
				views[i]()
				views = slices.Delete(views, i, i+1)
			}
			cmd := randomCommand(random, id)
			wantResult, _ := want.Apply(proto.CloneOf(cmd), 1)
			gotResult, err := r.Commit(cmd, 1)
			wantState, _ := want.Snapshot()
			if gotState, _ := r.Snapshot(); err != nil || !proto.Equal(gotResult, wantResult) || !bytes.Equal(gotState, wantState) {
				t.Fatalf("seed %d: after %v the result is %v, %v, want %v and equal states", seed, cmd, gotResult, err, wantResult)
			}
			if random.IntN(100) == 0 {
				if err := r.Restore(wantState); err != nil {
					t.Fatal(err)
				}
			}
		}
		for _, end := range views {
			end()
		}
	}
}

// randomCommand includes commands of which the database keeps a part that later ones change.
func randomCommand(random *rand.Rand, id uint64) *pb.Command {
	cmd, name := &pb.Command{Id: id, AtMs: int64(id)}, fmt.Sprint("vm", random.IntN(8))
	switch random.IntN(4) {
	case 0:
		g := &pb.Group{Name: name, Type: cluster.TypeVM, Volume: "Volume1", Folder: name, MemoryMib: 64}
		cmd.Kind = &pb.Command_GroupAdd{GroupAdd: &pb.GroupAdd{Group: g}}
	case 1:
		cmd.Kind = &pb.Command_GroupRemove{GroupRemove: &pb.GroupRemove{Name: name}}
	case 2:
		cmd.Kind = &pb.Command_GroupTags{GroupTags: &pb.GroupTags{Name: name, Tags: []string{"blue"}}}
	default:
		cmd.Kind = &pb.Command_Note{Note: &pb.Note{Text: name}}
	}
	return cmd
}

func TestCommitsReuseVersions(t *testing.T) {
	r := withVMs(t, 10)
	defer holdView(t, r)()
	seen := map[*cluster.Database]bool{}
	for n := 1; n <= 200; n++ {
		r.Read(func(d *cluster.Database) {
			seen[d] = true
			commitTag(t, r, n)
		})
	}
	if len(seen) > 3 {
		t.Errorf("200 commits, each during a view, used %d copies of the database; want at most 3", len(seen))
	}
}
