package cluster

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	pb "quorate/cluster/clusterpb"
	"quorate/resources"
)

var updateScripts = flag.Bool("update-scripts", false, "write what the scripts in testdata/policy say into them")

// TestPolicies runs the scripts in testdata/policy. Each has a setup, events, and below the line the expected
// event log. The controller and the agents are real; their environment is scripted.
func TestPolicies(t *testing.T) {
	files, err := filepath.Glob("testdata/policy/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("Glob of testdata/policy = %v, %v, want at least one script", files, err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			script, want, _ := strings.Cut(string(text), "----\n")
			p := newPlay(t)
			for line := range strings.SplitSeq(script, "\n") {
				if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
					p.line(line)
				}
			}
			p.says("at the end")
			p.show()
			got := p.log.String()
			switch {
			case *updateScripts:
				if err := os.WriteFile(file, []byte(script+"----\n"+got), 0o644); err != nil {
					t.Fatal(err)
				}
			case got != want:
				t.Errorf("the output differs; -update-scripts would write\n%s", got)
			}
		})
	}
}

// play is the simulated cluster on which a script runs.
type play struct {
	*db
	c       *Controller
	began   time.Time
	now     time.Time
	log     strings.Builder
	event   uint64
	running map[string]uint64    // the node of each VM's process
	fails   map[string]bool      // "VM@node": the VM fails to start on that node
	off     map[uint64]time.Time // nodes without power, and since when
	busy    map[string]int64     // how much of its CPUs a VM uses, in percent
	stalled map[uint64]int64     // how much of the time work waits on a node, in percent
	set     bool                 // the script's setup is complete
	boots   int
	let     map[uint64]uint64 // the epoch by which a node no longer coordinates Volume1
	luns    *playedLUNs
	roles   map[string]*playedRole
	guests  map[string]*LocalGuest // by VM: the health observations of its guest
	dying   map[string]bool        // VMs whose killed process waits for its disk
	shut    map[string]bool        // VMs whose guest has shut down; true if the VM then stays off
	outage  playedOutage
}

func newPlay(t *testing.T) *play {
	return &play{
		db: &db{t: t}, began: time.Date(2026, 11, 2, 12, 0, 0, 0, time.UTC), running: map[string]uint64{}, fails: map[string]bool{},
		off: map[uint64]time.Time{}, busy: map[string]int64{}, stalled: map[uint64]int64{}, let: map[uint64]uint64{}, luns: newPlayedLUNs(),
		roles: map[string]*playedRole{}, guests: map[string]*LocalGuest{}, dying: map[string]bool{}, shut: map[string]bool{},
		outage: playedOutage{beats: map[uint64]Heartbeat{}},
	}
}

func (p *play) says(format string, a ...any) {
	fmt.Fprintf(&p.log, "%6s  %s\n", p.now.Sub(p.began).Round(time.Second), fmt.Sprintf(format, a...))
}

// line executes one line of a script.
func (p *play) line(line string) {
	p.t.Helper()
	word := strings.Fields(line)
	if p.Database == nil {
		p.raise(word)
		return
	}
	switch word[0] {
	case "role":
		p.role(word)
		if p.set {
			p.says("> %s", line)
		}
		return
	case "vm":
		p.vm(word)
		if p.set {
			p.says("> %s", line)
		}
		return
	case "wait":
		d, err := time.ParseDuration(word[1])
		if err != nil {
			p.t.Fatal(err)
		}
		p.pass(d)
		return
	}
	if !p.set { // let the initial setup settle first
		p.work()
		p.work()
		p.set, p.event = true, p.State().NextEvent
	}
	p.says("> %s", line)
	if p.happens(word) || p.prints(word) || p.networkLine(word) || p.outageLine(word) {
		return
	}
	if res := p.do(p.command(word)); res.Code != pb.Code_CODE_OK {
		p.says("refused: %s", res.Message)
	}
	p.events()
}

