package vms

import (
	"context"
	"errors"
	"os"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message/messagepb"
	"quorate/internal/rpcerr"
	"quorate/node/agent"
	"quorate/node/agent/checkpoint"
	"quorate/node/member"
	"quorate/node/member/handler"
	"quorate/node/provision/provisioner"
	"quorate/resources/vm"
	"quorate/resources/vm/changes"
	"quorate/resources/vm/exporting"
	"quorate/resources/vm/overlay"
)

// exportCheckpoint is the time layout of the name of the checkpoint that a running VM has during its export.
const exportCheckpoint = "temporary for export 20060102-150405.000"

// VmExport implements the service. Its task is that of a clone, which needs the same of its source.
func (h *Handlers) VmExport(
	ctx context.Context, r *connect.Request[apipb.VmExportRequest], out *connect.ServerStream[apipb.FilePiece],
) (err error) {
	m, err := h.member()
	if err != nil {
		return err
	}
	name, from := r.Msg.Name, r.Msg.Checkpoint
	e := exporting.Export{Format: r.Msg.Format, Create: handler.Download{Out: out}.Create}
	volume, settings, err := h.offMachine(ctx, m, name, true)
	if err != nil {
		return err
	}
	e.Settings = settings
	if from != "" {
		if e.Settings, err = checkpointSettings(ctx, m, name, from, settings); err != nil {
			return err
		}
	}
	if err := e.Check(); err != nil {
		return rpcerr.Invalid(err)
	}
	if g, _ := clusteredVM(m, name); from == "" && checkOff(g) != nil {
		from = time.Now().UTC().Format(exportCheckpoint)
		if _, err := createCheckpoint(ctx, m, &apipb.CheckpointCreateRequest{Name: name, Checkpoint: from}); err != nil {
			return err
		}
		defer func() { // Tend repeats it
			_, _ = deleteCheckpoints(context.WithoutCancel(ctx), m, &apipb.CheckpointDeleteRequest{Name: name, Checkpoints: []string{from}})
		}()
	}
	detail := catalog.TaskAsExport.With(e.Format)
	task := &pb.TaskBegin{Operation: pb.Operation_OPERATION_CLONE, Machine: name, Detail: detail.String(), CodedDetail: messagepb.Of(detail)}
	if from != "" {
		task.Operation = pb.Operation_OPERATION_CHECKPOINT_CLONE
	}
	return m.Agent.Claims.Run(ctx, task, func(ctx context.Context) error {
		folder := m.Agent.Folder(volume, name)
		if _, _, err := h.offMachine(ctx, m, name, from != ""); err != nil {
			return err
		}
		if err := errors.Join(vm.CheckComplete(folder), m.ReachesDisks(vm.Place{Settings: settings, Folder: folder})); err != nil {
			return rpcerr.Refused(err)
		}
		e.Open = func(ctx context.Context, d vm.Disk, _ string) ([]*os.File, []string, error) {
			if from == "" {
				return m.Agent.Host.OpenLayers(folder, d)
			}
			return openCheckpoint(ctx, m, name, from, folder, d)
		}
		guarded, end := (&provisioner.Node{Member: m}).GuardSpace(ctx, volume)
		err := e.Run(guarded, m.Agent.Folder(volume, ""))
		if full := end(); full != nil && errors.Is(err, context.Canceled) {
			return full
		} else if err != nil || from == "" {
			return err
		}
		g, err := m.Agent.GroupNow(ctx, name) // a merge changes the layers of a checkpoint only after the checkpoint was deleted
		if err == nil {
			_, err = checkpointNamed(g, from)
		}
		return err
	})
}

// checkpointSettings returns the settings that a revert to a checkpoint would give a VM. The guest in it may boot with no others.
func checkpointSettings(ctx context.Context, m *member.Member, name, from string, now vm.Settings) (vm.Settings, error) {
	g, err := withCheckpoints(ctx, m, name)
	if err != nil {
		return now, err
	}
	of, err := checkpointNamed(g, from)
	if err != nil {
		return now, err
	}
	folder := m.Agent.Folder(g.Volume, g.Folder)
	return agent.Awaited(ctx, func() (vm.Settings, error) {
		text, err := overlay.SettingsOf(folder, of.Id)
		return changes.Reverted(folder, now, text), err
	})
}

func openCheckpoint(ctx context.Context, m *member.Member, name, from, folder string, d vm.Disk) ([]*os.File, []string, error) {
	g, err := withCheckpoints(ctx, m, name)
	if err != nil {
		return nil, nil, err
	}
	of, err := checkpointNamed(g, from)
	if err != nil {
		return nil, nil, err
	}
	return checkpoint.DisksOf(folder, g.Checkpoints).OpenLayers(d.Path, cluster.LayersOf(g.Checkpoints, of.Id))
}
