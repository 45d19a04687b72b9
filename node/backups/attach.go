package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"connectrpc.com/connect"
	"golang.org/x/sys/unix"

	"quorate/cluster"
	"quorate/cluster/access"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/rules/notes"
	"quorate/host/qemu/qmp"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/message/messagepb"
	"quorate/internal/rpcerr"
	"quorate/node/agent/fill"
	"quorate/node/claim"
	"quorate/protection"
	"quorate/protection/export"
	"quorate/protection/store"
	"quorate/resources/vm"
)

const (
	// defaultAttach and longestAttach say after which time attached disks are detached.
	defaultAttach = 8 * time.Hour
	longestAttach = 7 * 24 * time.Hour
	// plugTimeout limits the commands to QEMU that attach or detach disks.
	plugTimeout = 30 * time.Second
)

// attachment gives a running VM disks of a restore point for as long as it holds a claim.
type attachment struct {
	reading
	disks []protection.PointDisk
	res   *apipb.BackupAttachResponse
	// sectorSizes has the logical sector size of each disk.
	sectorSizes []int
}

// BackupAttach implements the service. The VM's node serves the disks.
func (h *Handlers) BackupAttach(
	ctx context.Context, req *connect.Request[apipb.BackupAttachRequest],
) (*connect.Response[apipb.BackupAttachResponse], error) {
	if ms := req.Msg.ForMs; ms < 0 || ms > longestAttach.Milliseconds() {
		return nil, rpcerr.Invalid(catalog.AttachTooLong.Err())
	}
	r, err := h.read(ctx, req.Msg.Point, req.Msg.Key, nil)
	if err != nil {
		return nil, err
	}
	name := cmp.Or(req.Msg.Machine, r.Machine)
	owner, err := runningOn(r, name)
	switch {
	case err != nil:
		return nil, err
	case owner == r.m.ID.NodeID:
		res, err := r.attach(ctx, name, req.Msg)
		return connect.NewResponse(res), err
	case access.CallerOf(ctx).Role == access.Node:
		return nil, rpcerr.Refused(catalog.VMJustMoved.Err(name))
	}
	node, done, err := r.m.ClusterOf(owner)
	if err != nil {
		return nil, err
	}
	defer done()
	return node.BackupAttach(ctx, connect.NewRequest(req.Msg))
}

func runningOn(r reading, name string) (owner uint64, err error) {
	r.m.DB.View(func(s *pb.State) {
		g := s.Groups[name]
		isPaused := g.GetStatus().GetState() == pb.GroupState_GROUP_STATE_PAUSED
		switch {
		case g.GetType() != cluster.TypeVM:
			err = rpcerr.NotFound(catalog.AttachTargetMissing.Err(name))
		case isPaused && g.Status.Detail == cluster.PausedOnRequest:
			err = rpcerr.Refused(catalog.ResumeItFirst.Err(name))
		case isPaused:
			fault := catalog.ColonReason.With(g.Status.CodedDetail.Text(g.Status.Detail))
			err = rpcerr.Refused(catalog.PausedByFault.Err(name, catalog.ParticipleAttached.With(), fault))
		case g.Desire != pb.Desire_DESIRE_STARTED || g.Status.GetState() != pb.GroupState_GROUP_STATE_ONLINE:
			err = rpcerr.Refused(catalog.AttachTargetOff.Err(name))
		}
		owner = g.GetOwner()
	})
	return owner, err
}

// attach returns when the guest has the disks. The attachment then continues without the caller.
func (r reading) attach(ctx context.Context, name string, req *apipb.BackupAttachRequest) (*apipb.BackupAttachResponse, error) {
	disks, err := r.guestDisks(ctx, req.Disks...)
	if err != nil {
		return nil, err
	}
	a := attachment{reading: r, res: &apipb.BackupAttachResponse{Point: r.info(), Machine: name}}
	a.res.Bus = strings.ToLower(strings.TrimSpace(req.Bus))
	for _, d := range disks {
		stored, _ := r.Disk(d.Path)
		a.disks, a.res.Disks = append(a.disks, stored), append(a.res.Disks, d.Path)
		a.sectorSizes = append(a.sectorSizes, d.LogicalSectorSize)
	}
	limit := cmp.Or(time.Duration(req.ForMs)*time.Millisecond, defaultAttach)
	a.res.UntilMs = time.Now().Add(limit).UnixMilli()

	lasting, cancel := context.WithCancel(context.WithoutCancel(ctx))
	unhook := context.AfterFunc(r.m.Ctx, cancel)
	attached, ended := make(chan struct{}), make(chan error, 1)
	go func() {
		defer cancel()
		defer unhook()
		detail := catalog.TaskFromPoint.With(r.Machine, r.ID)
		task := &pb.TaskBegin{Operation: pb.Operation_OPERATION_ATTACH, Machine: name, Detail: detail.String(), CodedDetail: messagepb.Of(detail)}
		ended <- r.m.Agent.Claims.Run(lasting, task, func(ctx context.Context) error { return a.run(ctx, limit, attached) })
	}()
	select {
	case <-attached:
		return a.res, nil
	case err := <-ended:
		return a.res, err
	case <-ctx.Done():
		cancel()
		return nil, ctx.Err()
	}
}