// happens applies a script line that changes the environment: node power, VM processes, load, guests or
// disks. It returns false for other lines.
func (p *play) happens(word []string) bool {
	p.t.Helper()
	switch word[0] {
	case "kill":
		p.cut(p.node(word[1]))
	case "on":
		delete(p.off, p.node(word[1]))
		p.boots++
		facts := proto.CloneOf(p.State().Nodes[p.node(word[1])].Facts)
		facts.BootId = fmt.Sprint("boot ", p.boots)
		p.must(&pb.Command{Kind: &pb.Command_NodeReport{NodeReport: &pb.NodeReport{Node: p.node(word[1]), Facts: facts}}})
	case "fails":
		p.fails[word[1]] = true
	case "heals":
		delete(p.fails, word[1])
		for name := range p.dying {
			if !p.fails["ending"] {
				delete(p.dying, name)
				delete(p.running, name)
			}
		}
	case "crash":
		if group, part, is := strings.Cut(word[1], "/"); is {
			delete(p.roles[group].serves, part)
			break
		}
		delete(p.running, word[1])
		delete(p.shut, word[1])
	case "shuts-down": // shuts-down web [and-stays-off]
		delete(p.running, word[1])
		p.shut[word[1]] = len(word) > 2
	case "busy":
		p.busy[word[1]] = int64(p.number(word[2]))
	case "stalled":
		p.stalled[p.node(word[1])] = int64(p.number(word[2]))
	case "guest":
		p.guest(word[1], word[2:])
	case "lun": // lun gone Volume2, lun back Volume2
		p.luns.set(p.State(), word[2], word[1] == "gone")
	case "lose", "reach": // lose s1 db: s1 loses its path to the disk db
		p.reach(p.node(word[1]), word[2], word[0] == "reach")
	default:
		return false
	}
	return true
}

// prints handles a script line that prints output. It returns false for other lines.
func (p *play) prints(word []string) bool {
	p.t.Helper()
	switch word[0] {
	case "balance-plan":
		for _, m := range BalancePlan(p.State(), p.load(), p.now) {
			p.says("%s would move from %s to %s: %s", m.Group, p.nodeName(m.From), p.nodeName(m.To), m.Why)
		}
	case "plan":
		p.plan(word[1:])
	case "explain":
		p.says("%s", ExplainGroup(p.State(), p.State().Groups[word[1]], p.now).Explain().String())
	default:
		return false
	}
	return true
}

// cut cuts a node's power.
func (p *play) cut(id uint64) {
	p.silence(id)
	delete(p.outage.beats, id)
	for name, at := range p.running {
		if at == id {
			delete(p.running, name)
		}
	}
}

func (p *play) do(c *pb.Command) *pb.Result {
	c.AtMs = p.now.UnixMilli()
	return p.db.do(c)
}

// command returns the administrator's command for a script line.
func (p *play) command(word []string) *pb.Command {
	p.t.Helper()
	for _, about := range []func([]string) *pb.Command{p.groupCommand, p.nodeCommand, p.storageCommand, p.clusterCommand} {
		if c := about(word); c != nil {
			return c
		}
	}
	p.t.Fatalf("unknown script line %q", word)
	return nil
}

// groupCommand returns nil for a line that is not about a group or a rule for groups.
func (p *play) groupCommand(word []string) *pb.Command {
	p.t.Helper()
	name := append(word, "")[1]
	switch word[0] {
	case "start":
		return desire(name, pb.Desire_DESIRE_STARTED)
	case "stop":
		return desire(name, pb.Desire_DESIRE_STOPPED)
	case "migrate":
		return &pb.Command{Kind: &pb.Command_MigrationStart{MigrationStart: &pb.MigrationStart{Group: name, To: p.node(word[2])}}}
	case "move":
		return &pb.Command{Kind: &pb.Command_GroupMove{GroupMove: &pb.GroupMove{Name: name, To: p.node(word[2])}}}
	case "unrule":
		return &pb.Command{Kind: &pb.Command_AffinityRemove{AffinityRemove: &pb.AffinityRemove{Name: name}}}
	case "unadd":
		return &pb.Command{Kind: &pb.Command_GroupRemove{GroupRemove: &pb.GroupRemove{Name: name}}}
	case "resource":
		return p.resource(word)
	case "unresource":
		return &pb.Command{Kind: &pb.Command_ResourceRemove{ResourceRemove: &pb.ResourceRemove{Group: name, Name: word[2]}}}
	case "ungroup":
		return &pb.Command{Kind: &pb.Command_GroupRemove{GroupRemove: &pb.GroupRemove{Name: name}}}
	case "rule":
		a := &pb.Affinity{Name: name, Groups: word[3:], Hard: strings.HasSuffix(word[2], "!")}
		switch strings.TrimSuffix(word[2], "!") {
		case "apart":
			a.Kind = pb.AffinityKind_AFFINITY_KIND_APART
		case "together":
			a.Kind = pb.AffinityKind_AFFINITY_KIND_TOGETHER
		}
		return &pb.Command{Kind: &pb.Command_AffinitySet{AffinitySet: &pb.AffinitySet{Affinity: a}}}
	case "policy":
		return p.policy(word)
	}
	return nil
}

