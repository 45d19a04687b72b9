package cluster

import (
	"slices"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
)

// A control is a restart, reset, pause or resume of a VM's process. It is committed first, the owner executes it, and it
// ends with that process at the latest: a paused VM boots after a failover.

// PausedOnRequest is the detail in the status of a VM that `vm pause` has paused. Decisions compare it.
const PausedOnRequest = "on request"

// restartAfterCut is the detail of a restart's task if the guest did not shut down in time.
const restartAfterCut = "by cutting its power"

// ControlMachine resets, pauses or resumes a VM, and commits that.
type ControlMachine struct {
	Group     string
	ID        uint64
	Operation pb.Operation
}

// Lane implements Action.
func (a ControlMachine) Lane() string { return machineKey(a.Group) }

// End returns the command that ends the control, with the fault if it has failed.
func (a ControlMachine) End(fault string) *pb.Command {
	end := &pb.GroupControlEnd{Name: a.Group, Id: a.ID, Operation: a.Operation, Fault: fault}
	return &pb.Command{Kind: &pb.Command_GroupControlEnd{GroupControlEnd: end}}
}

// Wanted reports whether the control is still the VM's current one.
func (a ControlMachine) Wanted(s *pb.State) bool {
	ctl := s.Groups[a.Group].GetControl()
	return ctl.GetId() == a.ID && ctl.GetOperation() == a.Operation
}

// Restarting reports whether a VM is being shut down for a restart.
func Restarting(g *pb.Group) bool { return g.GetControl().GetOperation() == opRestart }

// PowerWasCut reports whether a restart had to cut the VM's power.
func PowerWasCut(restart *pb.Task) bool { return restart.GetDetail() == restartAfterCut }

// ControlTask returns the task of a control, in progress or ended, or nil.
func ControlTask(s *pb.State, name string, op pb.Operation, id uint64) *pb.Task {
	all := slices.Concat(s.Tasks[name].GetList(), s.EndedTasks)
	if i := slices.IndexFunc(all, func(t *pb.Task) bool { return t.Operation == op && t.Ref == id }); i >= 0 {
		return all[i]
	}
	return nil
}

func pausedOnRequest(g *pb.Group) bool {
	st := g.Status
	return g.Desire == pb.Desire_DESIRE_STARTED && st.GetEpoch() == g.Epoch && st.GetState() == pb.GroupState_GROUP_STATE_PAUSED &&
		st.Detail == PausedOnRequest
}

// controlState completes the sentence "it is ...".
func controlState(ctl *pb.Control) message.Text {
	if ctl.Paused {
		return catalog.ParticiplePaused.With()
	}
	return catalog.BeingDone.With(operations[ctl.Operation].participle)
}

func (d *Database) applyControl(c *pb.Command) *pb.Result {
	switch k := c.Kind.(type) {
	case *pb.Command_GroupControl:
		return d.groupControl(c, k.GroupControl)
	case *pb.Command_GroupControlEnd:
		return d.groupControlEnd(c, k.GroupControlEnd)
	}
	return nil
}

func (d *Database) groupControl(c *pb.Command, k *pb.GroupControl) *pb.Result {
	g, op := d.s.Groups[k.Name], k.Operation
	switch {
	case g == nil:
		return notFound(catalog.NoSuchGroup.With(k.Name))
	case !operations[op].control:
		return refuse(pb.Code_CODE_INVALID, catalog.ControlMissing.With(k.Name))
	}
	participle := operations[op].participle
	switch busy := d.admit(c, g.Name, op); {
	case g.Type != TypeVM:
		return refuse(pb.Code_CODE_REFUSED, catalog.ControlNeedsVM.With(g.Name, participle))
	case busy != nil:
		return busy
	case !d.up(g.Owner):
		return refuse(pb.Code_CODE_REFUSED, catalog.OwnerOfVMDown.With(d.nodeName(g.Owner), g.Name))
	case pausedOnRequest(g) && op == opRestart, pausedOnRequest(g) && op == opReset:
		return refuse(pb.Code_CODE_REFUSED, catalog.ResumeItFirst.With(g.Name))
	case g.Status.GetState() == pb.GroupState_GROUP_STATE_PAUSED && !pausedOnRequest(g):
		return refuse(pb.Code_CODE_REFUSED,
			catalog.PausedByFault.With(g.Name, participle, withReason(g.Status.CodedDetail.Text(g.Status.Detail))))
	case !isOnline(g) && !pausedOnRequest(g):
		return refuse(pb.Code_CODE_REFUSED, catalog.ControlNeedsRunningVM.With(g.Name, GroupStateOf(g.Status.GetState()), participle))
	}
	d.failTask(g, opPause, catalog.AskedToResume.With())
	d.s.NextControl++
	g.Control = &pb.Control{Id: d.s.NextControl, Operation: op}
	if op == opRestart {
		g.HardStop, g.StopTimeoutMs = false, 0
		d.allowStart(g)
	}
	d.event(c, g.Name, catalog.GroupWantedControl.With(g.Name, participle))
	return &pb.Result{Number: g.Control.Id}
}

