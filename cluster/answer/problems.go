package answer

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	"quorate/internal/shell"
)

// Severities of problems.
const (
	Critical = "error"   // something does not work
	Weak     = "warning" // redundancy is reduced: one more failure causes an outage
)

// fullPercent is the usage at which a volume is reported as nearly full.
const fullPercent = 90

// Problems returns the cluster's problems with their impact and remedy, most severe first.
func Problems(s *apipb.StatusResponse) (out []*apipb.ProblemInfo) {
	add := func(severity, kind, subject, text, means, remedy string) {
		out = append(out, &apipb.ProblemInfo{Severity: severity, Kind: kind, Subject: subject, Text: text, Means: means, Remedy: remedy})
	}
	quorumProblems(s, add)
	shutdownProblem(s.Shutdown, add)
	for _, n := range s.Nodes {
		nodeProblem(n, add)
		capacityProblems(n, add)
	}
	acceleratorProblems(s.Nodes, add)
	for _, v := range s.Volumes {
		volumeProblems(v, add)
	}
	for _, g := range s.Groups {
		groupProblem(g, add)
		checkpointProblem(g, add)
	}
	hardwareProblems(s.Groups, add)
	stopTimeoutProblem(s.Groups, add)
	for _, n := range s.Networks {
		if n.State != "up" && n.State != "" {
			add(Weak, "network", n.Name, fmt.Sprintf("network %s is %s%s", n.Name, n.State, reason(n.Detail)),
				"The nodes use another network, if there is one.", "Check cables, switches and firewalls: clusterctl network list")
		}
	}
	sanPathProblems(s.SanPaths, add)
	backupProblems(s.Backups, add)
	replicaProblems(s, add)
	for _, x := range s.Shortages {
		add(Weak, "reserve", "", x.Text, "These VMs would not start after that failure.",
			"Add memory or nodes, or stop VMs: clusterctl placement show")
	}
	if d := s.Disarmed; d != nil {
		add(Critical, "disarmed", "", fmt.Sprintf("the cluster is disarmed for another %v%s",
			(time.Duration(d.LeftMs)*time.Millisecond).Round(time.Second), reason(d.Why)), "Nothing is started, migrated or fenced automatically.",
			"When the work is done: clusterctl arm")
	}
	if u := s.Update; u.GetState() == "stopped" {
		add(Weak, "update", "", "the update has stopped"+reason(u.Why), "The other nodes are not updated.",
			"Solve the problem, and run: clusterctl update run --resume")
	}
	slices.SortStableFunc(out, func(a, b *apipb.ProblemInfo) int { return cmp.Compare(a.Severity, b.Severity) }) // error, warning
	return out
}

type problemAdder func(severity, kind, subject, text, means, remedy string)

func reason(text string) string {
	if text == "" {
		return ""
	}
	return ": " + text
}

// AwaitsLeader reports whether a status may be outdated although its node sees enough votes for a quorum.
func AwaitsLeader(s *apipb.StatusResponse) bool {
	q := s.Quorum
	return s.Stale && q.GetState() != "lost" && q.GetNeeded() > 0 && q.GetHave() >= q.GetNeeded()
}

func quorumProblems(s *apipb.StatusResponse, add problemAdder) {
	q := s.Quorum
	votes := fmt.Sprintf("%d of %d votes", q.GetHave(), q.GetTotal())
	switch {
	case AwaitsLeader(s):
		add(Weak, "quorum", "", s.AnsweredBy+" has not reached a leader yet, although "+votes+" are present",
			"The node has just started, or a leader is being elected. The following may be stale.", "Wait a few seconds, or use another node.")
	case s.Stale || q.GetState() == "lost":
		add(Critical, "quorum", "", "there is no quorum: "+votes+fmt.Sprintf(", and %d are needed", q.GetNeeded()),
			"Nothing can be changed, and VMs stop within seconds. The following may be stale.", "Start the missing nodes, "+
				"or the SAN with the witness. If they are permanently lost: clusterctl quorum force")
	case q.GetState() == "at-risk":
		add(Weak, "quorum", "", "one more loss ends the quorum: "+votes, "All VMs would then stop.",
			"Bring back the missing voters: clusterctl quorum show")
	}
	if w := q.GetWitness(); w.GetState() == "offline" {
		add(Weak, "witness", cmp.Or(w.Disk, w.Share), "the witness is offline", "Its vote is missing.",
			"Check the SAN or the share: the witness returns automatically. Only if it is permanently lost: clusterctl quorum set --witness DISK")
	}
}

