package relocate

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/host/files/durable"
	"quorate/host/files/treecopy"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/agent"
	"quorate/node/localdb"
	"quorate/node/member"
	"quorate/protection/store"
	"quorate/resources/vm"
)

// A peer's store is copied while restore points arrive. Then the database holds further ones back, the changes are copied, and one
// command gives the peer the new volume.

// originFile is in the copy of a store until its original is removed. It has the ID of the pairing and the original's volume, so that
// a repetition may replace an unfinished copy, or remove a superseded original.
const originFile = ".copied-from"

// Peer returns the drain that moves only the replicas of a peer.
func Peer(m *member.Member, r *apipb.PeerMoveRequest) (*Drain, error) {
	p := peerNamed(m, r.Name)
	if p == nil {
		return nil, rpcerr.NotFound(catalog.NoSuchPeer.Err(r.Name))
	}
	d := &Drain{m: m, from: p.Volume, to: r.To, bandwidth: r.Bandwidth, detail: catalog.TaskReplicasTo.With(p.Name, r.To)}
	if err := checkUsable(m, r.To); err != nil {
		return nil, err
	}
	if p.Volume == r.To {
		if d.from = d.originOf(p, r.To); d.from == "" {
			return nil, rpcerr.Refused(catalog.ReplicasAlreadyOnVolume.Err(p.Name, r.To))
		}
	}
	if err := checkUsable(m, d.from); err != nil && !r.WithoutPoints {
		return nil, rpcerr.Refused(catalog.ReplicasUnreadable.Err(textOf(err), p.Name, r.To))
	}
	d.survey = func(ctx context.Context) ([]*item, error) {
		if err := m.Barrier(ctx); err != nil {
			return nil, err
		}
		v := &survey{Drain: d, s: m.DB.Clone(), explained: map[string]bool{}}
		switch p := v.s.Peers[r.Name]; {
		case p == nil:
			return nil, rpcerr.NotFound(catalog.NoSuchPeer.Err(r.Name))
		case !r.WithoutPoints:
			v.addReplicasOf(p)
		case p.Volume != r.To:
			v.add("", &item{kind: kindReplicas, name: p.Name, move: func(ctx context.Context, _ func(int64)) error {
				return d.abandonStore(ctx, p)
			}})
		}
		return v.found, nil
	}
	return d, nil
}

func peerNamed(m *member.Member, name string) (p *pb.Peer) {
	m.DB.View(func(s *pb.State) { p = proto.CloneOf(s.Peers[name]) })
	return p
}

func (d *Drain) storeOn(volume string, p *pb.Peer) string {
	return filepath.Join(d.m.Agent.Folder(volume, agent.ReplicasFolder), p.Name)
}

// originOf returns the volume from which a peer's store on another volume was copied, if that move is unfinished.
func (d *Drain) originOf(p *pb.Peer, volume string) string {
	text, _ := os.ReadFile(filepath.Join(d.storeOn(volume, p), originFile)) // it is absent unless a move is unfinished
	if id, origin, _ := strings.Cut(string(text), "\n"); id == p.Id {
		return origin
	}
	return ""
}

func (v *survey) addReplicas() {
	for _, name := range slices.Sorted(maps.Keys(v.s.Peers)) {
		v.addReplicasOf(v.s.Peers[name])
	}
}

func (v *survey) addReplicasOf(p *pb.Peer) {
	it := &item{kind: kindReplicas, name: p.Name}
	switch {
	case p.Volume == v.from:
		it.obstacle = cluster.ReplicasInUse(v.s, p.Name)
		it.move = func(ctx context.Context, progress func(int64)) error { return v.moveStore(ctx, p, v.pace(progress)) }
	case checkUsable(v.m, p.Volume) == nil && v.originOf(p, p.Volume) == v.from:
		it.move = func(context.Context, func(int64)) error { return v.removeOriginal(p, p.Volume) }
	default:
		return
	}
	v.add(v.storeOn(v.from, p), it)
}

// clearTarget removes the copy that an interrupted move has left on the target, and refuses any other store with the peer's name.
func (d *Drain) clearTarget(p *pb.Peer) error {
	dir := d.storeOn(d.to, p)
	if _, err := os.Lstat(dir); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if peerNamed(d.m, p.Name).GetVolume() == d.to || d.originOf(p, d.to) == "" {
		return catalog.NameTakenOnTarget.Err(dir)
	}
	return d.discard(d.to, dir)
}