// nodeCommand returns nil for a line that is not about a node.
func (p *play) nodeCommand(word []string) *pb.Command {
	p.t.Helper()
	name := append(word, "")[1]
	switch word[0] {
	case "drain":
		force := map[string]pb.DrainForce{"stop": pb.DrainForce_DRAIN_FORCE_STOP, "save": pb.DrainForce_DRAIN_FORCE_SAVE}[word[len(word)-1]]
		return &pb.Command{
			Kind: &pb.Command_NodeDrain{NodeDrain: &pb.NodeDrain{Node: p.node(name), Force: force, Shutdown: word[len(word)-1] == "shutdown"}},
		}
	case "resume":
		return &pb.Command{Kind: &pb.Command_NodeResume{NodeResume: &pb.NodeResume{Node: p.node(name), Failback: len(word) > 2}}}
	case "clear":
		return &pb.Command{Kind: &pb.Command_QuarantineEnd{QuarantineEnd: &pb.QuarantineEnd{Node: p.node(name)}}}
	case "agent": // agent NODE [always] [stays-off]
		return &pb.Command{Kind: &pb.Command_PowerSet{PowerSet: &pb.PowerSet{Node: p.node(name), Switch: &pb.PowerSwitch{
			Agent: "fence_ipmilan", Always: slices.Contains(word, "always"), StayOff: slices.Contains(word, "stays-off"),
		}}}}
	case "no-agent":
		return &pb.Command{Kind: &pb.Command_PowerSet{PowerSet: &pb.PowerSet{Node: p.node(name)}}}
	case "fence":
		return &pb.Command{Kind: &pb.Command_PowerCut{PowerCut: &pb.PowerCut{
			Node: p.node(name), Epoch: p.State().Nodes[p.node(name)].Epoch, Reason: "an administrator had it fenced",
		}}}
	case "evict":
		return &pb.Command{Kind: &pb.Command_NodeLeave{NodeLeave: &pb.NodeLeave{Node: p.node(name)}}}
	case "class":
		return &pb.Command{Kind: &pb.Command_NodeClassify{NodeClassify: &pb.NodeClassify{Node: p.node(name), Classes: word[2:]}}}
	}
	return nil
}

// storageCommand returns nil for a line that is not about a volume or a disk.
func (p *play) storageCommand(word []string) *pb.Command {
	p.t.Helper()
	name := append(word, "")[1]
	switch word[0] {
	case "add-volume": // add-volume s1: on a disk of its own, coordinated by s1
		disk := "disk of " + name
		p.must(&pb.Command{Kind: &pb.Command_DiskAdd{DiskAdd: &pb.DiskAdd{Disk: &pb.Disk{Id: disk, Size: 1 << 40}}}})
		return &pb.Command{Kind: &pb.Command_VolumeAdd{VolumeAdd: &pb.VolumeAdd{Disk: disk, Coordinator: p.node(name)}}}
	case "remove-volume":
		return &pb.Command{Kind: &pb.Command_VolumeRemove{VolumeRemove: &pb.VolumeRemove{Name: name}}}
	case "disk":
		return &pb.Command{Kind: &pb.Command_DiskAdd{DiskAdd: &pb.DiskAdd{Disk: &pb.Disk{Id: name, Size: 1 << 30}}}}
	case "witness":
		return &pb.Command{
			Kind: &pb.Command_QuorumSet{
				QuorumSet: &pb.QuorumSet{Mode: pb.QuorumMode_QUORUM_MODE_NODE_AND_DISK_MAJORITY, WitnessDisk: name, Why: "asked for"},
			},
		}
	}
	return nil
}

// clusterCommand returns nil for a line that is not about the whole cluster.
func (p *play) clusterCommand(word []string) *pb.Command {
	p.t.Helper()
	name := append(word, "")[1]
	switch word[0] {
	case "disarm":
		d, err := time.ParseDuration(name)
		if err != nil {
			p.t.Fatal(err)
		}
		return disarmFor(d)
	case "arm":
		return &pb.Command{Kind: &pb.Command_Arm{Arm: &pb.Arm{}}}
	case "placement":
		return p.placement(word)
	case "balance":
		return p.balance(word)
	case "update":
		return p.update(word[1:])
	case "update-resume":
		return &pb.Command{Kind: &pb.Command_UpdateResume{UpdateResume: &pb.UpdateResume{Skip: name == "skip"}}}
	case "update-cancel":
		return &pb.Command{Kind: &pb.Command_UpdateEnd{UpdateEnd: &pb.UpdateEnd{}}}
	}
	return nil
}

// update parses a line like "update s1 s2 restarts".
func (p *play) update(word []string) *pb.Command {
	u := &pb.Update{Command: "upgrade", LimitMs: DefaultUpdateLimit.Milliseconds(), PatienceMs: (10 * time.Minute).Milliseconds()}
	for _, w := range word {
		if u.Restarts = w == "restarts"; !u.Restarts {
			u.Nodes = append(u.Nodes, &pb.UpdateNode{Node: p.node(w)})
		}
	}
	return &pb.Command{Kind: &pb.Command_UpdateStart{UpdateStart: &pb.UpdateStart{Update: u}}}
}