func (a attachment) run(ctx context.Context, limit time.Duration, attached chan<- struct{}) (err error) {
	name, id := a.res.Machine, claim.ID(ctx)
	mc, err := a.m.RunningMachine(ctx, name)
	if err != nil {
		return err
	} else if mc == nil {
		return rpcerr.Refused(catalog.VMStoppedOrMoved.Err(name))
	}
	if a.res.Bus, err = mc.Settings().AttachBus(a.res.Bus); err != nil {
		return rpcerr.Refused(catalog.CannotGetDisks.Err(name, err))
	}
	serving, hangUp := context.WithCancel(ctx)
	defer hangUp()
	disks, release, err := a.serve(serving, mc.Folder())
	if err != nil {
		return err
	}
	plugging, cancel := context.WithTimeout(ctx, plugTimeout)
	defer cancel()
	reset, done, err := mc.Attach(plugging, id, a.res.Bus, disks)
	release()
	defer done()
	why := catalog.NotAllAttached.With()
	a.res.Task = id
	if err == nil {
		record(ctx, a.m, notes.Command(name, catalog.BackupAttached.With(name, message.ListOf(a.res.Disks, ", "), a.ID, a.Machine)))
		close(attached)
		why = a.await(ctx, limit, reset)
	}
	hangUp() // first, because QEMU waits for the requests of a device that it removes
	if detachErr := a.m.Agent.Detach(context.WithoutCancel(ctx), name, id); err != nil || detachErr != nil {
		return errors.Join(err, detachErr)
	}
	record(ctx, a.m, notes.Command(name, catalog.BackupDetached.With(name, a.ID, why)))
	return ctx.Err() // so that a cancelled task does not count as one that had finished before
}

// await returns why the disks must be detached.
func (a attachment) await(ctx context.Context, limit time.Duration, reset <-chan qmp.Event) (why message.Text) {
	for over := time.After(limit); ; {
		changed := a.m.DB.Next()
		a.m.DB.View(func(s *pb.State) { why = cluster.InterruptsAttachment(s, a.res.Machine) })
		if !why.IsZero() {
			return catalog.NeededBy.With(why)
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return catalog.TheirTaskCancelled.With()
		case <-over:
			return catalog.TheirTimeOver.With()
		case <-reset: // the guest could take a copy for its own file system, which has the same IDs
			return catalog.RestartedOrStopped.With()
		}
	}
}

// serve serves the disks until ctx is done. release closes this process's copies of the files that QEMU gets.
func (a attachment) serve(ctx context.Context, folder string) (disks []vm.AttachedDisk, release func(), err error) {
	images, closePoint, err := fill.Disks(ctx, a.disks, func(ctx context.Context) (*store.Opened, error) {
		return a.store.Open(ctx, a.reading.reading(a.key))
	})
	context.AfterFunc(ctx, closePoint)
	var files []*os.File
	release = func() {
		for _, f := range files {
			_ = f.Close() // nothing that was written to it is needed after a crash
		}
	}
	for i, image := range images {
		d := vm.AttachedDisk{Export: image.Name, LogicalSectorSize: a.sectorSizes[i]}
		if err == nil {
			d.Overlay, err = namelessOverlay(folder, image.Size)
		}
		if err == nil {
			d.Server, err = serveOnPair(ctx, image)
		}
		disks, files = append(disks, d), append(files, d.Overlay, d.Server)
	}
	if err != nil {
		release()
	}
	return disks, release, withRPCCode(err)
}

// namelessOverlay returns an empty image on the VM's volume, whose space is freed when it is closed, also by a crash.
func namelessOverlay(folder string, size int64) (*os.File, error) {
	path := filepath.Join(folder, fmt.Sprint(".making-overlay-", time.Now().UnixNano()))
	if err := store.Overlay(path, "", size); err != nil {
		return nil, catalog.AttachNeedsSpace.Err(err)
	}
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	return f, errors.Join(err, os.Remove(path))
}

// serveOnPair returns a socket whose other end serves an image by NBD until ctx is done.
func serveOnPair(ctx context.Context, image protection.Image) (*os.File, error) {
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	ours, theirs := os.NewFile(uintptr(pair[0]), "nbd"), os.NewFile(uintptr(pair[1]), "nbd")
	defer ours.Close()
	conn, err := net.FileConn(ours)
	if err != nil {
		return nil, errors.Join(err, theirs.Close())
	}
	go export.ServeClient(ctx, conn, []protection.Image{image})
	return theirs, nil
}
