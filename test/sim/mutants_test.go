//go:build mutants

package sim

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"quorate/internal/mutant"
	"quorate/test/kit/skip"
)

// mutants lists the injected bugs. Each has the rule that it breaks, and the theme, script or lost part, node
// count and first seed that detect it quickly. If the first seed is not 1, the earlier seeds are known to
// miss it. The list includes the seven rules for a witness that is a raft voter.
var mutants = []struct {
	name, theme string
	nodes       int
	seed        uint64
	rule        string
}{
	{"fence skipped", "fences", 0, 1, "nothing changes hands before the old owner's key is removed"},
	{"networks kept without tests", "networks", 2, 1, "a node keeps other networks only when its peers have tested them"},
	{"earlier nodes keep a failed plan", "networks", 2, 1, "a plan that fails on one node is undone on all"},
	{"the leader changes its networks", "networks", 2, 1, "a node that a change cuts off does not take the quorum with it"},
	{"a trial ends with its update", "images", 2, 2, "a node stays drained until it reports the end of its trial"},
	{"an abandoned image stays armed", "images", 2, 1, "a node that gets VMs boots a proved image next"},
	{"an image is kept without the probe guest", "images", 2, 1, "a node keeps an image only after the probe guest has migrated"},
	{"fence without reset", "fences", 0, 1, "a fence is proved by a reset that was answered"},
	{"dropped commands time out", "san", 0, 16, "a command that a reset has ended is not uncertain, and is no reason for another reset"},
	{"old path stays registered", "paths", 0, 2, "a write that was given up on one path never lands after a newer one from another"},
	{"fence ends every UNMAP", "unmap", 0, 1, "space is not given out again while an UNMAP of it may still arrive"},
	{"key taken back", "targets", 0, 1, "a node never registers again a key that another has removed"},
	{"lease from the answer", "mixed", 0, 1, "a lease runs from the leader's last contact with a majority"},
	{"lease without majority", "votes", 3, 13, "a leader without a majority grants no lease"},
	{"lease not waited for", "votes", 0, 1, "the leader waits until the lease is over by its own clock"},
	{"one proof is enough", "mixed", 0, 1, "a dead node can neither write nor answer: two proofs"},
	{"power cut ends every write", "power cut", 3, 1, "a write that the SAN has received can land after its node has lost power"},
	{"lease forgotten", "votes", 0, 1, "a leader remembers until when each lease lasts that it has granted"},
	{"yesterday's leader decides", "votes", 3, 1, "what a leader decided counts in its term alone, and only while a majority follows"},
	{"own silence alone", "silences", 3, 1, "a new leader counts leases from the last time that any of its voters heard a leader"},
	{"silent before the start", "silences", 3, 1, "a voter that has just started does not say that it heard no leader before"},
	{"lost lease kills", "outages", 0, 1, "a VM is killed only if its node was given up, or somebody has asked"},
	{"leader never waits", "outages", 0, 1, "a node that writes heartbeats is not declared dead before the stated wait"},
	{"no wait after an outage", "outages", 0, 1, "after an outage, the nodes may come back one by one"},
	{"hold never ends", "outages", 0, 1, "no VM stays held when the faults have stopped"},
	{"fence without a taker", "no other node may run it", 3, 1, "a node is not fenced if no other can take anything over"},
	{"runs without a lease", "each side loses another volume", 3, 1, "a VM without a lease is held"},
	{"one volume's lease is enough", "each side loses another volume", 3, 1, "a VM needs a lease from every volume of its node"},
	{"revocation ignored", "isolated node is fenced now", 3, 1, "a node that reads its revocation gets no further lease"},
	{"lease from the storage not revoked", "isolated node is fenced now", 3, 1, "a fence revokes the lease from the storage"},
	{"lease from the storage not waited for", "isolated node is fenced now", 3, 1, "a fence waits until a revoked lease has ended"},
	{"forced quorum revokes no lease", "quorum is forced beside it", 3, 1, "no VM continues on an old lease after a forced quorum"},
	{"VM leaves a silent node", "isolation lasts", 3, 1, "a VM changes its owner only after a fence"},
	{"gone before its writes", "noded crashes while writes linger", 3, 1, "a VM leaves its node only when its writes have ended"},
	{"append without flush", "disks", 0, 1, "what was acknowledged is durable"},
	{"header before area", "disks", 0, 1, "a log turns to a new area only when that is durable"},
	{"window skipped", "witness", 2, 4, "a host is fenced only when its block was unchanged for a whole window"},
	{"applied before it is committed", "mixed", 0, 1, "a command is acknowledged when a majority has it"},
	{"gate without lease", "targets", 0, 3, "the gate lets a write through only while the lease lasts"},
	{"one key for all epochs", "fences", 0, 1, "who was fenced comes back with a key of its own for its next epoch"},
	{"owner without a new epoch", "mixed", 0, 1, "a machine changes hands by a new epoch"},
	{"epoch ignored", "slow start", 3, 1, "no start outlives the epoch of its node by which it was authorised"},
	{"hung start goes on", "hung start", 3, 1, "a start that hangs is cancelled before its node has a new epoch"},
	{"address passes at once", "address", 0, 1, "the cluster's address changes hands when the old owner's lease is over"},
	{"removed with its vote", "leaving", 3, 1, "a node is removed when it has no vote"},
	{"earlier witness takes the place", "witnesses", 2, 9, "who has not heard of a later witness leaves its place alone"},
	{"target runs unasked", "moves", 0, 1, "the two ends of a migration never run both"},
	{"unknown is no", "moves", 0, 71, "only the answer to the proposal decides where a migrated machine is"},
	{"generation ignored", "witness", 4, 17, "rule 1: a witness that hears of a newer generation ends"},
	{"failed write acknowledged", "witness", 0, 21, "rule 2: after a failed write the witness is thrown away"},
	{"unconfirmed witness speaks", "witness", 0, 1, "rule 3: the witness answers nothing that its LUN has not confirmed"},
	{"hard state left out", "disks", 0, 1, "rule 4: the latest hard state goes with every batch of entries"},
	{"hard state before entries", "disks", 0, 22, "rule 5: one atomic record for each batch"},
	{"witness without database", "disks", 0, 4, "rule 6: the witness is a whole replica"},
	{"lost lock not noticed", "share", 2, 12, "a host of a witness on a share says nothing that a write through its lock has not confirmed"},
	{"witness without its lock", "share", 2, 1, "a witness on a share is its host's alone: the server's lock keeps the others out"},
	{
		"node of the previous incarnation is believed", "disasters", 3, 1,
		"where quorum was forced, no node of the previous membership votes again",
	},
	{"promise to follow forgotten", "disasters", 3, 1, "who has promised to follow an incarnation never uses its old log again"},
	{"force forgets what is not committed", "disasters", 3, 4, "quorum is forced with all that the node had acknowledged"},
	{"services outlive the lease", "roles", 0, 24, "a service ends with its node's lease, though noded hangs"},
	{"copy outlives a start", "storage", 0, 1, "a storage move uses a copy of the VM's current disks, never a copy that predates its start"},
	{"claim is ignored", "claims", 0, 1, "no VM starts or moves while a restore has claimed it"},
	{"claim outlives its holder", "claims", 0, 1, "a claim ends when the clusterd that held it was restarted"},
	{"VM appears without a commit", "claims", 0, 1, "a VM's directory gets its name only under a claim that can no longer be cancelled"},
	{"restore point is not held", "fills", 0, 1, "the database has the origin of incomplete disks before their claim ends"},
	{"moves with an open capture", "backups", 0, 1, "a migration or a save begins only when nothing of a backup is left in QEMU"},
	{"point named by its attempt", "backups", 0, 1, "a job stores one point at most, however often it is repeated"},
	{"retention by name", "replicas", 0, 1, "a schedule expires only the points of the VM that it has backed up, not those of a namesake"},
	{"standby copy is backed up", "replicas", 0, 1, "the copy that a site failover leaves behind is not backed up"},
	{"site failover ignored", "replicas", 0, 1, "a site gives a VM up when it hears that the peer has taken it over"},
	{"log of another incarnation", "disasters", 7, 22, "a witness never goes on from the log of another incarnation"},
	{"format ahead of a node", "members", 0, 19, "the database moves on to a format only when every node can it"},
	{"state used twice", "saves", 0, 1, "a saved state is used up by a commit before a process runs by it"},
	{"top is used before it is committed", "checkpoints", 0, 1, "a machine writes to a new layer only when the database has it"},
	{"merge is not committed first", "checkpoints", 0, 1, "a machine continues on a merged layer only when the database has that"},
	{"merged before it is copied", "fills", 0, 1, "an overlay is merged only into a disk that is complete"},
	{"source ends under its VM", "fills", 0, 1, "a VM reads the files of its disks before their source is given up"},
	{"policy ignored", "policies", 0, 1, "nothing runs on a node that its policy bars"},
	{"LUN out of reach", "roles", 0, 1, "no group goes to a node that has said that it does not reach its LUN"},
	{"acts while disarmed", "drains", 0, 1, "a disarmed cluster moves and starts nothing unasked"},
	{"starts during a shutdown", "shutdowns", 0, 1, "nothing starts in a cluster that is shut down"},
	{"drained before it is empty", "drains", 0, 1, "a node is stated to be drained when nothing is left there"},
	{"balanced again at once", "balance", 0, 11, "no machine moves twice within an hour for the load of nodes"},
	{"reserve given away", "reserve", 0, 1, "no start takes the room that is kept for the loss of nodes"},
	{"verdict forgets files", "verdict", 0, 23, "in a healthy cluster, each VM has another node with its files"},
	{"lost LUN waited for", "LUN of a volume", 0, 1, "a LUN that no node reaches holds up only who needs it"},
	{"leader removed", "members", 0, 1, "rule 7: the leader is neither removed nor demoted"},
}