// run simulates a node's update command, which lasts until the next reconcile pass.
func (p *play) run(id uint64, a RunUpdate) {
	boot := p.State().Nodes[id].Facts.GetBootId()
	ran := &pb.UpdateRan{Id: a.ID, Node: id, Run: a.Run}
	switch {
	case !a.Begun:
		p.do(&pb.Command{Kind: &pb.Command_UpdateBegun{UpdateBegun: &pb.UpdateBegun{Id: a.ID, Node: id, Run: a.Run, BootId: boot}}})
		return
	case p.fails["slow@"+p.nodeName(id)] && boot == a.BootID:
		return
	case boot != a.BootID && !a.Restarts:
		ran.Fault = "the node restarted before the command ended"
	case p.fails["upgrade@"+p.nodeName(id)]:
		ran.Exit, ran.Output = 100, "Reading package lists\nno space left on device\n"
	}
	p.do(&pb.Command{Kind: &pb.Command_UpdateRan{UpdateRan: ran}})
}

// balance parses a line like "balance level=high hours=22-6 after=1m" or "balance rule up: when ...; down:
// when ...".
func (p *play) balance(word []string) *pb.Command {
	set := &pb.BalanceSet{Settings: &pb.BalanceSettings{}}
	var err error
	if word[1] == "rule" {
		set.Fields = []string{"rules"}
		set.Settings.Rules, err = ParseBalanceRules(strings.ReplaceAll(strings.Join(word[2:], " "), ";", "\n"))
		word = nil
	}
	for _, w := range word[min(1, len(word)):] {
		field, value, _ := strings.Cut(w, "=")
		set.Fields = append(set.Fields, field)
		switch field {
		case "level":
			set.Settings.Level, err = ParseBalanceLevel(value)
		case "hours":
			set.Settings.Hours, err = ParseBalanceHours(value)
		case "after":
			var d time.Duration
			d, err = time.ParseDuration(value)
			set.Settings.AfterMs = d.Milliseconds()
		}
		if err != nil {
			break
		}
	}
	if err != nil {
		p.t.Fatal(err)
	}
	return &pb.Command{Kind: &pb.Command_BalanceSet{BalanceSet: set}}
}

func (p *play) number(text string) uint64 {
	n, err := strconv.ParseUint(strings.TrimSuffix(text, "%"), 10, 32)
	if err != nil {
		p.t.Fatal(err)
	}
	return n
}

// load returns the load that the nodes measure, based on their VMs' activity.
func (p *play) load() map[uint64]NodeLoad {
	out := map[uint64]NodeLoad{}
	for id := range p.State().Nodes {
		if _, off := p.off[id]; !off {
			out[id] = NodeLoad{Machines: map[string]resources.Load{}, CPUStalled: p.stalled[id] * 10}
		}
	}
	for name, at := range p.running {
		if _, silent := p.off[at]; silent {
			continue
		}
		g, l := p.State().Groups[name], out[at]
		use := resources.Load{CPUMilli: int64(g.Cpus) * p.busy[name] * 10}
		l.Machines[name], l.Used = use, l.Used.Plus(use)
		out[at] = l
	}
	return out
}

// placement parses a line like "placement memory=90 processors=400 reserve=1 refuse=1".
func (p *play) placement(word []string) *pb.Command {
	set := &pb.PlacementSet{Settings: &pb.PlacementSettings{}}
	for _, w := range word[1:] {
		field, value, _ := strings.Cut(w, "=")
		n, err := strconv.ParseUint(value, 10, 32)
		if err != nil {
			p.t.Fatal(err)
		}
		set.Fields = append(set.Fields, field)
		switch field {
		case "memory":
			set.Settings.MemoryPercent = uint32(n)
		case "processors":
			set.Settings.CpuPercent = uint32(n)
		case "reserve":
			set.Settings.Reserve = uint32(n)
		case "refuse":
			set.Settings.Refuse = n != 0
		}
	}
	return &pb.Command{Kind: &pb.Command_PlacementSet{PlacementSet: set}}
}

