package console

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/internal/quantity"
	"quorate/internal/shell"
	"quorate/resources/vm"
)

// checkNewVMName refuses a name that is invalid, or that a highly available VM or a service has.
func checkNewVMName(s *apipb.StatusResponse, name string) error {
	if g := groupNamed(s, name); g != nil {
		return fault("there is a VM or group %s already: choose another name", g.Name)
	}
	return vm.CheckName(name)
}

// reportCopy reports the progress of the disks of a new VM until stop is called.
func reportCopy(ctx context.Context, api service, name string, tell func(phrase)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		for tick := time.Tick(liveInterval); ; {
			select {
			case <-ctx.Done():
				return
			case <-tick:
			}
			res, _ := message(api.VmCreateProgress(ctx, connect.NewRequest(&apipb.VmCreateProgressRequest{Name: name})))
			if res.GetTotal() > 0 { // after an error the previous figures stay
				tell(say("%s of %s are copied.", quantity.Text(res.Copied), quantity.Text(res.Total)))
			}
		}
	}()
	return func() { cancel(); <-stopped }
}

var cloneVM = vmForm{
	title: "Clone", intro: "The clone gets copies of the disks, a new UUID and new MAC addresses.", leavesPage: true,
	fields: func(a viewRequest, in input, m *vmDetails) ([]field, error) {
		var sources []option
		if m.isStopped() {
			sources = orDefault(a.T("the current state"))
		}
		if m.Group != nil {
			list, _ := listCheckpoints(a.ctx, a.api, m.Name) // on error, only the current state is offered
			sources = append(sources, readyCheckpoints(list)...)
		}
		if len(sources) == 0 {
			return nil, fault("%s is not off: shut it down, or make a checkpoint and clone that", m.Name)
		}
		return slices.Concat([]field{
			{Name: "new-name", Label: "Name of the new VM", Kind: "text", Must: true},
			choose(field{Name: "from-checkpoint", Label: "Copy from"}, sources...),
			choose(field{Name: "volume", Label: "Volume"}, orDefault(a.T("that of the VM"), volumesOf(a)...)...),
		}, a.protectFields(false), cloudInitFields(in)), nil
	},
	prepare: func(a viewRequest, in input, m *vmDetails) (plan, error) {
		r := &apipb.VmCloneRequest{Name: m.Name, NewName: in.get("new-name"), Volume: in.get("volume"), Checkpoint: in.get("from-checkpoint")}
		seed, seedFlags, err := cloudInitOf(in, len(m.Cards))
		r.CloudInit = seed
		p := plan{
			Title: a.T("Clone %s as %s?", m.Name, r.NewName), Facts: []fact{{a.T("Copy from"), r.Checkpoint}, {a.T("Volume"), r.Volume}},
			Command: command(slices.Concat([]string{"vm clone", shell.Quote(m.Name), shell.Quote(r.NewName)},
				flagged("--volume", r.Volume, "--from-checkpoint", r.Checkpoint), seedFlags)...),
		}
		err = cmp.Or(checkNewVMName(a.Status, r.NewName), err,
			p.creates(a, in, r.NewName, r.Volume, func(ctx context.Context, api service) (string, error) {
				res, err := message(api.VmClone(ctx, connect.NewRequest(r)))
				return res.GetVolume(), err
			}))
		return p, err
	},
}.wizard()

var renameVM = vmForm{
	title: "Rename", intro: "The VM must be off. Its directory is renamed too.", atOnce: true, leavesPage: true,
	fields: func(_ viewRequest, _ input, m *vmDetails) ([]field, error) {
		return []field{{Name: "new-name", Label: "New name", Kind: "text", Value: m.Name, Must: true}}, nil
	},
	prepare: func(_ viewRequest, in input, m *vmDetails) (plan, error) {
		r := &apipb.VmRenameRequest{Name: m.Name, NewName: in.get("new-name")}
		return plan{
			Command: command("vm set", shell.Quote(m.Name), "--name", shell.Quote(r.NewName)),
			run:     calling(service.VmRename, r, say("%s is now named %s.", m.Name, r.NewName)),
		}, nil
	},
}.wizard()

var convertVMTemplate = vmForm{
	title: "Template", intro: "A template is only cloned. It is not highly available, and it cannot be started.",
	fields: func(_ viewRequest, in input, m *vmDetails) ([]field, error) {
		return []field{{Name: "was", Kind: "hidden", Value: cmp.Or(in.get("was"), strconv.FormatBool(m.Template))}}, nil
	},
	prepare: func(a viewRequest, in input, m *vmDetails) (plan, error) {
		if was := in.get("was"); was != "" && was != strconv.FormatBool(m.Template) { // a repeated request must not undo the first
			return plan{}, fault("%s has changed since the button was shown, so nothing more was done.", m.Name)
		}
		r, line := &apipb.VmTemplateRequest{Name: m.Name, Undo: m.Template}, command("vm template", shell.Quote(m.Name))
		if m.Template {
			return plan{
				Title: a.T("Convert %s to a VM?", m.Name), Command: line + " --undo",
				run: calling(service.VmTemplate, r, say("%s is a VM again. Make it highly available to start it.", m.Name)),
			}, nil
		}
		return plan{
			Title: a.T("Convert %s to a template?", m.Name), Command: line, run: calling(service.VmTemplate, r, say("%s is a template.", m.Name)),
		}, nil
	},
}.wizard()

var removeVM = vmForm{
	title: "Remove from the cluster", leavesPage: true,
	intro: "The VM must be off. Its files stay on the volume, and you can make it highly available again.",
	prepare: func(a viewRequest, _ input, m *vmDetails) (plan, error) {
		r := &apipb.VmRemoveRequest{Name: m.Name, DiscardState: m.Group.GetSavedMs() != 0}
		p := plan{
			Facts: []fact{{a.T("Directory"), m.Folder}}, Command: command("vm remove", shell.Quote(m.Name)),
			run: calling(service.VmRemove, r, say("%s is not highly available.", m.Name)),
		}
		if r.DiscardState {
			p.Command += " --discard-state"
			p.Warning = a.T("%s boots at its next start, as after a power failure. Data that is only in its saved memory is lost.", m.Name)
		}
		return p, nil
	},
}.wizard()

var sendVMKeys = vmForm{
	title: "Send keys", intro: "For combinations that your own computer intercepts.", operators: true, atOnce: true,
	fields: func(viewRequest, input, *vmDetails) ([]field, error) {
		return []field{{
			Name: "keys", Label: "Key combinations", Hint: "Separate them with spaces.", Kind: "text", Must: true, Value: "ctrl-alt-delete",
			Options: names([]string{"ctrl-alt-delete", "ctrl-alt-f1", "ctrl-alt-f2", "alt-tab", "ctrl-esc"}),
		}}, nil
	},
	prepare: func(_ viewRequest, in input, m *vmDetails) (plan, error) {
		r := &apipb.VmSendKeysRequest{Name: m.Name, Keys: strings.Fields(in.get("keys"))}
		return plan{
			Command: command("vm send-keys", shell.Quote(m.Name), quotedWords(r.Keys)),
			run:     calling(service.VmSendKeys, r, say("The keys were sent to %s.", m.Name)),
		}, nil
	},
}.wizard()

// quotedWords joins words for a command line.
func quotedWords(words []string) string {
	quoted := make([]string, len(words))
	for i, word := range words {
		quoted[i] = shell.Quote(word)
	}
	return strings.Join(quoted, " ")
}
