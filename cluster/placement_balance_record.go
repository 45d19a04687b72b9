package cluster

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/resources"
)

// A recording holds the load of all nodes over time, as one line of JSON per measurement. Replaying it
// through the real controller tests load-balancing settings and rules before they are used.

// Sample is a line of a recording.
type Sample struct {
	AtMS int64 `json:"at_ms"`
	// Cluster is the part of the cluster state that load balancing needs. Only the first line has it.
	Cluster json.RawMessage     `json:"cluster,omitempty"`
	Load    map[uint64]NodeLoad `json:"load"` // by node ID
}

// BalanceSample returns a line of a recording. If first is true, the line includes the cluster state.
func BalanceSample(s *pb.State, load map[uint64]NodeLoad, now time.Time, first bool) ([]byte, error) {
	out := Sample{AtMS: now.UnixMilli(), Load: load}
	if first {
		var err error
		if out.Cluster, err = protojson.Marshal(stateForBalancing(s)); err != nil {
			return nil, err
		}
	}
	line, err := json.Marshal(out)
	return append(line, '\n'), err
}

// stateForBalancing returns the parts of the state that load balancing needs, without secrets.
func stateForBalancing(s *pb.State) *pb.State {
	c := s.Cluster
	out := &pb.State{
		Cluster: &pb.Cluster{Id: c.Id, Name: c.Name, Format: c.Format, Placement: c.Placement, Balance: c.Balance, Migration: c.Migration},
		Nodes:   map[uint64]*pb.Node{}, Groups: map[string]*pb.Group{}, Volumes: map[string]*pb.Volume{}, Affinities: s.Affinities,
		VirtualNetworks: s.VirtualNetworks,
	}
	for id, n := range s.Nodes {
		out.Nodes[id] = &pb.Node{
			Id: id, Name: n.Name, Epoch: n.Epoch, State: n.State, Facts: n.Facts, Classes: n.Classes, Leaving: n.Leaving, Drain: n.Drain,
			QuarantinedMs: n.QuarantinedMs,
		}
	}
	for name, v := range s.Volumes {
		out.Volumes[name] = &pb.Volume{Name: name, Coordinator: v.Coordinator, Status: v.Status}
	}
	for name, g := range s.Groups {
		if g.Type == TypeVM {
			out.Groups[name] = g
		}
	}
	return out
}

// Replayed holds the migrations that load balancing would have made during a recording.
type Replayed struct {
	FromMS, UntilMS int64
	Cluster         *pb.State // the state at the end of the replay
	Moves           []BalanceMove
	AtMS            []int64 // the time of each move
}

// maxReplayed is the longest recording that can be replayed.
const maxReplayed = 31 * 24 * time.Hour

// ReplayBalance replays a recording through load balancing, with the recorded settings modified by change.
// Level off is treated as medium. A migrated VM adds its recorded load to its new node; each node's stall
// time stays as recorded.
func ReplayBalance(recording []byte, change *pb.BalanceSet) (*Replayed, error) {
	lines, s, err := readRecording(recording)
	if err != nil {
		return nil, err
	}
	d := &Database{s: s, recent: map[uint64]*pb.Result{}, holdings: HoldingsOf(s)}
	if len(change.GetFields()) > 0 {
		if res := d.balanceSet(&pb.Command{}, change); res.Code != pb.Code_CODE_OK {
			return nil, res.CodedMessage.Text(res.Message).Err()
		}
	}
	if s.Cluster.Balance.GetLevel() == pb.BalanceLevel_BALANCE_LEVEL_OFF {
		medium := &pb.BalanceSet{Settings: &pb.BalanceSettings{Level: pb.BalanceLevel_BALANCE_LEVEL_MEDIUM}, Fields: []string{"level"}}
		d.balanceSet(&pb.Command{}, medium)
	}
	out := &Replayed{Cluster: s, FromMS: lines[0].atMS, UntilMS: lines[len(lines)-1].atMS}
	c := NewController(Profile{})
	at, now := 0, lines[0].load()
	for ms := out.FromMS; ms <= out.UntilMS; ms += balanceEvery.Milliseconds() {
		was := at
		for at+1 < len(lines) && lines[at+1].atMS <= ms {
			at++
		}
		if at != was {
			now = lines[at].load()
		}
		in := Input{Now: time.UnixMilli(ms), WallMS: ms, State: s, Holdings: d.holdings, Load: relocateLoad(s, now)}
		for _, cmd := range c.balance(in) {
			k := cmd.GetMigrationStart()
			from := s.Groups[k.Group].GetOwner()
			cmd.Id, cmd.AtMs = uint64(len(out.Moves)+1), ms
			if res := d.apply(cmd); res.Code != pb.Code_CODE_OK {
				return nil, catalog.RecordingUnfit.Err(res.CodedMessage.Text(res.Message))
			}
			g := s.Groups[k.Group]
			g.Migration = nil
			g.Owner = k.To
			g.Status.Node = k.To
			d.holdings.follow(s, g.Name)
			why := k.CodedBalance.Text(k.Balance)
			out.Moves, out.AtMS = append(out.Moves, BalanceMove{Group: g.Name, From: from, To: k.To, Why: why.String(), CodedWhy: why}),
				append(out.AtMS, ms)
		}
	}
	return out, nil
}

// recorded is a line of a recording. It is parsed again when it is needed: all parsed lines
// together would take many times the size of the recording.
type recorded struct {
	atMS int64
	text []byte
}

func (r recorded) load() map[uint64]NodeLoad {
	var x Sample
	_ = json.Unmarshal(r.text, &x) // the line was parsed successfully before
	return x.Load
}

func readRecording(recording []byte) (lines []recorded, s *pb.State, err error) {
	n := 0
	var first json.RawMessage
	for line := range bytes.Lines(recording) {
		n++
		if len(bytes.TrimSpace(line)) == 0 {
			continue
		}
		var x Sample
		if err := json.Unmarshal(line, &x); err != nil {
			return nil, nil, catalog.RecordingLineInvalid.Err(n, err)
		}
		if len(lines) == 0 {
			first = x.Cluster
		} else if x.AtMS < lines[len(lines)-1].atMS {
			return nil, nil, catalog.RecordingOutOfOrder.Err(n)
		}
		lines = append(lines, recorded{x.AtMS, line})
	}
	s = &pb.State{}
	switch {
	case len(lines) == 0:
		return nil, nil, catalog.RecordingEmpty.Err()
	case lines[len(lines)-1].atMS-lines[0].atMS > maxReplayed.Milliseconds():
		return nil, nil, catalog.RecordingTooLong.Err(maxReplayed)
	}
	if err := (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(first, s); err != nil || s.Cluster == nil {
		return nil, nil, catalog.RecordingWithoutStart.Err()
	}
	return lines, s, nil
}

// relocateLoad returns a recorded load with each VM's load attributed to its current node.
func relocateLoad(s *pb.State, was map[uint64]NodeLoad) map[uint64]NodeLoad {
	out := map[uint64]NodeLoad{}
	for id, l := range was {
		for _, use := range l.Machines {
			l.Used = l.Used.Minus(use)
		}
		l.Machines = map[string]resources.Load{}
		out[id] = l
	}
	for _, id := range slices.Sorted(maps.Keys(was)) {
		for name, use := range was[id].Machines {
			to := id
			if g := s.Groups[name]; g != nil {
				to = g.Owner
			}
			if l, known := out[to]; known {
				l.Used = l.Used.Plus(use)
				l.Machines[name] = use
				out[to] = l
			}
		}
	}
	return out
}