func nodeProblem(n *apipb.NodeInfo, add problemAdder) {
	name, why := shell.Quote(n.Name), reason(n.Reason)
	state := n.State
	if (state == "down" || state == "fencing") && strings.HasPrefix(n.Reason, cluster.ReasonDrainedStop) {
		state = "stopped"
	}
	switch state {
	case "stopped":
		add(Weak, "node", n.Name, n.Name+" is offline"+why, "Nothing ran there, so nothing has failed.",
			"Start the node when the work is done. It rejoins automatically.")
	case "down":
		add(Critical, "node", n.Name, n.Name+" is down"+why, "Its VMs run on other nodes.",
			"Repair and start the node. It rejoins automatically.")
	case "fencing":
		add(Critical, "node", n.Name, n.Name+" is being fenced"+why, "Its VMs start on other nodes as soon as it is certain that the node can "+
			"no longer write.", "Wait a few seconds. If this persists: clusterctl explain node "+name)
	case "silent":
		add(Critical, "node", n.Name, n.Name+" does not answer"+why, "No action is taken, because the cluster is disarmed.",
			"If no maintenance is in progress: clusterctl arm")
	case "unmonitored":
		add(Weak, "node", n.Name, "clusterd does not answer on "+n.Name+why, "Its VMs keep running, but are not restarted if they fail.",
			"On "+n.Name+": systemctl status clusterd")
	case "quarantined":
		add(Weak, "node", n.Name, n.Name+" is quarantined"+why, "It gets only groups that no other node can run.",
			"Repair it, and run: clusterctl node quarantine clear "+name)
	}
	if isRelease(n.KeeperVersion) && isRelease(n.Version) && n.KeeperVersion != n.Version && n.State == "up" {
		add(Weak, "version", n.Name, fmt.Sprintf("noded on %s still has version %s, and clusterd has %s", n.Name, n.KeeperVersion, n.Version),
			"Features that need the new noded do not work on this node yet.",
			"When you can, run on "+n.Name+", which drains and resumes it: systemctl restart noded")
	}
	if n.DiskFault != "" {
		add(Weak, "disk", n.Name, n.Name+" cannot write to its system disk: "+n.DiskFault,
			"Its VMs keep running. If clusterd cannot write its log, nothing starts on this node.",
			"Free space on the disk, or repair it. The node recovers automatically.")
	}
	if w := n.Watchdog; w.GetFault() != "" {
		add(Weak, "watchdog", n.Name, "the watchdog of "+n.Name+" does not run: "+w.Fault, "If noded hangs there, nothing resets the node.",
			"See clusterctl node show "+name)
	}
}

// acceleratorProblems warns about nodes on which KVM does not work although it works on others.
func acceleratorProblems(nodes []*apipb.NodeInfo, add problemAdder) {
	if !slices.ContainsFunc(nodes, func(n *apipb.NodeInfo) bool { return n.Accelerator == "kvm" }) {
		return
	}
	for _, n := range nodes {
		if n.Accelerator != "kvm" && n.Accelerator != "" && n.AcceleratorNote != cluster.NoteConfiguredTCG {
			add(Weak, "kvm", n.Name, n.Name+" has no KVM"+reason(n.AcceleratorNote),
				"It gets only VMs that no other node can run. At best they are emulated there, which is many times slower.",
				"Enable virtualization in its firmware, and load kvm_intel or kvm_amd. The node detects this automatically.")
		}
	}
}

// isRelease reports whether version is a real version. A build without one reports "unknown" or "(devel)".
func isRelease(version string) bool { return strings.ContainsAny(version, "0123456789") }

func volumeProblems(v *apipb.VolumeInfo, add problemAdder) {
	show := "clusterctl csv show " + shell.Quote(v.Name)
	if v.State == "offline" {
		add(Critical, "volume", v.Name, v.Name+" is offline", "Its VMs are blocked, or do not start.", "Check the SAN: "+show)
	}
	var redirected []string
	for _, on := range v.On {
		switch on.State {
		case "redirected", "path-lost":
			redirected = append(redirected, on.Node)
		}
	}
	if len(redirected) > 0 {
		add(Weak, "path", v.Name, fmt.Sprintf("%s has no path to the LUN of %s", strings.Join(redirected, " and "), v.Name),
			"Data goes through another node, which is slower.", "Check cables and switches of the SAN: "+show)
	}
	if v.Size > 0 && v.State == "online" && v.Used*100 >= v.Size*fullPercent {
		add(Weak, "space", v.Name, fmt.Sprintf("%s is %d %% full", v.Name, v.Used*100/v.Size), "VMs whose disks grow are paused when the "+
			"volume is full.", "Delete or move something, or make the LUN larger and run: clusterctl csv grow "+shell.Quote(v.Name))
	}
}

func groupProblem(g *apipb.GroupInfo, add problemAdder) {
	noun, see := "machine", "clusterctl explain vm "+shell.Quote(g.Name)
	if g.Type != cluster.TypeVM {
		noun, see = "group", "clusterctl group show "+shell.Quote(g.Name)
	}
	if len(g.LostFiles) > 0 {
		add(Critical, "files", g.Name, g.Name+" runs with files that were deleted, moved or replaced: "+strings.Join(g.LostFiles, ", "),
			"A deleted disk exists only until the VM stops. The VM cannot start again, fail over or be backed up.",
			"Do not stop the VM. Move the files back, or copy its data out: see \"Deleted files\" in recovery.md")
	}
	why := reason(g.Detail)
	switch {
	case g.State == "failed":
		add(Critical, noun, g.Name, g.Name+" has failed"+why, "The start is retried after a few seconds, and then on another node.",
			"If this persists: "+see)
	case g.State == "paused" && g.Detail == cluster.PausedOnRequest:
		add(Weak, noun, g.Name, g.Name+" is paused"+why, "It is not backed up, and cannot migrate.", "clusterctl vm resume "+shell.Quote(g.Name))
	case g.State == "paused":
		add(Critical, noun, g.Name, g.Name+" is paused"+why, "It is suspended, and no data is lost.", "It resumes when its storage is back: "+see)
	case g.State == "pending" || g.Desired == "started" && g.State == "offline":
		add(Critical, noun, g.Name, g.Name+" does not run"+why, "It starts as soon as a node can run it.", see)
	}
}
