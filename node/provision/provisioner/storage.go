package provisioner

import (
	"context"
	"errors"
	"io"
	"maps"
	"os"
	"slices"
	"time"

	"go.uber.org/zap"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/agent"
	"quorate/node/agent/fill"
	"quorate/node/member"
	"quorate/node/provision"
	"quorate/protection/store"
	"quorate/resources"
	"quorate/resources/vm"
	"quorate/resources/vm/hostfile"
)

// originTimeout is how long the origin of incomplete disks may take to respond. A VM is accepted without the response, and its
// copy waits.
const originTimeout = 10 * time.Second

// Entries implements provision.Node.
func (n *Node) Entries(ctx context.Context, name, volume string) []provision.Entry {
	var others []string
	n.Agent.ViewAfterHandovers(func(s *pb.State) {
		for _, other := range slices.Sorted(maps.Keys(s.Volumes)) {
			if state := s.Volumes[other].Status[n.ID.NodeID].GetState(); other != volume && (state == "direct" || state == "redirected") {
				others = append(others, other)
			}
		}
	})
	answers := make(chan []provision.Entry, len(others))
	for _, other := range others {
		go func() { answers <- n.entriesOn(other, name) }()
	}
	all := n.entriesOn(volume, name)
	ctx, cancel := context.WithTimeout(ctx, agent.SettingsRead)
	defer cancel()
	for range others {
		select {
		case found := <-answers:
			all = append(all, found...)
		case <-ctx.Done(): // a volume that hangs must not keep VMs from the others
			return all
		}
	}
	return all
}

func (n *Node) entriesOn(volume, name string) (found []provision.Entry) {
	all, _ := os.ReadDir(n.Agent.Folder(volume, "")) // the creation of the directory reports a fault of its own volume
	for _, e := range all {
		if resources.SameLabel(e.Name(), name) {
			_, err := os.Lstat(vm.SettingsPath(n.Agent.Folder(volume, e.Name())))
			found = append(found, provision.Entry{Volume: volume, Name: e.Name(), IsVM: err == nil})
		}
	}
	return found
}

// Displace implements provision.Node.
func (n *Node) Displace(old provision.Target) (cleanUp func(context.Context) error, err error) {
	refusal := func(user, path string) error { return catalog.UsedPathWouldBeReplaced.Err(user, path, old.Name) }
	if err := n.CheckNotUsedByOthers(old.Name, old.Folder, refusal); err != nil {
		return nil, err
	}
	place := member.PlaceOf(old.Folder)
	return func(ctx context.Context) error {
		n.Agent.PublishTags(ctx, old.Name) // before the VM runs, because it may belong to other users now
		return n.Replaced(ctx, place)
	}, nil
}

// Checkpoints implements provision.Node.
func (n *Node) Checkpoints(ctx context.Context, folder string) (*pb.Checkpoints, error) {
	return n.Agent.Checkpoints.Folders.Index(ctx, folder)
}

// PinOrigin implements provision.Node.
func (n *Node) PinOrigin(ctx context.Context, origin *pb.FillSource) (unpin func(), err error) {
	ctx, cancel := context.WithTimeout(ctx, originTimeout)
	defer cancel()
	if origin.Import != nil {
		return nil, n.checkImportedFiles(ctx, origin.Import)
	}
	known := false
	n.View(func(s *pb.State) { known = s.BackupTargets[origin.Target] != nil || s.Peers[origin.Peer] != nil })
	if !known {
		return nil, catalog.FillSourceRemoved.Err(origin.Target, origin.Peer)
	}
	var pin io.Closer
	st, err := fill.StoreOf(ctx, n.DB, n.Server.Opt, origin)
	if err == nil {
		pin, err = st.Pin(ctx, origin.Directory, origin.Point)
	}
	switch {
	case err == nil:
		return func() { closePin(pin) }, nil
	case !errors.Is(err, store.ErrNotFound):
		n.Log.Warn("cannot pin the restore point of a new VM", zap.String("point", origin.Point), zap.Error(err))
		return nil, nil
	case origin.Peer != "":
		return nil, catalog.ReplicaPointGone.Err(origin.Point, origin.Peer, origin.Directory)
	}
	return nil, catalog.BackupPointGone.Err(origin.Point, origin.Target)
}

// closePin waits only for originTimeout, because closing a file of a share that hangs may hang too.
func closePin(pin io.Closer) {
	ctx, cancel := context.WithTimeout(context.Background(), originTimeout)
	defer cancel()
	_, _ = hostfile.Await(ctx, func() (struct{}, error) { return struct{}{}, pin.Close() }, nil) // nothing was written
}

// checkImportedFiles checks only files that this node has to read by itself, and without ssh.
func (n *Node) checkImportedFiles(ctx context.Context, from *pb.ImportSource) error {
	if from.Remote != "" || from.Node != 0 && from.Node != n.ID.NodeID {
		return nil
	}
	if err := fill.CheckImport(ctx, n.Agent.SourceMounts(), from); err != nil && ctx.Err() == nil {
		return catalog.ImportedFilesGone.Err(err)
	}
	return nil
}

// BuildError gives an error of resources/vm the code by which the caller of a creation or an import distinguishes it.
func BuildError(err error) error {
	switch {
	case errors.Is(err, vm.ErrExists):
		return rpcerr.Refused(err)
	case errors.Is(err, vm.ErrSpec):
		return rpcerr.Invalid(err)
	}
	return agent.Unfit(err)
}

// BuildFromPoint is provision.Source.Build for a restore point. If early is not nil, it leaves the disks to be copied from origin.
func BuildFromPoint(ctx context.Context, m *member.Member, p vm.FromPoint, origin *pb.FillSource, early *apipb.EarlyStart,
	commit func() error,
) error {
	if early != nil {
		p = fill.Stage(ctx, m.DB, p, origin, early.Bandwidth, commit)
	} else {
		finish := p.Finish
		p.Finish = func(folder string, s vm.Settings, names map[string]string) error {
			if err := commit(); err != nil || finish == nil {
				return err
			}
			return finish(folder, s, names)
		}
	}
	_, err := p.Make(ctx)
	return err
}
