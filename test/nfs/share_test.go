package nfs

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/zap"

	"quorate/cluster"
	"quorate/host/disk/journal"
	"quorate/quorum"
	"quorate/quorum/witness"
)

const (
	clusterID = "c7a2b6f0-5d5e-4a53-9f0a-000000000001"
	voterID   = 1 << 32
)

// share returns a witness's share as a client sees it, with the product's checks.
func (c *client) share(unique string) *witness.Share {
	return witness.NewShare(witness.ShareOptions{
		Folder: witness.NewFolder(filepath.Join(c.dir, "share"), clusterID, unique), ClusterID: clusterID,
	})
}

// voter is a fake voter that only keeps a log.
type voter struct {
	witness.Hosted
	j       *journal.Journal
	kept    string
	stopped atomic.Bool
	done    chan struct{}
}

func (v *voter) Done() <-chan struct{} { return v.done }
func (v *voter) Err() error            { return nil }
func (v *voter) Stop()                 { v.stopped.Store(true) }

// says acknowledges a record once it is durable and the witness's place has confirmed it.
func (v *voter) says(ctx context.Context, record string) error {
	if err := v.j.Append(ctx, []byte(record)); err != nil {
		return err
	}
	return v.Confirm(ctx)
}

// host is a node that watches the witness, with a cluster's default timing.
type host struct {
	*witness.Host
	begun chan *voter
}

func (c *client) host(t *testing.T, unique string, leader *atomic.Uint64) host {
	t.Helper()
	p, err := cluster.ProfileNamed("normal")
	must(t, err)
	h := host{begun: make(chan *voter, 100)}
	node := uint64(c.number)
	h.Host = witness.StartHost(witness.Options{
		ClusterID: clusterID, Voter: voterID, Node: node, Every: p.WitnessBeat, Log: zap.NewNop(),
		Timing: quorum.Timing{Window: p.Challenge, MaxGap: p.Challenge},
		Open:   c.share(unique).Open,
		Situation: func() quorum.Situation {
			return quorum.Situation{Self: node, Leader: leader.Load(), Wanted: true}
		},
		Start: func(w witness.Hosted) (witness.Instance, error) {
			v := &voter{Hosted: w, done: make(chan struct{})}
			j, kept, err := journal.Open(t.Context(), w.Device, w.Journal)
			if errors.Is(err, journal.ErrForeign) {
				j, err = journal.Create(t.Context(), w.Device, w.Journal, nil)
			}
			if err != nil {
				return nil, err
			}
			var records []string
			for _, r := range kept.Records {
				records = append(records, string(r))
			}
			v.j, v.kept = j, strings.Join(records, " ")
			h.begun <- v
			return v, nil
		},
	})
	t.Cleanup(h.Stop)
	return h
}

// hosts waits until a node hosts the witness, and has a voter that read these records.
func (h host) hosts(t *testing.T, records string) *voter {
	t.Helper()
	select {
	case v := <-h.begun:
		if v.kept != records {
			t.Fatalf("records of generation %d = %q, want %q", v.Generation, v.kept, records)
		}
		return v
	case <-time.After(patience):
		t.Fatalf("the node does not host the witness: %+v", h.Status())
		return nil
	}
}

// shareChangesHands checks that a host that is cut off from the file server keeps the witness until its NFS
// lease expires. The next host must have all acknowledged records, and later writes of the old host must have
// no effect.
func shareChangesHands(t *testing.T, a, b *client) {
	must(t, a.share("hands").Format(t.Context(), 0))
	var leader atomic.Uint64
	leader.Store(uint64(a.number))
	onA, onB := a.host(t, "hands", &leader), b.host(t, "hands", &leader)
	first := onA.hosts(t, "")
	must(t, first.says(t.Context(), "one"))
	must(t, b.share("hands").Probe(t.Context()))

	a.pull(t)
	leader.Store(0)
	began := time.Now()
	late := make(chan error, 1)
	go func() { late <- first.j.Append(t.Context(), []byte("late")) }()
	second := onB.hosts(t, "one")
	t.Logf("the next host after %v; its takeover took %v", time.Since(began), onB.Status().Took)
	must(t, second.says(t.Context(), "two"))
	until(t, "the old host has noticed", first.stopped.Load)
	a.plug(t)
	t.Log("a late record: ", <-late)
	if err := first.Confirm(t.Context()); err == nil {
		t.Fatal("Confirm succeeded on the previous host after its lock was broken")
	}
	until(t, "the old host watches", func() bool { return onA.Status().State == "watching" })
	leader.Store(uint64(b.number))
	must(t, second.says(t.Context(), "three"))

	onB.Stop()
	leader.Store(uint64(a.number))
	third := onA.hosts(t, "one two three")
	if third.Generation != 3 {
		t.Errorf("generation of the third host = %d, want 3", third.Generation)
	}
}

// shareOutlivesItsServer checks that no node hosts the witness while the file server restarts, and that
// afterwards one node hosts it with all acknowledged records.
func shareOutlivesItsServer(t *testing.T, s *server, a, b *client) {
	must(t, a.share("server").Format(t.Context(), 0))
	var leader atomic.Uint64
	leader.Store(uint64(a.number))
	onA, onB := a.host(t, "server", &leader), b.host(t, "server", &leader)
	must(t, onA.hosts(t, "").says(t.Context(), "one"))
	s.stop(t)
	until(t, "the host has given up", func() bool { return onA.Status().State == "unreachable" })
	for len(onB.begun) > 0 { // b may have hosted the witness first, before handing it to the leader
		<-onB.begun
	}
	s.start(t)
	began := time.Now()
	var next *voter
	select {
	case next = <-onA.begun:
	case next = <-onB.begun:
	case <-time.After(patience):
		t.Fatalf("no node hosts the witness: %+v, %+v", onA.Status(), onB.Status())
	}
	t.Logf("hosted again, generation %d, %v after the server was back", next.Generation, time.Since(began))
	if next.kept != "one" {
		t.Errorf("records after the server's restart = %q, want \"one\"", next.kept)
	}
	must(t, next.says(t.Context(), "two"))
}

// sameNameIsRefused covers two clients with the same host name. The server treats them as one, and drops the
// locks of the first when it sees the second.
func sameNameIsRefused(t *testing.T, a, twin *client) {
	must(t, a.share("twins").Format(t.Context(), 0))
	place, err := a.share("twins").Open(t.Context())
	must(t, err)
	defer place.Close()
	_, err = place.Take(t.Context(), quorum.Beat{})
	must(t, err)
	twin.mount(t, "share", plain, 0)
	if err := twin.share("twins").Probe(t.Context()); !errors.Is(err, witness.ErrUnguarded) {
		t.Errorf("Probe from a node with the same host name = %v, want ErrUnguarded", err)
	} else {
		t.Log(err)
	}
}
