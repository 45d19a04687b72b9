package site

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"quorate/cluster"
	"quorate/cluster/agent"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/member"
	"quorate/cluster/sitelink"
	"quorate/cluster/sitelink/sitepb"
)

const (
	// askEvery is how often the leader asks each peer how the machines stand there.
	askEvery = 3 * time.Second
	// askTimeout is how long a peer may take to answer that.
	askTimeout = 10 * time.Second
	// silentAfter is how many questions in a row may fail until that is an event: an election there is none.
	silentAfter = 3
)

// Watch asks the peers how the replicated machines stand there, while this node leads, until ctx ends.
func Watch(ctx context.Context, m *member.Member, leads func() bool) {
	var asking agent.Lanes
	var all sync.WaitGroup
	var failed sync.Map // by peer: how many questions in a row
	defer all.Wait()
	tick := time.NewTicker(askEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		var names []string
		m.DB.View(func(s *pb.State) { names = slices.Collect(maps.Keys(s.Peers)) })
		for _, name := range names {
			if !leads() || !asking.Begin(name) {
				continue
			}
			all.Go(func() {
				defer asking.End(name)
				before, _ := failed.LoadOrStore(name, 0)
				_, err := exchange(ctx, m, name)
				if failed.Store(name, 0); err == nil || ctx.Err() != nil {
					return
				}
				if failed.Store(name, before.(int)+1); before.(int)+1 >= silentAfter {
					_ = record(ctx, m, &pb.PeerHeard{Peer: name, Silent: plain(err)}) // the next question repeats it
				}
			})
		}
	}
}

// exchange tells a peer how the machines stand here, and records and returns how they stand there.
func exchange(ctx context.Context, m *member.Member, name string) ([]*pb.ReplicaStanding, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	if err := m.Barrier(ctx); err != nil {
		return nil, err
	}
	p, err := peerNamed(m, name)
	if err != nil {
		return nil, err
	}
	a, err := sitelink.Ask(ctx, p, &sitepb.Request{Subject: &sitepb.Request_Standings{Standings: &sitepb.Standings{Machines: standings(m, name)}}})
	if err != nil {
		return nil, err
	}
	theirs := a.Standings.GetMachines()
	return theirs, record(ctx, m, &pb.PeerHeard{Peer: name, Machines: theirs, Asked: true, Outage: p.Unconfirmed})
}

// record commits what was heard of a peer, if that changes anything. It keeps only what this cluster has
// a record of, and only fields that it knows: the peer may have a later version.
func record(ctx context.Context, m *member.Member, heard *pb.PeerHeard) error {
	news, theirs := false, heard.Machines
	m.DB.View(func(s *pb.State) {
		heard.Machines = nil
		seen := map[string]bool{}
		for _, st := range theirs {
			if s.Replicas[st.Machine].GetPeer() == heard.Peer && !seen[st.Machine] {
				heard.Machines, seen[st.Machine] = append(heard.Machines, known(s, st)), true
			}
		}
		news = cluster.PeerNews(s, heard)
	})
	if !news {
		return nil
	}
	_, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_PeerHeard{PeerHeard: heard}})
	return err
}

// known is a standing without what this version or database does not know. An unknown role counts as one that owns the machine.
func known(s *pb.State, st *pb.ReplicaStanding) *pb.ReplicaStanding {
	out := &pb.ReplicaStanding{Machine: st.GetMachine(), Role: st.GetRole(), Generation: st.GetGeneration(), EveryMs: st.GetEveryMs(), KeepMs: st.GetKeepMs(), Running: st.GetRunning()}
	out.Scheduled = st.GetScheduled() && cluster.FormatOf(s) >= cluster.IdentityFormat
	if pb.ReplicaRole_name[int32(out.Role)] == "" {
		out.Role = pb.ReplicaRole_REPLICA_ROLE_PRIMARY
	}
	return out
}

// standingIn returns that of a machine, or nil.
func standingIn(all []*pb.ReplicaStanding, machine string) *pb.ReplicaStanding {
	if i := slices.IndexFunc(all, func(st *pb.ReplicaStanding) bool { return st.Machine == machine }); i >= 0 {
		return all[i]
	}
	return nil
}
