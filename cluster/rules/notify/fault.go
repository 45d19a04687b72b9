package notify

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/host/disk"
	"quorate/internal/catalog"
	"quorate/internal/message"
)

// A fault is what an event says about an object until the database says otherwise. Its kind is stored, so none may be renamed.
const (
	ofNode       = "node"
	ofVolume     = "volume"
	ofSpace      = "space"
	ofPortal     = "portal"
	ofNetwork    = "network"
	ofUplink     = "uplink"
	ofPeer       = "peer"
	ofWitness    = "witness"
	ofTarget     = "backup-target"
	ofArchive    = "archive"
	ofPruning    = "pruning"
	ofSystemDisk = "system-disk"
	ofFiles      = "files"
	ofUpdate     = "update"
	ofDrain      = "drain"
	ofVM         = "vm"
	ofProblem    = "problem"
)

// The stages of a fault. A target hears of an incident again if it reaches a higher one.
const (
	degraded uint32 = iota + 1
	broken
)

// faultKind has all facts about one kind of fault.
type faultKind struct {
	// lasts reports whether an object still has the fault. It is nil if the database does not record that.
	lasts func(s *pb.State, object string) bool
	// depth is higher for a fault that causes others. The deepest fault names an incident.
	depth int
	// storage is true for the faults that the loss of a SAN causes one after the other.
	storage bool
	// grace is for a fault that is part of routine work. It is reported only if it lasts that long.
	grace time.Duration
}

var faultKinds = map[string]faultKind{
	ofNode:       {lasts: nodeIsFaulty, depth: 4},
	ofVolume:     {lasts: volumeIsFaulty, depth: 3, storage: true},
	ofSpace:      {lasts: func(s *pb.State, name string) bool { return s.Volumes[name].GetFull() }, depth: 3},
	ofPortal:     {lasts: portalIsLost, depth: 3, storage: true},
	ofNetwork:    {lasts: networkIsFaulty, depth: 2},
	ofUplink:     {lasts: uplinkIsLost, depth: 2},
	ofPeer:       {lasts: peerIsFaulty, depth: 1},
	ofWitness:    {lasts: func(s *pb.State, _ string) bool { return cluster.WitnessIsLost(s) }, depth: 1, storage: true},
	ofTarget:     {lasts: backupsFail},
	ofArchive:    {},
	ofPruning:    {},
	ofSystemDisk: {lasts: func(s *pb.State, name string) bool { return nodeNamed(s, name).GetDiskFault() != "" }},
	ofFiles:      {lasts: func(s *pb.State, name string) bool { return len(s.Groups[name].GetLostFiles()) > 0 }},
	ofUpdate:     {lasts: updateIsStopped},
	ofProblem:    {lasts: problemLasts},
	ofDrain:      {lasts: drainWaits, grace: 5 * time.Minute},
	ofVM: {lasts: func(s *pb.State, name string) bool {
		return isAwaited(s, s.Groups[name]) || isUnhealthy(s.Groups[name])
	}},
}

// faultOf returns the fault that an event reports, or nil.
func faultOf(s *pb.State, e *pb.Event) *pb.IncidentFault {
	if e.Level == cluster.Info {
		return nil
	}
	fault := func(kind, object string, stage uint32) *pb.IncidentFault {
		return &pb.IncidentFault{Kind: kind, Object: object, Stage: stage}
	}
	switch e.Kind {
	case "node-down":
		return fault(ofNode, e.Subject, broken)
	case "node-unmonitored", "node-held", "node-isolated", "node-silent", "node-quarantined", "node-not-quarantined":
		return fault(ofNode, e.Subject, degraded)
	case "volume-state":
		if valueOf(e, "state") == "redirected" {
			return fault(ofVolume, e.Subject, degraded)
		}
		return fault(ofVolume, e.Subject, broken)
	case "volume-full":
		return fault(ofSpace, e.Subject, broken)
	case "san-path-lost":
		return fault(ofPortal, valueOf(e, "portal"), degraded)
	case "network-path-lost":
		return fault(ofNetwork, valueOf(e, "subnet"), degraded)
	case "uplink-lost":
		return fault(ofUplink, e.Subject, broken)
	case "peer-lost":
		return fault(ofPeer, e.Subject, broken)
	case "replica-late":
		return fault(ofPeer, s.Replicas[e.Subject].GetPeer(), degraded)
	case "witness-lost":
		return fault(ofWitness, "", degraded)
	case "backup-failed", "backup-missed":
		return fault(ofTarget, cmp.Or(valueOf(e, "target"), s.BackupSchedules[e.Subject].GetTarget()), degraded)
	case "backup-not-archived":
		return fault(ofArchive, valueOf(e, "url"), degraded)
	case "backup-not-pruned":
		return fault(ofPruning, valueOf(e, "target"), degraded)
	case "node-disk-failed":
		return fault(ofSystemDisk, e.Subject, degraded)
	case "machine-files-lost":
		return fault(ofFiles, e.Subject, broken)
	case "problem-found":
		return fault(ofProblem, valueOf(e, "code"), degraded)
	case "update-stopped":
		return fault(ofUpdate, "", degraded)
	case "node-drain-waits":
		return fault(ofDrain, e.Subject, degraded)
	case "group-state", "guest-failed":
		if e.Level == cluster.Error { // the warning is of a guest that did not shut down in time
			return fault(ofVM, e.Subject, broken)
		}
	}
	return nil
}