func (d *Database) groupControlEnd(c *pb.Command, k *pb.GroupControlEnd) *pb.Result {
	g := d.s.Groups[k.Name]
	if k.Id == 0 || !(ControlMachine{Group: k.Name, ID: k.Id, Operation: k.Operation}).Wanted(d.s) {
		return refuse(pb.Code_CODE_STALE, catalog.ControlHasEnded.With(operations[k.Operation].noun, k.Name))
	}
	setState := func(state pb.GroupState, detail message.Text) {
		if g.Status.State != state || g.Status.Detail != detail.String() {
			g.Status.State = state
			g.Status.Detail, g.Status.CodedDetail = detail.String(), d.coded(detail)
			g.Status.AtMs = c.AtMs
			d.event(c, g.Name, catalog.GroupStateControl.With(g.Name, GroupStateOf(state), d.nodeName(g.Owner), withReason(detail)))
		}
	}
	switch {
	case k.Fault != "":
		d.cancelControl(g, message.Plain(k.Fault))
	case k.Operation == opPause:
		g.Control.Paused = true
		setState(pb.GroupState_GROUP_STATE_PAUSED, catalog.OnRequest.With())
	case k.Operation == opResume:
		g.Control = nil
		setState(pb.GroupState_GROUP_STATE_ONLINE, message.Text{})
	default:
		g.Control, g.Health = nil, nil // a guest that boots has not failed its health checks
	}
	return ok()
}

// cancelControl ends a control without its effect. QEMU may have executed a pause already, so a resume follows it.
func (d *Database) cancelControl(g *pb.Group, why message.Text) {
	ctl := g.Control
	d.failTask(g, ctl.Operation, why)
	switch {
	case ctl.Operation == opResume && !ctl.Silent && pausedOnRequest(g):
		g.Control = &pb.Control{Id: ctl.Id, Operation: opPause, Paused: true}
	case ctl.Operation == opResume, ctl.Operation == opPause:
		g.Control = &pb.Control{Id: ctl.Id, Operation: opResume, Silent: true}
	default:
		g.Control = nil
	}
}

// endPause resumes a VM that is paused, or is being paused.
func (d *Database) endPause(g *pb.Group, why message.Text) {
	if g.Control.GetOperation() == opPause {
		d.cancelControl(g, why)
	}
}

// followControls is called after each command with the groups that it may have changed.
func (d *Database) followControls(changed []string, all bool) {
	for _, name := range changed {
		d.followControl(d.s.Groups[name])
	}
	if all {
		for _, g := range d.s.Groups {
			d.followControl(g)
		}
	}
}

// followControl ends a control whose process has ended or is about to. A paused VM is resumed before a shutdown, which its
// guest must execute, and before a save, which recognizes an interrupted attempt by a paused process.
func (d *Database) followControl(g *pb.Group) {
	ctl := g.GetControl()
	if ctl == nil {
		return
	}
	stops := g.Desire != pb.Desire_DESIRE_STARTED
	switch ended := g.Status.GetEpoch() != g.Epoch || !hasProcess(g.Status.GetState()); {
	case ended && !stops && ctl.Operation == opRestart:
		if t := ControlTask(d.s, g.Name, opRestart, ctl.Id); t != nil && g.Status.GetEnding() == pb.Ending_ENDING_LATE {
			t.Detail, t.CodedDetail = d.split(catalog.ByCuttingPower.With())
		}
		g.Control = nil
	case ended:
		d.failTask(g, ctl.Operation, catalog.VMProcessHasEnded.With())
		g.Control = nil
	case stops && g.HardStop:
		d.failTask(g, ctl.Operation, catalog.VMWasStopped.With())
		g.Control = nil
	case stops && ctl.Operation == opResume:
		d.failTask(g, opResume, catalog.VMWasStopped.With())
		ctl.Silent = true
	case stops:
		d.cancelControl(g, catalog.VMWasStopped.With())
	case g.Saving != nil:
		d.endPause(g, catalog.VMWasSaved.With())
	}
}

// controlActions returns the actions for a VM with a process and a control. handled is false if the control needs none.
func controlActions(s *pb.State, l Local, g *pb.Group, m LocalMachine) (out []Action, handled bool) {
	ctl := g.Control
	if ctl == nil {
		return nil, false
	}
	act := ControlMachine{Group: g.Name, ID: ctl.Id, Operation: ctl.Operation}
	_, claimed := blockingClaim(s, g.Name, ctl.Operation)
	switch {
	case m.Hung && ctl.Silent && g.Desire != pb.Desire_DESIRE_STARTED:
		return nil, false // the stop kills the process
	case ctl.Paused && (m.Hung || !m.Running):
		return report(l, g, pb.GroupState_GROUP_STATE_PAUSED, catalog.OnRequest.With()), true
	case claimed:
		return nil, true
	case ctl.Operation == opRestart:
		return append(report(l, g, pb.GroupState_GROUP_STATE_STOPPING, message.Text{}), StopMachine{Group: g.Name}), true
	case m.Hung && ctl.Silent:
		return report(l, g, pb.GroupState_GROUP_STATE_PAUSED, catalog.QEMUDoesNotAnswer.With()), true
	case m.Hung:
		return []Action{Report{What: "control/" + g.Name, Command: act.End("QEMU does not answer")}}, true
	case CaptureOpen(g), !l.Lease: // a backup pauses and resumes the VM too
		return nil, true
	}
	return []Action{act}, true
}
