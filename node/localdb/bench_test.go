package localdb

import (
	"fmt"
	"sync"
	"testing"

	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
)

// withVMs returns the replica of a cluster of one node with many VMs.
func withVMs(t testing.TB, count int) *Database {
	t.Helper()
	s := cluster.Found(&pb.Cluster{Id: "c", Name: "c", Format: cluster.Format}, &pb.Node{Id: 1, Name: "s1"}).State()
	s.Cluster.CsvEnabled = true
	s.Volumes = map[string]*pb.Volume{"Volume1": {Name: "Volume1"}}
	s.Groups = map[string]*pb.Group{}
	for i := range count {
		name := fmt.Sprint("vm", i)
		s.Groups[name] = &pb.Group{
			Name: name, Type: cluster.TypeVM, Owner: 1, Epoch: 1, Volume: "Volume1", Folder: name, MemoryMib: 1024, Cpus: 2,
			Status: &pb.GroupStatus{State: pb.GroupState_GROUP_STATE_OFFLINE, Epoch: 1},
		}
	}
	data, err := proto.Marshal(s)
	if err != nil {
		t.Fatal(err)
	}
	r := New()
	if err := r.Restore(data); err != nil {
		t.Fatal(err)
	}
	return r
}

// commitTag changes the tag of vm0 from n-1 to n, so it is refused if an earlier command was lost.
func commitTag(t testing.TB, r *Database, n int) {
	change := &pb.GroupTags{Name: "vm0", Tags: tagNumber(n), Before: tagNumber(n - 1)}
	res, err := r.Commit(&pb.Command{Id: uint64(n), Kind: &pb.Command_GroupTags{GroupTags: change}}, 1)
	if err != nil || res.Code != pb.Code_CODE_OK {
		t.Errorf("command %d: %v, %v; want it applied", n, res, err)
	}
}

func tagNumber(n int) []string {
	if n == 0 {
		return nil
	}
	return []string{fmt.Sprint(n)}
}

// BenchmarkCommit measures a commit to a database with 4,000 VMs, while readers keep reading all of them.
func BenchmarkCommit(b *testing.B) {
	for _, readers := range []int{0, 1, 4} {
		b.Run(fmt.Sprint("readers=", readers), func(b *testing.B) {
			r := withVMs(b, 4000)
			stop := make(chan struct{})
			var reading sync.WaitGroup
			for range readers {
				reading.Go(func() {
					for {
						select {
						case <-stop:
							return
						default:
							r.View(func(s *pb.State) { cluster.HoldingsOf(s) })
						}
					}
				})
			}
			for n := 1; b.Loop(); n++ {
				commitTag(b, r, n)
			}
			close(stop)
			reading.Wait()
		})
	}
}

// BenchmarkView measures the cost of beginning and ending a view.
func BenchmarkView(b *testing.B) {
	r := withVMs(b, 4000)
	for b.Loop() {
		r.View(func(*pb.State) {})
	}
}
