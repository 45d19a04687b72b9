package agent

import (
	"testing"
	"testing/synctest"

	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/node/localdb"
)

// TestAwaitTurn checks that a migration with a ready target waits until the database starts it, and fails if
// the database cancels it. Only a started copy gets a share of the node's bandwidth.
func TestAwaitTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := &Agent{DB: localdb.New(), Ctx: t.Context()}
		state := func(groups ...*pb.Group) {
			s := &pb.State{Cluster: &pb.Cluster{}, Groups: map[string]*pb.Group{}}
			for _, g := range groups {
				s.Groups[g.Name] = g
			}
			data, err := proto.Marshal(s)
			if err == nil {
				err = a.DB.Restore(data)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		v := &moves{
			a: a, sourcesChanged: make(chan struct{}, 1), sources: map[string]*outgoingMigration{"sql": {}, "web": {}},
			coming: map[string]int64{"old": 2048, "new": 512},
		}
		state(&pb.Group{Name: "sql", Migration: &pb.Migration{Id: 1}}, &pb.Group{Name: "web", Migration: &pb.Migration{Id: 2}})
		turns := make(map[string]chan error)
		for name, id := range map[string]uint64{"sql": 1, "web": 2} {
			over := make(chan error, 1)
			turns[name] = over
			go func() { over <- v.awaitTurn(t.Context(), cluster.MoveMachine{Group: name, Migration: id}) }()
		}
		synctest.Wait()
		if len(turns["sql"])+len(turns["web"]) != 0 {
			t.Fatal("awaitTurn returned before the migration's turn")
		}
		state(&pb.Group{Name: "sql", Migration: &pb.Migration{Id: 1, Begun: true}}, &pb.Group{Name: "web", Migration: &pb.Migration{Id: 3}})
		if err := <-turns["sql"]; err != nil || !v.sources["sql"].copies {
			t.Errorf("waiting for the turn of sql = %v with source %+v, want nil and a copying source", err, v.sources["sql"])
		}
		if err := <-turns["web"]; err == nil || v.sources["web"].copies {
			t.Errorf("awaitTurn of a replaced migration = %v with source %+v, want an error and a source that does not copy", err, v.sources["web"])
		}
		if got := v.pendingMemory(); got != 2560 {
			t.Errorf("pendingMemory() = %d MiB, want 2560", got)
		}
	})
}