// maxSeeds is the number of seeds within which each mutant must be caught.
const maxSeeds = 30

// chosen is the environment variable that selects the mutant of a process.
const chosen = "SIM_MUTANT"

// TestMutantsAreCaught checks that a checker detects each mutant. Each runs in its own process, because raft
// has one random source per process.
func TestMutantsAreCaught(t *testing.T) {
	for _, m := range mutants {
		t.Run(m.name, func(t *testing.T) {
			t.Parallel()
			cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run", "^TestMutant$", "-test.v")
			cmd.Env = append(os.Environ(), chosen+"="+m.name)
			out, err := cmd.CombinedOutput()
			if err != nil {
				t.Errorf("the mutant of the rule %q was not caught: %v\n%s", m.rule, err, out)
				return
			}
			_, said, _ := strings.Cut(string(out), "caught by ")
			said, _, _ = strings.Cut(said, "\n")
			t.Logf("%s: caught by %s", m.rule, said)
		})
	}
}

// TestMutant searches for a violation caused by the mutant that the environment selects.
func TestMutant(t *testing.T) {
	for _, m := range mutants {
		if m.name != os.Getenv(chosen) {
			continue
		}
		mutant.Alive = m.name
		defer func() { mutant.Alive = "" }()
		began := time.Now()
		for n := range uint64(maxSeeds) {
			opt := Options{Seed: m.seed + n, Theme: m.theme, Nodes: m.nodes}
			if slices.Contains(Parts(), m.theme) {
				opt.Theme, opt.Part = "", m.theme
			}
			if script, ok := scripts[m.theme]; ok {
				opt = script(opt.Seed)
			}
			if _, ok := outageScripts[m.theme]; ok {
				opt = staged(m.theme, opt.Seed)
			}
			if r := Run(opt); r.Violation != nil {
				what, _, _ := strings.Cut(fmt.Sprint(r.Violation), "\n")
				t.Logf("caught by %s; seed %d, in %v", what, r.Seed, time.Since(began).Round(100*time.Millisecond))
				return
			}
		}
		t.Fatalf("the mutant was not caught by any of %d seeds", maxSeeds)
	}
	if os.Getenv(chosen) == "" {
		skip.NotApplicable(t, "it is run by TestMutantsAreCaught")
	}
}
