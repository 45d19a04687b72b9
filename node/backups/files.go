package backups

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"io"
	"path"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"
	"golang.org/x/sync/errgroup"

	"quorate/cluster/access"
	"quorate/cluster/api/apipb"
	"quorate/internal/catalog"
	"quorate/internal/filename"
	"quorate/internal/message"
	"quorate/internal/message/messagepb"
	"quorate/internal/rpcerr"
	"quorate/node/member/handler"
	"quorate/protection"
	"quorate/protection/guestfs"
	"quorate/resources/vm"
)

const (
	maxListedFiles = 10_000
	longestSearch  = 10 * time.Minute
	// concurrentPoints is how many restore points are searched for a file's versions at once.
	concurrentPoints = 4
)

// withGuestFiles calls use with the disks of the restore point, and explains its error.
func (r reading) withGuestFiles(ctx context.Context, named string, use func(guestfs.Disks) error) error {
	disks, err := r.guestDisks(ctx)
	if err != nil {
		return err
	}
	which := r.reading(r.key)
	which.WithoutExtents = true
	opened, err := r.store.Open(ctx, which)
	if err == nil {
		defer opened.Close()
		var all guestfs.Disks
		for _, d := range disks {
			image := opened.Images[slices.IndexFunc(opened.Images, func(i protection.Image) bool { return i.Disk == d.Path })]
			sector := int64(cmp.Or(d.LogicalSectorSize, vm.SmallSector))
			all = append(all, guestfs.Disk{Name: image.Name, Size: image.Size, SectorSize: sector, Content: image.Content})
		}
		err = use(all)
	}
	if obstacle, is := errors.AsType[*guestfs.ObstacleError](err); is {
		return rpcerr.Refused(catalog.GuestObstacle.Err(obstacle.Path, obstacle.Obstacle, r.Machine))
	} else if errors.Is(err, guestfs.ErrNotFound) {
		return rpcerr.NotFound(catalog.NoSuchGuestFile.Err(r.ID, named))
	} else if err != nil {
		return withRPCCode(r.recordNewDamage(ctx, err))
	}
	return nil
}

func guestFile(e guestfs.Entry) *apipb.GuestFile {
	return &apipb.GuestFile{
		Path: e.Path, IsFolder: e.IsFolder, Size: e.Size, ModifiedMs: millis(e.Modified), System: e.System, Obstacle: e.Obstacle,
	}
}

// BackupFileList implements the service.
func (h *Handlers) BackupFileList(
	ctx context.Context, req *connect.Request[apipb.BackupFileListRequest],
) (*connect.Response[apipb.BackupFileListResponse], error) {
	q := req.Msg
	r, err := h.read(ctx, q.Point, q.Key, nil)
	if err != nil {
		return nil, err
	}
	res := &apipb.BackupFileListResponse{Point: r.info()}
	var entries []guestfs.Entry
	err = r.withGuestFiles(ctx, q.Path, func(disks guestfs.Disks) (err error) {
		if name := strings.TrimSpace(q.Find); name != "" {
			within := time.Duration(min(cmp.Or(q.WithinMs, longestSearch.Milliseconds()), longestSearch.Milliseconds())) * time.Millisecond
			entries, res.HasMore, err = disks.Find(ctx, q.Path, name, maxListedFiles, within)
		} else {
			entries, res.HasMore, err = disks.List(ctx, q.Path, int(q.From), maxListedFiles)
		}
		return err
	})
	for _, e := range entries {
		res.Files = append(res.Files, guestFile(e))
	}
	return connect.NewResponse(res), err
}

