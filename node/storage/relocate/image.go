package relocate

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	pb "quorate/cluster/clusterpb"
	"quorate/host/files/beneath"
	"quorate/host/files/treecopy"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/message/messagepb"
	"quorate/internal/rpcerr"
	"quorate/node/member"
	"quorate/resources/media"
	"quorate/resources/vm"
)

// readOnlyFiles returns the ISO images and boot files in a VM's settings. A VM can change to an equal copy of these at any time.
func readOnlyFiles(s vm.Settings) []string {
	return []string{filepath.Clean(s.ISO), filepath.Clean(s.Drivers), filepath.Clean(s.Kernel), filepath.Clean(s.Initrd)}
}

// addImages adds the library, and the files in the root of the volume that VMs use like its images.
func (v *survey) addImages() error {
	library := v.m.Agent.MediaOn(v.from)
	list, err := library.List()
	paths := map[string]bool{}
	for _, one := range list {
		paths[filepath.Join(library.Folder, one.Name)] = true
	}
	for _, p := range v.places {
		for _, path := range readOnlyFiles(p.Settings) {
			if filepath.Dir(path) != v.root() {
				continue
			}
			if info, err := os.Lstat(path); err == nil && info.Mode().IsRegular() {
				paths[path] = true
			}
		}
	}
	for _, path := range slices.Sorted(maps.Keys(paths)) {
		v.add(path, &item{
			kind: kindImage, name: filepath.Base(path), obstacle: v.imageObstacle(path),
			move: func(ctx context.Context, progress func(int64)) error { return v.moveImage(ctx, path, v.pace(progress)) },
		})
	}
	return err
}

func (v *survey) imageObstacle(path string) message.Text {
	for _, p := range v.places {
		if slices.Contains(v.users[path], p.Name) && !slices.Contains(readOnlyFiles(p.Settings), path) {
			return catalog.ImageIsPartOfDisk.With(p.Name)
		}
	}
	return message.Text{}
}

// moveImage copies an image, gives the copy to each VM that has the original, and removes the original.
func (d *Drain) moveImage(ctx context.Context, path string, pace treecopy.Pace) error {
	rel, _ := filepath.Rel(d.root(), path) // it is below
	copied := d.m.Agent.Folder(d.to, rel)
	before, err := os.Lstat(path)
	if err != nil {
		return err
	}
	if filepath.Dir(path) != d.root() {
		if err := d.m.Agent.MediaOn(d.to).Make(); err != nil {
			return err
		}
	}
	if err := d.copyImage(ctx, path, copied, pace); err != nil {
		return err
	}
	for _, p := range d.m.Agent.Inventory().Places {
		if slices.Contains(readOnlyFiles(p.Settings), path) {
			if err := giveCopy(ctx, d.m, p.Folder, &apipb.VmUseCopyRequest{Name: p.Name, Path: path, Copy: copied}); err != nil {
				return catalog.WithCause.Err(catalog.VMName.With(p.Name), textOf(err))
			}
		}
	}
	if err := d.m.Agent.Unused(path); err != nil {
		return err
	}
	if err := d.replaceInTrash(ctx, path, copied); err != nil {
		return err
	}
	if now, err := os.Lstat(path); err != nil || now.Size() != before.Size() || !now.ModTime().Equal(before.ModTime()) {
		return errors.Join(err, catalog.ChangedDuringCopy.Err(path))
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return media.Store{Folder: filepath.Dir(path)}.Remove(filepath.Base(path))
}

func (d *Drain) copyImage(ctx context.Context, path, copied string, pace treecopy.Pace) error {
	if _, err := os.Lstat(copied); err == nil {
		equal, err := treecopy.EqualFiles(ctx, path, copied)
		if err == nil && !equal {
			return catalog.NameTakenOnTarget.Err(copied)
		}
		return errors.Join(err, treecopy.Sync(copied))
	} else if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return vm.Stage(d.m.Agent.Folder(d.to, ""), func(dir string) error {
		src, err := beneath.File(path, os.O_RDONLY, 0)
		if err != nil {
			return err
		}
		defer src.Close()
		dst, err := os.OpenFile(filepath.Join(dir, "image"), os.O_CREATE|os.O_EXCL|os.O_RDWR, 0o600)
		if err != nil {
			return err
		}
		if err := errors.Join(pace.File(ctx, src, dst), dst.Close()); err != nil {
			return err
		}
		return vm.Publish(dst.Name(), copied)
	})
}

// processOwner returns the node on which a VM may have a process, or 0.
func processOwner(m *member.Member, name, folder string) (node uint64) {
	m.DB.View(func(s *pb.State) {
		g := s.Groups[name]
		isOff := g.GetDesire() != pb.Desire_DESIRE_STARTED && g.GetStatus().GetState() == pb.GroupState_GROUP_STATE_OFFLINE
		if g != nil && !isOff && g.Volume == m.VolumeOf(folder) {
			node = g.Owner
		}
	})
	return node
}

// giveCopy calls UseCopy on the node that has the VM's process.
func giveCopy(ctx context.Context, m *member.Member, folder string, r *apipb.VmUseCopyRequest) error {
	owner := processOwner(m, r.Name, folder)
	if owner == 0 || owner == m.ID.NodeID {
		return UseCopy(ctx, m, folder, r)
	}
	client, url, err := m.HTTPTo(owner)
	if err != nil {
		return err
	}
	defer client.CloseIdleConnections()
	_, err = apipbconnect.NewRemovalServiceClient(client, url).VmUseCopy(ctx, connect.NewRequest(r))
	return err
}

// UseCopy makes the VM in folder use the copy of an ISO image or a boot file. It must be off, or run on this node.
func UseCopy(ctx context.Context, m *member.Member, folder string, r *apipb.VmUseCopyRequest) error {
	task := &pb.TaskBegin{Operation: pb.Operation_OPERATION_SETTINGS_CHANGE, Machine: r.Name}
	task.Detail, task.CodedDetail = messagepb.Split(catalog.TaskForCdDrive.With())
	return m.Agent.Claims.Run(ctx, task, func(ctx context.Context) (err error) {
		owner := processOwner(m, r.Name, folder)
		if owner != 0 && owner != m.ID.NodeID {
			return rpcerr.Refused(catalog.VMMovedRunAgain.Err(r.Name))
		}
		if err := m.UntilRevertIsWritten(ctx, r.Name, folder); err != nil {
			return err
		}
		if ctx, err = m.Agent.Claims.Commit(ctx); err != nil {
			return err
		}
		// The process goes first, because a repetition finds the VM by its settings.
		if process, is := m.Agent.Machine(r.Name).(*vm.Machine); is && owner != 0 && !process.Gone() {
			if err := process.UseCopy(ctx, r.Path, r.Copy); err != nil {
				return err
			}
		}
		return vm.ReplacePath(vm.SettingsPath(folder), r.Path, r.Copy)
	})
}
