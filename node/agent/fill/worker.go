package fill

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/host/files/durable"
	"quorate/host/files/socket"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/message/messagepb"
	"quorate/node/agent/checkpoint"
	"quorate/node/agent/sourcemount"
	"quorate/node/localdb"
	"quorate/protection/export"
	"quorate/protection/store"
	"quorate/resources/vm"
)

const (
	// retryInterval is the delay after a failure.
	retryInterval = 2 * time.Second
	// keyFile is in the VM's source directory.
	keyFile = "key"
)

// Worker fills the disks of the VMs that its node owns.
type Worker struct {
	Node    uint64
	DB      *localdb.Database
	Host    *vm.Host
	Propose func(context.Context, *pb.Command) (*pb.Result, error)
	HomeOf  func(group string) string
	Mounts  sourcemount.Node
	// Store returns the store that has a restore point.
	Store func(context.Context, *pb.FillSource) (*store.Store, error)
	// ReadFrom connects to the node that has the files of an import.
	ReadFrom func(node uint64) (read RemoteRead, done func(), err error)
}

// SetKey stores the key of a VM's encrypted restore point until the VM leaves this node, or its disks are copied.
func (w Worker) SetKey(name, key string) error {
	dir, err := w.Host.SourceDir(name)
	if err != nil {
		return err
	}
	return durable.Write(filepath.Join(dir, keyFile), []byte(key), 0o600)
}

// Run implements cluster.FillDisks.
func (w Worker) Run(ctx context.Context, name string) error {
	var g *pb.Group
	var nodeEpoch uint64
	w.DB.View(func(s *pb.State) {
		if cluster.FillsOn(s, s.Groups[name], w.Node) {
			g, nodeEpoch = proto.CloneOf(s.Groups[name]), s.Nodes[w.Node].Epoch
		}
	})
	if g == nil {
		return nil
	}
	dir, err := w.Host.SourceDir(name)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go w.cancelWhenOver(ctx, cancel, g, nodeEpoch, dir)

	c := &copier{
		bandwidth: g.Checkpoints.Fill.Bandwidth, progress: g.Checkpoints.FillProgress,
		source: &source{stall: Stall, open: func(ctx context.Context) (images, error) { return w.open(ctx, g, dir) }},
		commit: func(p *pb.FillProgress) error {
			report := &pb.FillReport{Group: name, Epoch: g.Epoch, Fill: g.Checkpoints.Fill.Id, Progress: p}
			_, err := w.Propose(ctx, &pb.Command{Kind: &pb.Command_FillReport{FillReport: report}})
			return err
		},
	}
	defer c.source.drop(nil)
	c.position.Store(c.progress.GetPosition())
	err = w.serveAndCopy(ctx, c, g, dir)
	if ctx.Err() != nil {
		return nil
	}
	c.commitFault(err)
	return errors.Join(err, sleep(ctx, retryInterval))
}

// cancelWhenOver also removes the key once this node has no more use for it.
func (w Worker) cancelWhenOver(ctx context.Context, cancel func(), began *pb.Group, nodeEpoch uint64, dir string) {
	for {
		changed := w.DB.Next()
		needed := false
		current := false
		w.DB.View(func(s *pb.State) {
			g := s.Groups[began.Name]
			needed = g.GetOwner() == w.Node && proto.Equal(g.GetCheckpoints().GetFill(), began.Checkpoints.Fill)
			current = needed && g.Epoch == began.Epoch && cluster.FillsOn(s, g, w.Node) && s.Nodes[w.Node].Epoch == nodeEpoch
		})
		if !needed {
			_ = os.RemoveAll(dir) // a reboot removes it too
		}
		if !current {
			cancel()
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		}
	}
}

func (w Worker) open(ctx context.Context, g *pb.Group, dir string) (images, error) {
	from := g.Checkpoints.Fill.Source
	if from.Import != nil {
		return w.openImport(ctx, g.Name, from.Import)
	}
	key, err := os.ReadFile(filepath.Join(dir, keyFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	st, err := w.Store(ctx, from)
	if err != nil {
		return nil, err
	}
	opened, err := st.Open(ctx, store.Reading{Machine: from.Directory, ID: from.Point, Identities: string(key)})
	if errors.Is(err, store.ErrNeedsKey) {
		err = catalog.KeyNeeded.Err(err, g.Name)
	}
	return restorePoint{opened}, err
}

// serveAndCopy returns when ctx is done, or the VM's own files fail. It continues to serve the disks after they are copied.
func (w Worker) serveAndCopy(ctx context.Context, c *copier, g *pb.Group, dir string) error {
	folder, cp := w.HomeOf(g.Name), g.Checkpoints
	files, release, err := checkpoint.DisksOf(folder, cp).OpenToFill()
	if err != nil {
		return err
	}
	defer release()
	// The VM may have been replaced since the database was read.
	if index, err := (checkpoint.Server{}).Index(ctx, folder); err != nil || !proto.Equal(index.GetFill(), cp.Fill) {
		return errors.Join(catalog.DirectoryDiffersFromDatabase.Err(), err)
	}
	start := int64(0)
	for i, d := range cp.Disks {
		thin := cp.Fill.Source.GetImport().GetImages()[d.Path].GetThin()
		c.disks = append(c.disks, disk{path: d.Path, name: cp.Fill.Names[d.Path], size: d.Size, start: start, file: files[i], thin: thin})
		start += d.Size
	}

	path := filepath.Join(dir, vm.SourceSocket)
	_ = os.Remove(path) // left by an earlier clusterd; Listen reports a problem
	listener, err := socket.Listen(path)
	if err != nil {
		return err
	}
	defer listener.Close()
	if err := os.Chmod(path, 0o666); err != nil { // the directory decides who can connect
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	served := make(chan error, 1)
	go func() { served <- export.ServeNBD(ctx, listener, c.images(ctx)) }()

	for !c.progress.GetComplete() {
		err := c.run(ctx)
		if errors.Is(err, errVolume) || ctx.Err() != nil {
			return err
		} else if err != nil {
			c.commitFault(err)
			_ = sleep(ctx, retryInterval) // the next run returns if ctx is done
		}
	}
	return <-served
}

// commitFault records why the copy cannot continue. If that fails, the next attempt records it.
func (c *copier) commitFault(err error) {
	if err == nil || c.progress.GetFault() == err.Error() {
		return
	}
	fault := message.OfError(err)
	p := &pb.FillProgress{
		Position: c.progress.GetPosition(), Done: c.progress.GetDone(), Total: c.progress.GetTotal(),
		Fault: fault.String(), CodedFault: messagepb.Of(fault), Damaged: errors.Is(err, store.ErrDamaged),
	}
	if c.commit(p) == nil {
		c.progress = p
	}
}