func (p *play) policy(word []string) *pb.Command {
	set := &pb.GroupPolicySet{Name: word[1], Policy: &pb.GroupPolicy{}}
	nodes := func(list string) (out []uint64) {
		for _, n := range strings.FieldsFunc(list, func(r rune) bool { return r == ',' }) {
			out = append(out, p.node(n))
		}
		return out
	}
	number := func(s string) uint32 {
		n, err := strconv.ParseUint(s, 10, 32)
		if err != nil {
			p.t.Fatal(err)
		}
		return uint32(n)
	}
	for _, w := range word[2:] {
		field, value, _ := strings.Cut(w, "=")
		set.Fields = append(set.Fields, field)
		switch field {
		case "priority":
			set.Policy.Priority = map[string]pb.Priority{"high": 1, "low": 2, "no-auto-start": 3}[value]
		case "preferred":
			set.Policy.Preferred = nodes(value)
		case "possible":
			set.Policy.Possible = nodes(value)
		case "failovers":
			times, period, _ := strings.Cut(value, "/")
			if times == "unlimited" {
				set.Policy.NoFailoverLimit = true
				break
			}
			d, err := time.ParseDuration(period)
			if err != nil {
				p.t.Fatal(err)
			}
			set.Policy.MaxFailovers, set.Policy.FailoverPeriodMs = number(times), d.Milliseconds()
		case "after":
			others, delay, _ := strings.Cut(value, "/")
			set.Policy.After = strings.FieldsFunc(others, func(r rune) bool { return r == ',' })
			if d, err := time.ParseDuration(delay); delay != "" && err != nil {
				p.t.Fatal(err)
			} else {
				set.Policy.AfterDelayMs = d.Milliseconds()
			}
		case "watch":
			set.Policy.Watch = p.watch(value)
		case "failback":
			from, until, window := strings.Cut(value, "-")
			switch {
			case value == "at-once":
				set.Policy.Failback = pb.Failback_FAILBACK_AT_ONCE
			case window:
				set.Policy.Failback = pb.Failback_FAILBACK_WINDOW
				set.Policy.FailbackFrom = number(from)
				set.Policy.FailbackUntil = number(until)
			}
		}
	}
	return &pb.Command{Kind: &pb.Command_GroupPolicySet{GroupPolicySet: set}}
}

// watch parses a word like "agent,disk,service:nginx/reset/3/1h" or "none".
func (p *play) watch(text string) *pb.Watch {
	if text == "none" {
		return nil
	}
	part := append(strings.Split(text, "/"), "", "", "")
	w := &pb.Watch{Act: map[string]pb.WatchAct{"reset": pb.WatchAct_WATCH_ACT_RESET, "move": pb.WatchAct_WATCH_ACT_MOVE}[part[1]]}
	for what := range strings.SplitSeq(part[0], ",") {
		service, is := strings.CutPrefix(what, "service:")
		w.Agent = w.Agent || what == "agent"
		w.Disk = w.Disk || what == "disk"
		w.Qemu = w.Qemu || what == "qemu"
		if is {
			w.Service = service
		}
	}
	if part[2] != "" {
		n, err := strconv.ParseUint(part[2], 10, 32)
		d, err2 := time.ParseDuration(part[3])
		if err != nil || err2 != nil {
			p.t.Fatalf("parsing the watch limits: %v, %v", err, err2)
		}
		w.MaxActs, w.PeriodMs = uint32(n), d.Milliseconds()
	}
	return w
}

// guest sets the result of a VM's health checks from now on: "answers", "silent", "boots" (no guest agent
// yet), "service-down", "disk-silent" or "hangs" (QEMU hangs).
func (p *play) guest(name string, now []string) {
	g := &LocalGuest{Agent: !slices.Contains(now, "boots")}
	p.guests[name] = g
	if g.Agent {
		g.ServiceWell = true
	}
	for _, word := range now {
		switch word {
		case "silent":
			g.Silent = time.Second
		case "service-down":
			g.ServiceWell, g.ServiceDown = false, time.Second
		case "disk-silent":
			g.DiskSilent = time.Second
		case "hangs":
			*g = LocalGuest{Unseen: true, Hung: time.Second}
		}
	}
}

// raise creates the cluster from a line like "cluster s1=8192 s2=8192 at 12:30", which gives each node's
// memory in MiB.
func (p *play) raise(word []string) {
	p.t.Helper()
	if word[0] != "cluster" {
		p.t.Fatalf("first line of the script = %q, want a cluster line", word)
	}
	if i := slices.Index(word, "at"); i > 0 {
		at, err := time.Parse("15:04", word[i+1])
		if err != nil {
			p.t.Fatal(err)
		}
		p.began = time.Date(2026, 11, 2, at.Hour(), at.Minute(), 0, 0, time.UTC)
		word = word[:i]
	}
	p.now, p.c = p.began, NewController(normal)
	for i, w := range word[1:] {
		name, size, _ := strings.Cut(w, "=")
		memory, cpus := p.size(size)
		id := uint64(i + 1)
		if id == 1 {
			p.Database = Found(&pb.Cluster{Id: "c1", Name: "cl", Format: Format}, &pb.Node{Id: 1, Name: name})
		} else {
			p.must(&pb.Command{Kind: &pb.Command_NodeAdd{NodeAdd: &pb.NodeAdd{Node: &pb.Node{Name: name, Facts: &pb.NodeFacts{Format: Format}}}}})
			p.must(&pb.Command{Kind: &pb.Command_NodeUp{NodeUp: &pb.NodeUp{Node: id}}})
		}
		p.must(&pb.Command{
			Kind: &pb.Command_NodeReport{NodeReport: &pb.NodeReport{Node: id, Facts: &pb.NodeFacts{Format: Format, MemoryMib: memory, Cpus: cpus}}},
		})
	}
	p.must(&pb.Command{Kind: &pb.Command_DiskAdd{DiskAdd: &pb.DiskAdd{Disk: &pb.Disk{Id: "v", Size: 1 << 40}}}})
	p.must(&pb.Command{Kind: &pb.Command_CsvEnable{CsvEnable: &pb.CsvEnable{Enabled: true}}})
	p.must(&pb.Command{Kind: &pb.Command_VolumeAdd{VolumeAdd: &pb.VolumeAdd{Disk: "v", Coordinator: 1}}})
	p.work()
}