// BackupFileGet implements the service.
func (h *Handlers) BackupFileGet(
	ctx context.Context, req *connect.Request[apipb.BackupFileRequest], out *connect.ServerStream[apipb.FilePiece],
) error {
	r, err := h.read(ctx, req.Msg.Point, req.Msg.Key, nil)
	if err != nil {
		return err
	}
	to := handler.Download{Out: out}
	return r.withGuestFiles(ctx, req.Msg.Path, func(disks guestfs.Disks) error {
		e, err := disks.Stat(ctx, req.Msg.Path)
		name := filename.Portable(path.Base(cmp.Or(e.Path, r.Machine)))
		switch {
		case err != nil:
			return err
		case e.Obstacle != "":
			return &guestfs.ObstacleError{Path: e.Path, Obstacle: e.Obstacle}
		case !e.IsFolder:
			return disks.Read(ctx, req.Msg.Path, func(e guestfs.Entry) (io.Writer, error) {
				return to.Begin(&apipb.FilePiece{Name: name, Size: e.Size, ModifiedMs: millis(e.Modified)})
			})
		}
		if _, err := to.Begin(&apipb.FilePiece{Name: name + ".zip", Size: -1}); err != nil {
			return err
		}
		archive := bufio.NewWriterSize(to, 256<<10)
		leftOut, err := disks.Zip(ctx, req.Msg.Path, archive)
		if err != nil {
			return err
		}
		return errors.Join(archive.Flush(), out.Send(&apipb.FilePiece{LeftOut: uint32(leftOut)}))
	})
}

// BackupFileVersions implements the service. It returns what it has found when most of the caller's time is over.
func (h *Handlers) BackupFileVersions(
	ctx context.Context, req *connect.Request[apipb.BackupFileRequest],
) (*connect.Response[apipb.BackupFileVersionsResponse], error) {
	r, err := h.read(ctx, req.Msg.Point, req.Msg.Key, nil)
	if err != nil {
		return nil, err
	}
	points, faults := r.siblings(ctx)
	if end, has := ctx.Deadline(); has {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(end)*4/5)
		defer cancel()
	}
	found, errs := make([]guestfs.Entry, len(points)), make([]error, len(points))
	var work errgroup.Group
	work.SetLimit(concurrentPoints)
	for i, p := range points {
		work.Go(func() error {
			other := r
			other.stored = p
			errs[i] = other.withGuestFiles(ctx, req.Msg.Path, func(disks guestfs.Disks) (err error) {
				if found[i], err = disks.Stat(ctx, req.Msg.Path); errors.Is(err, guestfs.ErrNotFound) {
					return nil
				}
				return err
			})
			return nil
		})
	}
	_ = work.Wait() // errs has the errors
	res := &apipb.BackupFileVersionsResponse{}
	var warnings []message.Text
	for _, fault := range faults {
		warnings = append(warnings, rpcerr.TextOf(fault))
	}
	var newer guestfs.Entry
	for i, p := range points {
		if errs[i] != nil && ctx.Err() != nil {
			warnings = append(warnings, catalog.OlderNotSearched.With(p.ID))
			break
		} else if errs[i] != nil {
			warnings = append(warnings, catalog.PointNotSearched.With(p.ID, rpcerr.TextOf(errs[i])))
		} else if e := found[i]; e.Path != "" && (newer.Path == "" || e.Size != newer.Size || !e.Modified.Equal(newer.Modified)) {
			newer, res.Versions = e, append(res.Versions, &apipb.GuestFileVersion{Point: p.info(), File: guestFile(e)})
		}
	}
	res.Warnings, res.CodedWarnings = messagepb.SplitAll(warnings)
	return connect.NewResponse(res), nil
}

// siblings returns the restore points of the same VM in the same target that the caller may read, the newest first.
func (r reading) siblings(ctx context.Context) ([]stored, []error) {
	targets, _ := targetsNamed(r.m, r.target.Name) // without it there are none
	points, faults := pointsOf(ctx, r.m, targets, r.Machine)
	isAllowed := func(*apipb.BackupPointInfo) bool { return true }
	if caller := access.CallerOf(ctx); caller.IsUser() && !caller.Role.Includes(access.Files) {
		isAllowed, faults = PointsFor(ctx, r.m, caller, access.Files, r.Machine), nil // they may name other VMs
	}
	points = slices.DeleteFunc(points, func(p stored) bool { return p.directory != r.directory || p.isDiscarded() || !isAllowed(p.info()) })
	slices.Reverse(points)
	return points, faults
}
