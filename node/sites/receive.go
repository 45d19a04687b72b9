package sites

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message/messagepb"
	"quorate/node/agent"
	"quorate/node/agent/backupjob"
	"quorate/node/link/sitelink"
	"quorate/node/link/sitelink/sitepb"
	"quorate/node/member"
	"quorate/node/provision/provisioner"
	"quorate/protection"
	"quorate/protection/store"
)

// receive stores the restore point that a peer offers. The returned function prunes expired restore points.
func (h *Sites) receive(
	ctx context.Context, m *member.Member, c *sitelink.Conn, p *pb.Peer, offer *sitepb.Offer,
) (point *pb.BackupPoint, after func(), err error) {
	theirs := knownFields(offer.Machine)
	report := func(k *pb.ReplicaReceive) error {
		k.Peer, k.Machine, k.Volume = p.Name, theirs, p.Volume
		_, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_ReplicaReceive{ReplicaReceive: k}})
		return err
	}
	if err := report(&pb.ReplicaReceive{}); err != nil {
		return nil, nil, err
	}
	release, err := h.lockPoints(ctx, theirs.Machine)
	if err != nil {
		return nil, nil, err
	}
	st, err := provisioner.ReplicaStore(ctx, m, p)
	var stored protection.Point
	var uuid string
	if err == nil {
		if uuid = provisioner.StoredUUID(ctx, st, theirs.Machine); uuid != "" && offer.Uuid != "" && uuid != offer.Uuid {
			err = store.ErrOtherMachine
		}
	}
	if err == nil {
		similar := &similarDisks{ctx: ctx, m: m, store: st, machine: theirs.Machine}
		kept := newPartial(partialOf(m, p, theirs.Machine))
		in := sitelink.Receiving{Conn: c, Similar: kept.over(similar.of)}
		stored, err = st.Write(ctx, store.Request{
			Machine: theirs.Machine, UUID: uuid, ID: offer.Point, BeforePublish: func(context.Context) error {
				if err := in.Committed(); err != nil {
					return err
				}
				return report(&pb.ReplicaReceive{}) // the VM may have failed over meanwhile
			},
		}, kept.keeping(in.Source))
		kept.close(err == nil)
		similar.close()
	}
	if errors.Is(err, store.ErrOtherMachine) {
		err = catalog.ReplicaOfEarlierVM.Err(theirs.Machine)
	}
	if err != nil {
		release()
		fault := errorMessage(err)
		_ = report(&pb.ReplicaReceive{Fault: fault.String(), CodedFault: messagepb.Of(fault)}) // the peer is told too
		return nil, nil, err
	}
	point = backupjob.Summary(stored)
	point.Note = ""
	return point, func() {
		defer release()
		needed := func(id string) (is bool) {
			m.DB.View(func(s *pb.State) {
				is = cluster.FillingFrom(s, &pb.FillSource{Peer: s.Replicas[theirs.Machine].GetPeer(), Directory: theirs.Machine, Point: id}) != ""
			})
			return is
		}
		m.Agent.ReportJob("removing old restore points of the replica of "+theirs.Machine, theirs.Machine, prune(ctx, st, theirs, needed))
	}, report(&pb.ReplicaReceive{Point: point, Off: stored.Consistency == protection.Off})
}

// partialOf returns the directory in which an interrupted transfer of a VM from a peer is kept.
func partialOf(m *member.Member, p *pb.Peer, machine string) string {
	return partialDir(filepath.Join(m.Agent.Folder(p.Volume, agent.ReplicasFolder), p.Name), machine)
}

// prune removes a replica's expired restore points, unless they are being read or a VM needs them. Damaged restore
// points expire by age too.
func prune(ctx context.Context, st *store.Store, of *pb.ReplicaStanding, needed func(id string) bool) error {
	points, err := st.Inventory(ctx, of.Machine)
	if err != nil {
		return err
	}
	// The time of a damaged restore point is a guess, and must not expire the one that has just arrived.
	for len(points) > 0 && points[len(points)-1].Damage != "" {
		points = points[:len(points)-1]
	}
	var times []time.Time
	for _, p := range points {
		times = append(times, p.Time)
	}
	// Expiry is relative to the newest restore point, whose time comes from the peer's clock. A wrong clock
	// must not expire all of them.
	if last, now := len(times)-1, time.Now(); last >= 0 && times[last].After(now) {
		times[last] = now
	}
	var ids []string
	for _, i := range cluster.ExpiredPoints(times, time.Duration(of.KeepMs)*time.Millisecond) {
		ids = append(ids, points[i].ID)
	}
	_, err = st.RemovePoints(ctx, of.Machine, slices.DeleteFunc(ids, needed)...)
	return err
}

// similarDisks finds local copies of a VM's disks, so that matching blocks need not be transferred: the VM's
// own files if they are newer than its restore points, or else its newest restore point.
type similarDisks struct {
	ctx     context.Context
	m       *member.Member
	store   *store.Store
	machine string

	mu     sync.Mutex
	opened []io.Closer
	closed bool
}

func (d *similarDisks) of(disk string) io.ReaderAt {
	r, closer, err := d.open(disk)
	if err != nil {
		return nil // then all of it is sent
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		_ = closer.Close() // nothing was written
		return nil
	}
	d.opened = append(d.opened, closer)
	return r
}

func (d *similarDisks) open(disk string) (io.ReaderAt, io.Closer, error) {
	if r, _, err := replicaOf(d.m, d.machine); err == nil && r.LocalNewest && d.m.Agent.Known(d.machine) {
		// The peer learns the checksums of this file, so it must be inside the VM's directory.
		root, err := os.OpenRoot(d.m.Agent.HomeOf(d.machine))
		if err != nil {
			return nil, nil, err
		}
		defer root.Close()
		if f, err := root.OpenFile(disk, os.O_RDONLY|unix.O_NONBLOCK, 0); err == nil {
			return f, f, nil
		}
	}
	points, err := d.store.List(d.ctx, d.machine)
	if len(points) == 0 {
		return nil, nil, errors.Join(store.ErrNotFound, err)
	}
	o, err := d.store.Open(d.ctx, store.Reading{Machine: d.machine, ID: points[len(points)-1].ID})
	if err != nil {
		return nil, nil, err
	}
	for _, img := range o.Images {
		if img.Disk == disk {
			return img.Content, o, nil
		}
	}
	return nil, nil, errors.Join(store.ErrNotFound, o.Close())
}

func (d *similarDisks) close() {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, c := range d.opened {
		_ = c.Close() // nothing was written
	}
	d.closed = true
}