// size parses a size in MiB with an optional CPU count, as in 1024/4.
func (p *play) size(text string) (memory, cpus uint64) {
	p.t.Helper()
	mib, processors, with := strings.Cut(text, "/")
	if !with {
		processors = "0"
	}
	memory, err := strconv.ParseUint(mib, 10, 64)
	if err == nil {
		cpus, err = strconv.ParseUint(processors, 10, 32)
	}
	if err != nil {
		p.t.Fatal(err)
	}
	return memory, cpus
}

// vm creates a VM from a line like "vm web 1024 s1". The VM runs unless the line ends with "off".
func (p *play) vm(word []string) {
	memory, cpus := p.size(word[2])
	volume := "Volume1"
	if len(word) > 4 && word[4] != "off" { // vm web 1024 s1 Volume2
		volume = word[4]
	}
	p.must(&pb.Command{
		Kind: &pb.Command_GroupAdd{
			GroupAdd: &pb.GroupAdd{
				Group: &pb.Group{Name: word[1], Type: "vm", Volume: volume, Owner: p.node(word[3]), MemoryMib: memory, Cpus: uint32(cpus)},
			},
		},
	})
	if len(word) == 4 || word[4] != "off" {
		p.must(desire(word[1], pb.Desire_DESIRE_STARTED))
		p.work()
	}
}

func (p *play) node(name string) uint64 {
	for id, n := range p.State().Nodes {
		if n.Name == name {
			return id
		}
	}
	p.t.Fatalf("the script names the unknown node %q", name)
	return 0
}

// pass advances the clock, one second at a time.
func (p *play) pass(d time.Duration) {
	p.t.Helper()
	for range int(d / time.Second) {
		p.now = p.now.Add(time.Second)
		for _, g := range p.guests {
			for _, d := range []*time.Duration{&g.Silent, &g.ServiceDown, &g.DiskSilent, &g.Hung} {
				if *d > 0 {
					*d += time.Second
				}
			}
		}
		p.lead()
		p.work()
		if err := p.Holdings().Check(p.State()); err != nil {
			p.t.Fatal(err)
		}
		p.obeyed()
	}
}

// lead runs the controller on the first node that is up.
func (p *play) lead() {
	in := Input{
		Now: p.now, WallMS: p.now.UnixMilli(), State: p.State(), Holdings: p.Holdings(), Term: 7, LeaderSince: p.began.Add(-time.Hour),
		Heard: map[uint64]Heard{}, CaughtUp: map[uint64]bool{}, Changing: true, Load: p.load(), Survey: p.survey(),
	}
	for _, n := range p.State().Nodes {
		in.Changing = in.Changing && !n.Leaving // a leaving node no longer has a vote
	}
	for _, id := range slices.Backward(sortedIDs(p.State().Nodes)) {
		if since, off := p.off[id]; !off {
			in.Self, in.Leader = id, id
			in.Heard[id], in.CaughtUp[id] = Heard{Raft: p.now, Renewed: p.now, Granted: p.now}, true
		} else {
			in.Heard[id] = Heard{Raft: since, Renewed: since, Granted: since}
		}
	}
	for _, cmd := range p.c.Step(in).Commands {
		if res := p.do(cmd); res.Code != pb.Code_CODE_OK {
			p.t.Fatalf("the controller's decision %v was refused with %q, want success", cmd, res.Message)
		}
	}
	p.events()
}

func sortedIDs[V any](m map[uint64]V) []uint64 {
	var out []uint64
	for id := range m {
		out = append(out, id)
	}
	slices.Sort(out)
	return out
}

