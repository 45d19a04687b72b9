package cluster

import (
	"fmt"
	"testing"

	pb "quorate/cluster/clusterpb"
)

func TestSessionsAreBoundedAndStayEnded(t *testing.T) {
	d := &Database{s: &pb.State{Cluster: &pb.Cluster{Format: SignInFormat}}}
	const until = 1_000_000
	see := func(id string, activeMs int64) {
		seen := &pb.SessionsSeen{Sessions: []*pb.Session{{Id: id, User: "anna", UntilMs: until, ActiveMs: activeMs}}}
		d.applySession(&pb.Command{Kind: &pb.Command_SessionsSeen{SessionsSeen: seen}})
	}
	for i := range maxSessions {
		see(fmt.Sprint(i), int64(i))
	}
	see("0", 100)
	see("new", 101)
	d.applySession(&pb.Command{Kind: &pb.Command_AccessEnd{AccessEnd: &pb.AccessEnd{User: "anna", Sessions: []string{"2"}}}})
	see("2", 102) // the late report of another node
	for id, want := range map[string]bool{"0": false, "1": true, "2": true, "3": false, "new": false} {
		if record, ended := RecordOfSession(d.s, "anna", id, until); ended != want || ended != (record == nil) {
			t.Errorf("session %s: record %v, ended = %v, want ended = %v", id, record, ended, want)
		}
	}
	later := &pb.Command{AtMs: 100 * until, Kind: &pb.Command_SessionsSeen{SessionsSeen: &pb.SessionsSeen{}}}
	d.applySession(later)
	if _, ended := RecordOfSession(d.s, "anna", "2", until); !ended || len(d.s.Sessions["anna"].Open) > 0 {
		t.Errorf("after a command with a later date the database has the sessions %v, want all of them ended", d.s.Sessions)
	}
	for i := range maxUsersWithSessions {
		d.sessionsOf(fmt.Sprint("user", i)).EndedUntilMs = until
	}
	d.applySession(later)
	if len(d.s.Sessions) > 0 {
		t.Errorf("a full list still has %d users whose sessions expired long ago, want none", len(d.s.Sessions))
	}
}

func TestFirstConsoleKeyWins(t *testing.T) {
	d := &Database{s: &pb.State{Cluster: &pb.Cluster{Format: SignInFormat}}}
	for _, key := range []*pb.ConsoleKey{
		{Seed: []byte("of an unknown CA"), Authority: 2}, {Seed: []byte("first"), Authority: 1}, {Seed: []byte("second"), Authority: 1},
	} {
		d.applySession(&pb.Command{Kind: &pb.Command_ConsoleKeySet{ConsoleKeySet: key}})
	}
	if got := string(d.s.ConsoleKey.GetSeed()); got != "first" {
		t.Errorf("the key of the console is %q, want the first for the trusted CA", got)
	}
}
