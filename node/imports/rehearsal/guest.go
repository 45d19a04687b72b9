package rehearsal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"sync/atomic"

	"go.uber.org/zap"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/report"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/node/agent/fill"
	"quorate/node/imports/vmimport"
	"quorate/resources/vm"
)

// guest is one VM of a rehearsal.
type guest struct {
	run     *run
	request *apipb.VmImportRequest
	// admitted lets the next VM ask for memory, and watched frees this VM's place among those that are watched at once.
	admitted, watched func()
	machine           atomic.Pointer[vm.Machine] // nil unless the VM runs
	off               chan struct{}              // closed when the VM has ended

	// run.mu guards these fields.
	report *apipb.RehearsedVm
	cancel context.CancelCauseFunc // nil until it is the VM's turn
}

func newGuest(r *run, request *apipb.VmImportRequest) *guest {
	result := &apipb.RehearsedVm{Name: labelOf(request), State: report.Waiting}
	return &guest{run: r, request: request, report: result, off: make(chan struct{})}
}

func (g *guest) update(change func(*apipb.RehearsedVm)) {
	g.run.mu.Lock()
	defer g.run.mu.Unlock()
	change(g.report)
}

// end switches the VM off, or skips it. The channel is closed when that is done.
func (g *guest) end() <-chan struct{} {
	g.run.mu.Lock()
	defer g.run.mu.Unlock()
	if g.cancel != nil {
		g.cancel(errEnded)
		return g.off
	}
	interrupt(g.report, catalog.RehearsalEnded.With())
	done := make(chan struct{})
	close(done)
	return done
}

// rehearse runs the VM, and records why it has ended. The context is that of the whole rehearsal.
func (g *guest) rehearse(whole context.Context) {
	defer close(g.off)
	defer g.watched()
	defer g.admitted()
	ctx, cancel := context.WithCancelCause(whole)
	defer cancel(nil)
	waits := false
	g.update(func(v *apipb.RehearsedVm) {
		g.cancel = cancel
		waits = v.State == report.Waiting
	})
	if !waits {
		return
	}
	err := g.openAndBoot(ctx)
	g.update(func(v *apipb.RehearsedVm) {
		switch {
		case err == nil || whole.Err() != nil: // the rehearsal has the reason
		case ctx.Err() != nil:
			interrupt(v, catalog.RehearsalEnded.With())
		case errors.Is(err, errSwitchedOff):
			endWith(v, report.Stopped, message.Text{})
		case errors.Is(err, errYielded):
			endWith(v, report.Interrupted, reasonFor(g.request, err))
		default:
			endWith(v, report.Failed, reasonFor(g.request, err))
		}
	})
	g.run.save()
}

// endWith records why a VM has ended early. One that was only being kept retains its result.
func endWith(v *apipb.RehearsedVm, state string, why message.Text) {
	if !report.IsResult(v.State) {
		v.State = state
	}
	setReason(v, why)
}

func (g *guest) openAndBoot(ctx context.Context) error {
	r := g.run
	open := func() (*vmimport.Opened, error) { return vmimport.Open(ctx, r.m, g.request) }
	opened, err := withOpenTimeout(ctx, open, (*vmimport.Opened).Close)
	if err != nil {
		return err
	}
	defer func() { go opened.Close() }() // closing a file of a share that hangs may hang too
	s := g.settingsFor(opened.Settings)
	g.update(func(v *apipb.RehearsedVm) { describeHardware(v, opened) })

	memory, err := r.memory.await(ctx, r.m, s, r.overlay, func() {
		g.update(func(v *apipb.RehearsedVm) { setReason(v, catalog.RehearsalAwaitsMemory.With()) })
	})
	if err != nil {
		return err
	}
	defer memory.release()
	g.update(func(v *apipb.RehearsedVm) { setReason(v, message.Text{}) })
	g.admitted()

	space := workspaceOf(r.m)
	defer func() { g.logCleanup(space.remove(s.Name)) }()
	if err := space.mount(s.Name, memory.overlay); err != nil {
		return err
	}
	return g.boot(ctx, s, opened.Images, memory)
}

// settingsFor changes only what the guest cannot see of an imported VM, and the links of its NICs.
func (g *guest) settingsFor(s vm.Settings) vm.Settings {
	s.Name = fmt.Sprintf("rehearsal-%d-%d", g.run.id, g.report.Number)
	for i := range s.Networks {
		s.Networks[i].Name = "isolated"
		s.Networks[i].Disconnected = s.Networks[i].Disconnected || !g.run.isolated
	}
	return s.AsNew()
}

func describeHardware(v *apipb.RehearsedVm, opened *vmimport.Opened) {
	s := opened.Settings
	v.MemoryMib = s.MemoryMiB
	v.Cpus = int32(s.CPUs)
	v.Firmware = cmp.Or(s.Firmware, vm.BIOS)
	v.SecureBoot = s.SecureBoot
	v.Tpm = s.TPM
	v.Nics = int32(len(s.Networks))
	v.StateDiscarded = opened.Suspended
}

// boot creates the VM on its tmpfs as an import that starts at once would, and runs it.
func (g *guest) boot(ctx context.Context, s vm.Settings, images []vm.Image, memory *reservation) error {
	m, space := g.run.m, workspaceOf(g.run.m)
	root := space.tmpfs(s.Name)
	folder := filepath.Join(root, s.Name)
	s, err := vm.ImportEmpty(ctx, root, s, func(dir string, made vm.Settings) error { return fill.Begin(ctx, m.DB, dir, made, &pb.Fill{}) })
	if err != nil {
		return err
	}
	host, err := m.Agent.Host.ForScratch(ctx, vm.Scratch{RunDir: space.machines(), LogDir: root, Network: &g.run.network})
	if err != nil {
		return err
	}
	sourceDir, err := host.SourceDir(s.Name)
	if err != nil {
		return err
	}
	defer func() { g.logCleanup(os.RemoveAll(sourceDir)) }()
	disks, err := fill.ServeUncopied(ctx, sourceDir, folder, s.Disks, images)
	if err != nil {
		return err
	}
	defer disks.Close()

	runtime.LockOSThread() // see vm.Scratch
	defer runtime.UnlockOSThread()
	// A start is not interrupted, because it would then continue to create files while they are being removed.
	machine, err := host.Start(context.WithoutCancel(ctx), m.Agent.Furnished(ctx, s), folder)
	if err != nil {
		return err
	}
	defer g.switchOff(ctx, machine)
	preferForOOMKiller(machine.PID())
	g.machine.Store(machine)
	w := watcher{guest: g, machine: machine, disks: disks, memory: memory}
	return w.watchAndKeep(ctx)
}

func (g *guest) switchOff(ctx context.Context, machine *vm.Machine) {
	g.machine.Store(nil)
	g.logCleanup(machine.Kill(context.WithoutCancel(ctx)))
	g.update(func(v *apipb.RehearsedVm) { v.Running, v.KeptUntilMs = false, 0 })
}

func (g *guest) logCleanup(err error) {
	if err != nil {
		g.run.m.Log.Warn("cannot clean up after a rehearsed VM", zap.Uint64("rehearsal", g.run.id), zap.Error(err))
	}
}
