package chaos

import (
	"context"
	"math"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"time"

	"quorate/test/chaos/rig"
)

const (
	// interruptShare is the share of commands that get a Ctrl-C.
	interruptShare = 0.1
	// meetShare is the probability that an administrator picks a VM with a slow operation in progress.
	meetShare = 0.6
	// misfitShare is the probability of trying an operation that does not suit the VM's state.
	misfitShare = 0.1
	// commandTimeout is the --timeout of each command.
	commandTimeout = "40s"
)

// rawText matches internal error text that must never be shown to a user.
var rawText = regexp.MustCompile(`panic|nil pointer|goroutine \d+|%!\w\(|<nil>|context (canceled|deadline exceeded)|rpc error|GenericError`)

// admin issues random commands, one after the other.
type admin struct {
	*run
	ctx    context.Context
	name   string
	random *rand.Rand
	// leads is set for the one administrator who arranges for operations to overlap.
	leads bool

	// These are drawn for each operation.
	node string
	vms  vmList
	vm   vmInfo
	op   *operation
}

func (a *admin) work(until time.Time) {
	for time.Now().Before(until) && a.ctx.Err() == nil {
		time.Sleep(a.duration(0, 200*time.Millisecond))
		a.node = pick(a.random, a.rig.Members())
		if a.vms = nil; !a.query(&a.vms, "vm", "list") || len(a.vms) == 0 {
			time.Sleep(time.Second)
		} else if a.leads {
			a.lead()
		} else if a.chooseVM() {
			if a.op = a.drawOperation(); a.op != nil {
				a.op.do(a)
			}
		}
	}
}

// chooseVM prefers the VM that the leading administrator has reserved, and then a VM with a slow operation.
func (a *admin) chooseVM() bool {
	reserved, mayMeet := a.meet()
	free := slices.DeleteFunc(slices.Clone(a.vms), func(vm vmInfo) bool { return (vm.id() == reserved) != mayMeet })
	busy := slices.DeleteFunc(slices.Clone(free), func(vm vmInfo) bool { return !a.isBusy(vm.id()) })
	a.vm = pick(a.random, free)
	if len(busy) > 0 && a.chance(meetShare) {
		a.vm = pick(a.random, busy)
	}
	return a.vm.Name != ""
}

func (a *admin) drawOperation() *operation {
	var lots []*operation
	misfit := a.chance(misfitShare)
	for _, op := range a.operations {
		if misfit || op.states == "" || slices.Contains(strings.Fields(op.states), a.vm.State) {
			lots = append(lots, slices.Repeat([]*operation{op}, op.weight)...)
		}
	}
	return pick(a.random, lots)
}

// issue runs clusterctl for a command, sometimes with a Ctrl-C, and records it.
func (a *admin) issue(c *command, args ...string) rig.Result {
	c.text = strings.Join(args, " ")
	if c.vm == "" {
		c.vm = a.vm.id()
	}
	args = append(args, "--timeout", commandTimeout)
	if a.op.slow {
		defer a.markBusy(a.vm.id())()
	}
	var res rig.Result
	note := ""
	a.history.begin(c)
	if a.chance(interruptShare) {
		delay := time.Duration(float64(50*time.Millisecond) * math.Pow(2, 5*a.random.Float64())).Round(time.Millisecond)
		res, note = a.rig.CtlInterrupted(a.ctx, a.node, delay, args...), " (Ctrl-C after "+delay.String()+")"
	} else {
		res = a.rig.Ctl(a.ctx, a.node, args...)
	}
	a.history.end(c, outcomeOf(res.Status))
	a.count(a.op.name, res.Status)
	a.logf("%s on %s, since %v: %s%s: status %d %s", a.name, a.node, c.begin, c.text, note, res.Status, lastLine(res.Stderr))
	if res.Status == rig.Hung {
		a.violate("command-hangs", "`%s`%s", c.text, note)
	} else if res.Status != rig.NodeLost && rawText.MatchString(res.Stderr) {
		a.violate("raw-error", "`%s`%s: %s", c.text, note, res.Stderr)
	}
	return res
}

// change issues a command that sets one fact of the VM.
func (a *admin) change(key, value string, args ...string) {
	a.issue(&command{effects: []effect{{key, value}}}, args...)
}

// query reports whether it got a response, which may fail during a fault.
func (a *admin) query(into any, args ...string) bool {
	return a.rig.Query(a.ctx, a.node, into, args...) == nil
}

func (a *admin) chance(share float64) bool { return a.random.Float64() < share }

// maybe appends more to args with the given probability.
func (a *admin) maybe(share float64, args []string, more ...string) []string {
	if a.chance(share) {
		return append(args, more...)
	}
	return args
}

func (a *admin) duration(least, most time.Duration) time.Duration {
	return least + time.Duration(a.random.Int64N(int64(most-least)))
}

// pick returns a random element, or the zero value if there is none.
func pick[T any](random *rand.Rand, from []T) (none T) {
	if len(from) == 0 {
		return none
	}
	return from[random.IntN(len(from))]
}

func lastLine(text string) string {
	text = strings.TrimSpace(text)
	return text[strings.LastIndexByte(text, '\n')+1:]
}