// work executes the actions of each node that has power.
func (p *play) work() {
	for _, id := range sortedIDs(p.State().Nodes) {
		if _, off := p.off[id]; off {
			continue
		}
		n := p.State().Nodes[id]
		if n == nil {
			continue // the node was evicted meanwhile
		}
		l := Local{
			Node: id, WallMS: p.now.UnixMilli(), Keeper: true, KeeperState: "joined", KeeperEpoch: n.Epoch, Lease: true,
			Machines: map[string]LocalMachine{},
		}
		p.luns.look(p, &l, n)
		for name, at := range p.running {
			if at == id {
				g := p.guests[name]
				l.Machines[name] = LocalMachine{
					Running: true, Hung: g != nil && g.Unseen, Guest: g, Ending: p.dying[name], Networks: p.State().Groups[name].GetCards().GetNetworks(),
				}
			}
		}
		l.ShutDown = map[string]bool{}
		for name := range p.shut {
			l.ShutDown[name] = true
		}
		p.workRoles(id, l.Machines)
		for _, a := range p.Act(l) {
			p.act(id, a)
		}
	}
	p.events()
}

func (p *play) act(id uint64, a Action) {
	switch a := a.(type) {
	case Report:
		p.do(a.Command)
	case ReportShutdown:
		p.do(GuestShutDown(a.Group, id, a.Epoch, p.shut[a.Group]))
	case StartMachine:
		p.startMachine(id, a.Group)
	case RunUpdate:
		p.run(id, a)
	case Relinquish:
		p.let[id] = a.Epoch
	case StopMachine:
		if r := p.roles[a.Group]; r != nil {
			r.role.Want(false)
			return
		}
		delete(p.running, a.Group)
	case KillMachine:
		delete(p.running, a.Group)
	case AnswerWatch:
		p.answerWatch(id, a)
	case CloseVolume:
		p.luns.close(p, id, a)
	case Release:
		for name, at := range p.running {
			if at == id {
				delete(p.running, name)
			}
		}
		p.do(&pb.Command{
			Kind: &pb.Command_NodeDown{
				NodeDown: &pb.NodeDown{
					Node: id, Epoch: a.Epoch, Fencer: id, Reason: "it had lost its lease, and stopped everything", SaidStopped: true,
					Unsettled: p.luns.unsettled(p.State(), id, a.Epoch),
				},
			},
		})
	case SwitchOff:
		if p.fails["agent"] {
			p.do(&pb.Command{
				Kind: &pb.Command_PowerFailed{
					PowerFailed: &pb.PowerFailed{Node: a.Node, Epoch: a.Epoch, Why: "could not be switched off: fence_ipmilan did not answer in time"},
				},
			})
			return
		}
		p.cut(a.Node)
		p.do(&pb.Command{
			Kind: &pb.Command_FenceProof{
				FenceProof: &pb.FenceProof{Node: a.Node, Epoch: a.Epoch, Proof: &pb.Proof{Kind: pb.ProofKind_PROOF_KIND_POWER_OFF}},
			},
		})
	case SwitchOn:
		delete(p.off, a.Node)
		p.do(&pb.Command{Kind: &pb.Command_PowerRestored{PowerRestored: &pb.PowerRestored{Node: a.Node, Epoch: a.Epoch}}})
	case FenceDisk:
		if p.fails["san"] || p.luns.gone[a.Volume] != nil {
			return
		}
		p.do(&pb.Command{
			Kind: &pb.Command_FenceProof{
				FenceProof: &pb.FenceProof{Node: a.Node, Epoch: a.Epoch, Proof: &pb.Proof{Kind: pb.ProofKind_PROOF_KIND_KEYS_REMOVED, Disk: a.Disk}},
			},
		})
	case MoveMachine:
		p.moveMachine(a)
	}
}

// report simulates a node's status report for one of its groups.
func (p *play) report(id uint64, name string, state pb.GroupState, detail string) *pb.Result {
	g := p.State().Groups[name]
	return p.do(&pb.Command{
		Kind: &pb.Command_GroupReport{
			GroupReport: &pb.GroupReport{Name: name, Status: &pb.GroupStatus{State: state, Node: id, Epoch: g.Epoch, Detail: detail}},
		},
	})
}

func (p *play) startMachine(id uint64, group string) {
	if p.State().Groups[group].Type == TypeRole {
		if p.report(id, group, pb.GroupState_GROUP_STATE_STARTING, "").Code == pb.Code_CODE_OK {
			p.startRole(id, group)
		}
		return
	}
	if p.report(id, group, pb.GroupState_GROUP_STATE_STARTING, "").Code != pb.Code_CODE_OK {
		return
	}
	if p.fails[group+"@"+p.nodeName(id)] {
		p.report(id, group, pb.GroupState_GROUP_STATE_FAILED, "its disk is not there")
		return
	}
	p.running[group] = id
}