// The kinds of events that follow from the fault of the node or the VM that they name.
var (
	followNode = []string{
		"fence-moved", "group-moved", "group-not-started", "migration-ended", "network-path-lost", "node-fenced", "power-cut",
		"san-path-lost", "task-failed", "volume-moved", "volume-state", "volume-stays",
	}
	followVM = []string{"group-moved", "guest-moved", "guest-reset", "guest-restarted", "resource-failed"}
)

// causes reports whether an event is a consequence of a fault.
func causes(s *pb.State, f *pb.IncidentFault, e *pb.Event) bool {
	switch f.Kind {
	case ofNode:
		return f.Stage == broken && (e.Kind == "room-short" || slices.Contains(followNode, e.Kind) && namesNode(e, f.Object))
	case ofVolume, ofSpace:
		needsVolume := slices.Contains(cluster.VolumesOf(s.Groups[e.Subject]), f.Object)
		return e.Kind == "group-state" && needsVolume && (f.Stage == broken || valueOf(e, "state") == "paused")
	case ofUplink:
		return e.Kind == "migration-ended" && nodeNamed(s, f.Object).GetUplinkSetbacks()[e.Subject] != nil
	case ofVM:
		return e.Subject == f.Object && slices.Contains(followVM, e.Kind)
	}
	return false
}

// standsAlone reports whether an event is sent at once, in a message of its own: it is from a person, is about access, or is a report.
func standsAlone(e *pb.Event) bool {
	return e.Kind == "note" || e.Kind == "sign-in-failed" || e.Kind == cluster.ReportKind || catalog.ScopeOf(e.Kind) == catalog.OfUser ||
		isOwn(e.Kind)
}

func valueOf(e *pb.Event, name string) string {
	return e.CodedText.Text(e.Text).Message().Value(name).Text
}

func namesNode(e *pb.Event, node string) (names bool) {
	isNode := func(v message.Value) bool { return v.Type == message.TypeNode && slices.Contains(v.Texts(), node) }
	e.CodedText.Text(e.Text).Message().Walk(func(m message.Message) { names = names || slices.ContainsFunc(m.Values, isNode) })
	return names
}

func nodeNamed(s *pb.State, name string) *pb.Node {
	for _, n := range s.Nodes {
		if n.Name == name {
			return n
		}
	}
	return nil
}

func isUp(n *pb.Node) bool { return n.GetState() == pb.NodeState_NODE_STATE_UP }

func anyOf[K comparable, V any](all map[K]V, is func(V) bool) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(all)), is)
}

func problemLasts(s *pb.State, code string) bool {
	return anyOf(s.AnnouncedProblems, func(announced string) bool { return announced == code })
}

func nodeIsFaulty(s *pb.State, name string) bool {
	n := nodeNamed(s, name)
	switch {
	case n == nil, n.Fence.GetPlanned():
		return false
	case n.Unmonitored && !n.Facts.GetStopping():
		return true
	}
	return !isUp(n) || n.Held != "" || n.Silence != nil || n.QuarantinedMs != 0
}

func volumeIsFaulty(s *pb.State, name string) bool {
	return anyOf(s.Volumes[name].GetStatus(), func(st *pb.VolumeStatus) bool { return st.State != "direct" && st.State != cluster.Closed })
}

func portalIsLost(s *pb.State, portal string) bool {
	isLost := func(p *pb.SanPath) bool { return p.Portal == portal && p.State == string(disk.PathLost) }
	return anyOf(s.Nodes, func(n *pb.Node) bool { return isUp(n) && slices.ContainsFunc(n.Facts.GetSanPaths(), isLost) })
}

func networkIsFaulty(s *pb.State, subnet string) bool {
	isOnSubnet := func(u *pb.Unreached) bool { return u.Network == subnet }
	return anyOf(s.Nodes, func(n *pb.Node) bool { return slices.ContainsFunc(n.Unreached, isOnSubnet) })
}

func uplinkIsLost(s *pb.State, node string) bool {
	return len(cluster.LostNetworks(s, nodeNamed(s, node))) > 0
}

func peerIsFaulty(s *pb.State, name string) bool {
	return s.Peers[name].GetSilent() != "" || anyOf(s.Replicas, func(r *pb.Replica) bool { return r.Peer == name && r.Late })
}

func backupsFail(s *pb.State, target string) bool {
	return s.BackupTargets[target] != nil && anyOf(s.Groups, func(g *pb.Group) bool { return g.Backups.GetFailed()[target] != "" })
}

func updateIsStopped(s *pb.State, _ string) bool {
	return s.Cluster.GetUpdate().GetState() == pb.UpdateState_UPDATE_STATE_STOPPED
}

func drainWaits(s *pb.State, node string) bool {
	drain := nodeNamed(s, node).GetDrain()
	return drain.GetWaits() != "" && drain.DoneMs == 0
}

// isAwaited reports whether a group should run, and does not.
func isAwaited(s *pb.State, g *pb.Group) bool {
	if g.GetDesire() != pb.Desire_DESIRE_STARTED {
		return false
	}
	st := g.Status
	asRequested := st.GetState() == pb.GroupState_GROUP_STATE_ONLINE || st.GetDetail() == cluster.PausedOnRequest
	return !asRequested || st.Epoch != g.Epoch || !isUp(s.Nodes[g.Owner])
}

func isUnhealthy(g *pb.Group) bool {
	h := g.GetHealth()
	checks := []pb.Health{h.GetAgent(), h.GetDisk(), h.GetService(), h.GetQemu()}
	return g.GetDesire() == pb.Desire_DESIRE_STARTED && slices.Contains(checks, pb.Health_HEALTH_FAILED)
}
