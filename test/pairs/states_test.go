package pairs

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"quorate/cluster"
	"quorate/test/chaos/rig"
)

// vmState is a state in which a VM stays until a command ends it.
type vmState struct {
	fixture
	// enter is the command that leads there from the fixture.
	enter string
	// shown is the state in `vm list`.
	shown string
	// plain is true if the VM cannot have checkpoints.
	plain bool
	// refuses and waits name the commands that do not take effect. The others do.
	refuses, waits string
}

// The commands that need a VM to be off, or to have a process.
const (
	needOff     = " restore clone rename template delete remove"
	needProcess = " restart reset pause resume migration quick-migration attach"
)

var vmStates = map[string]vmState{
	"running":     {fixture: fixture{running: true}, shown: "online", refuses: needOff},
	"off":         {shown: "offline", refuses: needProcess + " save"},
	"checkpoints": {fixture: fixture{running: true, checkpoints: true}, shown: "online", refuses: needOff + " disk-change"},
	"checkpoints-off": {
		fixture: fixture{checkpoints: true}, shown: "offline", refuses: needProcess + " save restore disk-change",
	},
	"excluded-disk": {fixture: fixture{running: true, excluded: true}, shown: "online", refuses: needOff},
	"paused": {
		fixture: fixture{running: true}, enter: "vm pause VM", shown: "paused",
		refuses: needOff + " restart reset migration quick-migration storage-move attach checkpoint replication failover",
		waits:   "backup merge",
	},
	"saved": {
		fixture: fixture{running: true}, enter: "vm save VM", shown: "saved",
		refuses: needProcess + " save clone storage-move restore rename template remove failover settings-change disk-change",
	},
	"copying": {
		fixture: fixture{point: true}, enter: "backup restore VM --replace --yes --start --no-wait --bandwidth 1KiB", shown: "online",
		plain:   true,
		refuses: needOff + " save migration quick-migration storage-move checkpoint disk-change replication failover", waits: "backup",
	},
	"attached": {fixture: fixture{running: true, point: true}, enter: "backup attach VM", shown: "online", refuses: needOff},
}

// stateCommand is an operation with the state in which it leaves its VM; empty: in the one that it had.
type stateCommand struct {
	operation
	leaves string
	// node is where the command runs, if not on s1.
	node string
}

func stateCommands() map[string]stateCommand {
	all := map[string]stateCommand{
		"quick-migration": {operation: operation{
			args: "quick-migrate VM --to s1", done: func(v *vm, _ string) bool { return v.info(v.name).Owner == "s1" },
		}},
		"attach": {operation: operation{args: "backup attach VM", needs: fixture{point: true}}},
		"remove": {operation: operation{args: "vm remove VM"}, leaves: "gone"},
		"failover": {
			operation: operation{args: "replica failover VM --yes --stay-off", needs: fixture{replica: true}}, leaves: "offline", node: peerNode,
		},
	}
	leaves := map[string]string{
		"start": "online", "restart": "online", "resume": "online", "reset": "online", "stop": "offline", "save": "saved", "pause": "paused",
		"revert": "any", "rename": "gone", "template": "gone", "delete": "gone",
	}
	for op, o := range operations {
		name := cluster.OperationName(op)
		if op != opCleanup && (o.running || o.off) {
			all[name] = stateCommand{operation: o, leaves: leaves[name]}
		}
	}
	return all
}

// TestEveryState runs each command on a VM in each state. The command has its effect, or is refused at once with a reason and
// changes nothing, or says what it waits for. Package cluster tests the drain, the shutdown and the balancing in the same states.
func TestEveryState(t *testing.T) {
	requireLab(t)
	commands := stateCommands()
	for _, stateName := range slices.Sorted(maps.Keys(vmStates)) {
		t.Run(stateName, func(t *testing.T) {
			for _, name := range slices.Sorted(maps.Keys(commands)) {
				if state, c := vmStates[stateName], commands[name]; !state.plain || !c.needs.checkpoints {
					t.Run(name, func(t *testing.T) { t.Parallel(); testInState(t, state, name, c) })
				}
			}
		})
	}
}

// atOnce is how long a refusal may take on a loaded machine. It is shorter than every timeout of a wait.
const atOnce = 20 * time.Second

func testInState(t *testing.T, state vmState, name string, c stateCommand) {
	f := state.fixture
	f.checkpoints, f.point = f.checkpoints || c.needs.checkpoints, f.point || c.needs.point
	f.replica = c.needs.replica
	v := newVM(t, f)
	if state.enter != "" {
		must(t, operation{args: state.enter}.command(v, "a")...)
	}
	await(t, "the VM is "+state.shown, func() bool { return v.info(v.name).State == state.shown })
	node := "s1"
	if c.node != "" {
		node = c.node
		t.Cleanup(v.removeFromPeer)
	}
	refuses, waits := slices.Contains(strings.Fields(state.refuses), name), slices.Contains(strings.Fields(state.waits), name)
	limit := 2 * time.Minute
	if refuses || waits {
		limit = atOnce
	}
	began := time.Now()
	res := cluster1.CtlInterrupted(t.Context(), node, limit, c.command(v, "b")...)
	t.Logf("`%s` has the status %d, and says: %s%s", res.Command, res.Status, res.Stdout, res.Stderr)
	checkAnswer(t, res, v, time.Since(began) >= limit, refuses, waits)
	want := state.shown
	keepsSavedState := state.shown == "saved" && name == "stop" // only `vm discard-state` destroys it
	if res.Status == 0 && c.leaves != "" && !keepsSavedState {
		want = c.leaves
	}
	if got := v.info(v.name).State; got != want && want != "any" && (want != "gone" || got != "") {
		t.Errorf("the VM is %q afterwards, want %s", got, want)
	}
	if c.done != nil && c.done(v, "b") != (res.Status == 0) {
		t.Errorf("the effect is present: %v, want that only after a success", res.Status != 0)
	}
}

func checkAnswer(t *testing.T, res rig.Result, v *vm, interrupted, refuses, waits bool) {
	t.Helper()
	switch {
	case waits:
		hasReason := func(k task) bool {
			return k.State == "waiting" && k.Reason != "" && strings.Contains(res.Stdout, k.Reason)
		}
		if tasks := openTasks(t, v.name); !interrupted || !slices.ContainsFunc(tasks, hasReason) {
			t.Errorf("want the command to wait, and to print the reason of one of the tasks %+v", tasks)
		}
	case interrupted:
		t.Error("the command waits")
	case refuses && (res.Status == 0 || !strings.Contains(res.Stderr, v.name)):
		t.Error("want a refusal that names the VM")
	case !refuses && res.Status != 0:
		t.Error("want a success")
	}
}