func (p *play) answerWatch(id uint64, a AnswerWatch) {
	if p.do(&pb.Command{
		Kind: &pb.Command_GroupAnswer{GroupAnswer: &pb.GroupAnswer{Name: a.Group, Epoch: a.Epoch, Act: a.Act, To: a.To, Why: a.Why}},
	}).Code != pb.Code_CODE_OK {
		return
	}
	if a.Act != pb.WatchAct_WATCH_ACT_MOVE && !p.fails["boots "+a.Group] {
		p.guests[a.Group] = &LocalGuest{} // the guest boots
	}
	if a.Act == pb.WatchAct_WATCH_ACT_RESTART || a.Act == pb.WatchAct_WATCH_ACT_RESTART_HERE {
		if p.dying[a.Group] = p.fails["ending"]; p.dying[a.Group] {
			return
		}
		delete(p.running, a.Group)
		p.report(id, a.Group, pb.GroupState_GROUP_STATE_FAILED, a.Why)
	}
}

func (p *play) moveMachine(a MoveMachine) {
	if p.fails[a.Group+"@"+p.nodeName(a.To)] {
		p.do(&pb.Command{
			Kind: &pb.Command_MigrationEnd{MigrationEnd: &pb.MigrationEnd{Group: a.Group, Id: a.Migration, Reason: "it cannot load there"}},
		})
		return
	}
	if p.do(&pb.Command{
		Kind: &pb.Command_MigrationSwitch{MigrationSwitch: &pb.MigrationSwitch{Group: a.Group, Id: a.Migration, Epoch: a.Epoch}},
	}).Code == pb.Code_CODE_OK {
		p.running[a.Group] = a.To
		if g := p.guests[a.Group]; g != nil { // the next owner restarts the health checks
			g.Silent = min(g.Silent, time.Second)
			g.ServiceDown = min(g.ServiceDown, time.Second)
			g.DiskSilent = 0
		}
	}
}

// obeyed fails the test if an invariant is violated.
func (p *play) obeyed() {
	s := p.State()
	for name, at := range p.running {
		g := s.Groups[name]
		if why := notPossible(g, at).String(); why != "" {
			p.t.Fatalf("%s runs on %s, which is not a possible owner: %s", name, p.nodeName(at), why)
		}
		for _, r := range relationsOf(s, name) {
			for _, other := range r.others {
				if r.rule.Hard && !together(r.rule) && p.running[other.Name] == at {
					p.t.Fatalf("%s and %s both run on %s, which violates the hard rule %s", name, other.Name, p.nodeName(at), r.rule.Name)
				}
			}
		}
	}
}

// events prints the new events.
func (p *play) events() {
	for _, e := range p.State().Events {
		if e.Id > p.event && p.set {
			p.event = e.Id
			mark := ""
			if e.Level != Info {
				mark = e.Level + ": "
			}
			p.says("%s%s", mark, e.Text)
		}
	}
}

// show prints the current placement.
func (p *play) show() {
	s := p.State()
	for _, name := range sortedKeys(s.Groups) {
		g := s.Groups[name]
		used := ""
		times, period, _ := FailoverLimit(s, g)
		if len(g.Failovers) > 0 {
			used = fmt.Sprintf(", %d of %d failovers in %v", Failovers(s, g, p.now.UnixMilli()), times, period)
		}
		state := GroupStateOf(g.Status.GetState())
		for _, r := range g.Status.GetResources() {
			if n := len(r.FailedMs); n > 0 {
				used += fmt.Sprintf(", %s %s, %d of %d restarts in %v", r.Name, r.State, min(n, resourceNamed(g, r.Name).Restarts),
					resourceNamed(g, r.Name).Restarts, resourceNamed(g, r.Name).Period)
			}
		}
		if g.Status.GetEpoch() != g.Epoch {
			state = "waits"
		}
		if _, off := p.off[g.Owner]; off {
			state = "lost with its node"
		}
		if why := StartHeld(s, g).String(); why != "" && g.Desire == pb.Desire_DESIRE_STARTED && p.running[name] == 0 {
			state += " (" + why + ")"
		}
		fmt.Fprintf(&p.log, "        %s on %s: %s%s\n", name, p.nodeName(g.Owner), state, used)
	}
}

// plan prints the predicted result of losing some nodes.
func (p *play) plan(names []string) {
	var lost []uint64
	for _, n := range names {
		lost = append(lost, p.node(n))
	}
	before, err := p.Snapshot()
	if err != nil {
		p.t.Fatal(err)
	}
	plan, err := PlanLoss(p.State(), lost, p.now)
	if err != nil {
		p.says("refused: %v", err)
		return
	}
	if after, err := p.Snapshot(); err != nil || string(after) != string(before) {
		p.t.Fatalf("Snapshot after PlanLoss differs or fails (error %v), want the database unchanged", err)
	}
	for _, l := range plan {
		to := "nowhere"
		if l.To != 0 {
			to = p.nodeName(l.To)
		}
		off := ""
		if l.Group != "" && !l.Starts {
			off = ", off"
		}
		fmt.Fprintf(&p.log, "        %s%s from %s to %s%s: %s\n", l.Group, l.Volume, p.nodeName(l.From), to, off, l.Why)
	}
}
