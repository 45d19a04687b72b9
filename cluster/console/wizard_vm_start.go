package console

import (
	"context"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/internal/shell"
)

// Values of the field "on" that are not nodes. No node can have a name with a colon.
const (
	onBest  = ":best"
	onOwner = ":owner"
)

// placeField asks on which node a VM starts. hasOwner is false for a VM that does not exist yet.
func (p page) placeField(hasOwner bool) field {
	options := []option{{Value: onBest, Text: p.T("the best node")}}
	if hasOwner {
		options = append(options, option{Value: onOwner, Text: p.T("its owner, if there is capacity")})
	}
	return choose(field{Name: "on", Label: "Node"}, append(options, names(upNodesExcept(p.Status, ""))...)...)
}

// place reads placeField. The start leaves a VM off that would put its node beyond its limits, so that the user can be asked.
func (in input) place() *apipb.StartPlace {
	switch on := in.get("on"); on {
	case onOwner:
		return &apipb.StartPlace{IfFits: true}
	case onBest, "":
		return &apipb.StartPlace{Best: true, IfFits: true}
	default:
		return &apipb.StartPlace{Node: on, IfFits: true}
	}
}

// placeFlag returns the flag for a place with a space before it, or an empty string.
func placeFlag(place *apipb.StartPlace) string {
	switch {
	case place.Best:
		return " --on best"
	case place.Node != "":
		return " --on " + shell.Quote(place.Node)
	}
	return ""
}

func (p page) placeFact(in input) fact {
	text := optionText(p.placeField(true).Options, in.get("on"))
	if in.place().Best {
		text = p.T("the best node")
	}
	return fact{p.T("Node"), text}
}

// confirmStartPath returns the page that shows where a VM would start, and asks whether it should.
func confirmStartPath(name string, place *apipb.StartPlace) string {
	on := place.Node
	if place.Best {
		on = onBest
	} else if on == "" {
		on = onOwner
	}
	return "/wizard?do=vm-start-anyway&name=" + escape(name) + "&on=" + escape(on)
}

// leftOff is the outcome of a job whose VM was not started for lack of capacity.
func leftOff(name, overcommit string, place *apipb.StartPlace) outcome {
	return outcome{
		Text: say("%s is ready, but was not started for lack of capacity: %s.", name, reported(overcommit)), Made: name,
		Next: []link{{confirmStartPath(name, place), say("Start it anyway").text}},
	}
}

// startOrAsk is the button that starts a VM.
func startOrAsk(ctx context.Context, api service, name, _ string) error {
	place := &apipb.StartPlace{IfFits: true}
	res, err := message(api.VmStart(ctx, connect.NewRequest(&apipb.VmStartRequest{Name: name, Place: place})))
	if res.GetWarning() != "" {
		return confirmationError(confirmStartPath(name, place))
	}
	return err
}

var startVM = vmForm{
	title: "Start on a node", intro: "The node becomes the owner of the VM.", operators: true, prepare: prepareStart,
	fields: func(a viewRequest, _ input, _ *vmDetails) ([]field, error) { return []field{a.placeField(true)}, nil },
}.wizard()

var startVMAnyway = vmForm{
	title: "Start on a node", intro: "The node becomes the owner of the VM.", operators: true, prepare: prepareStart,
	fields: func(_ viewRequest, in input, _ *vmDetails) ([]field, error) { return []field{carried(in, "on")}, nil },
}.wizard()

func prepareStart(a viewRequest, in input, m *vmDetails) (plan, error) {
	place := in.place()
	res, err := readNow(a, service.VmStart, &apipb.VmStartRequest{Name: m.Name, Place: place, Check: true})
	if err != nil {
		return plan{}, err
	}
	place.IfFits = false // the plan has the warning
	p := plan{
		Title: a.T("Start %s on %s?", m.Name, res.Node), Command: command("vm start", shell.Quote(m.Name)) + placeFlag(place),
		run: reporting(service.VmStart, &apipb.VmStartRequest{Name: m.Name, Place: place, Wait: true}, func(res *apipb.VmStartResponse) outcome {
			return outcome{Text: say("%s runs on %s.", m.Name, res.Group.GetOwner())}
		}),
	}
	if res.Warning != "" {
		p.Warning = strings.Join([]string{
			a.T("There is not enough capacity: %s.", reported(res.Warning)), a.T("All VMs on that node may become slow, or be killed."),
		}, " ")
	}
	return p, nil
}

// startNode returns the node on which the button starts a VM: its owner, unless that lacks capacity.
func startNode(s *apipb.StatusResponse, g *apipb.GroupInfo, best string) string {
	n := nodeNamed(s, g.Owner)
	fits := func(given, need, limit uint64) bool { return limit == 0 || given+need <= limit }
	if n.GetState() == "up" && fits(n.MemoryGivenMib, g.MemoryMib, n.MemoryLimitMib) && fits(n.CpusGiven, uint64(g.Cpus), n.CpuLimit) {
		return g.Owner
	}
	return best
}