// discard removes a directory in one step, so that a crash leaves no part of it under its name.
func (d *Drain) discard(volume, dir string) error {
	err := vm.Stage(d.m.Agent.Folder(volume, ""), func(staged string) error { return durable.Rename(dir, filepath.Join(staged, "store")) })
	if durable.IsFull(err) {
		err = os.RemoveAll(dir)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

func (d *Drain) proposeMove(ctx context.Context, k *pb.PeerMove) error {
	_, err := d.m.Propose(ctx, &pb.Command{Kind: &pb.Command_PeerMove{PeerMove: k}})
	return err
}

func (d *Drain) abandonStore(ctx context.Context, p *pb.Peer) error {
	if err := d.clearTarget(p); err != nil {
		return err
	}
	return d.proposeMove(ctx, &pb.PeerMove{Name: p.Name, To: d.to, WithoutPoints: true})
}

func (d *Drain) moveStore(ctx context.Context, p *pb.Peer, pace treecopy.Pace) error {
	if err := errors.Join(d.m.Barrier(ctx), d.clearTarget(p)); err != nil {
		return err
	}
	if err := d.beginCopy(p); err != nil {
		return err
	}
	err := d.copyStore(ctx, p, pace)
	if err == nil {
		err = d.proposeMove(ctx, &pb.PeerMove{Name: p.Name, To: d.to})
		if err != nil && !localdb.IsRefused(err) {
			return err // the outcome is unknown, so both stores stay
		}
	}
	if err != nil {
		_ = d.proposeMove(ctx, &pb.PeerMove{Name: p.Name, To: d.from}) // the hold also ends with the task
		return errors.Join(err, d.clearTarget(p))
	}
	return d.removeOriginal(p, d.to)
}

// beginCopy creates the store on the target, with nothing but its origin.
func (d *Drain) beginCopy(p *pb.Peer) error {
	dir := d.storeOn(d.to, p)
	if err := os.Mkdir(filepath.Dir(dir), 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return vm.Stage(d.m.Agent.Folder(d.to, ""), func(staged string) error {
		staged = filepath.Join(staged, "store")
		if err := os.Mkdir(staged, 0o700); err != nil {
			return err
		}
		if err := durable.Write(filepath.Join(staged, originFile), []byte(p.Id+"\n"+d.from), 0o600); err != nil {
			return err
		}
		return errors.Join(vm.Publish(staged, dir), durable.SyncDir(d.m.Agent.Folder(d.to, "")))
	})
}

// isTransient reports whether an entry of a store belongs to a transfer or a move, and not to a restore point.
func isTransient(rel string, _ fs.DirEntry) bool {
	return rel == originFile || rel == ".partial" || store.IsUnfinished(filepath.Base(rel))
}

func (d *Drain) copyStore(ctx context.Context, p *pb.Peer, pace treecopy.Pace) error {
	tree := &treecopy.Tree{Pace: pace, From: d.storeOn(d.from, p), To: d.storeOn(d.to, p), Skip: isTransient}
	// The second pass copies what has arrived during the first, so that the hold is short.
	for range 2 {
		if _, err := tree.Update(ctx); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	if err := d.proposeMove(ctx, &pb.PeerMove{Name: p.Name, To: d.to, Hold: true}); err != nil {
		return err
	}
	if _, err := os.Lstat(tree.From); errors.Is(err, fs.ErrNotExist) { // the peer has sent nothing yet
		return checkUsable(d.m, d.from)
	}
	if err := tree.Complete(ctx); err != nil {
		return err
	}
	return checkPoints(ctx, tree.From, tree.To)
}

// checkPoints returns an error unless the store itself finds each intact restore point of the original in the copy.
func checkPoints(ctx context.Context, original, copied string) error {
	wanted, err := store.New(store.Options{Dir: original}).Inventory(ctx)
	if errors.Is(err, store.ErrNoStore) {
		return nil
	} else if err != nil {
		return err
	}
	found, err := store.New(store.Options{Dir: copied}).Inventory(ctx)
	if err != nil {
		return err
	}
	for _, want := range wanted {
		isCopy := func(p store.Listed) bool { return p.Machine == want.Machine && p.ID == want.ID && p.Damage == "" }
		if want.Damage == "" && !slices.ContainsFunc(found, isCopy) {
			return catalog.ChangedDuringCopy.Err(original)
		}
	}
	return nil
}

// removeOriginal ends a move whose copy on a volume is the peer's store now.
func (d *Drain) removeOriginal(p *pb.Peer, volume string) error {
	if err := d.discard(d.from, d.storeOn(d.from, p)); err != nil {
		return err
	}
	return os.Remove(filepath.Join(d.storeOn(volume, p), originFile))
}
