// Package localdb is this node's local copy of the cluster database; replicas of VMs at a second site are in
// package node/sites. Consensus applies commands to the copy, and the rest of the node reads it and waits
// for changes. The package also defines the errors for refused commands.
//
// It is used throughout clusterd.
//
// Caveats: the local copy may be stale. Call Barrier before a read that must be current. A reader delays no commit, so the state
// that it sees may be superseded before it returns.
package localdb

import (
	"sync"

	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/message/messagepb"
)

// Database is the local copy of the database. Consensus updates it, and it is safe for concurrent reads.
type Database struct {
	*writer

	// mu guards the fields below. It is never held while a reader's function runs.
	mu sync.Mutex
	// current is replaced only with both locks held.
	current *version
	// Both channels are closed and replaced: changed on every change other than events, applied on every
	// command.
	changed, applied chan struct{}
}

// writer is the state of the one who changes a Database.
type writer struct {
	// writing is held during a change, and guards spares. It is taken before Database.mu.
	writing sync.Mutex
	spares  []*version
}

// New returns an empty replica.
func New() *Database {
	return &Database{
		writer: &writer{}, current: &version{db: cluster.NewDatabase()}, changed: make(chan struct{}), applied: make(chan struct{}),
	}
}

// Apply implements consensus.Machine.
func (r *Database) Apply(index, term uint64, data []byte) (uint64, any, error) {
	cmd := &pb.Command{}
	if err := proto.Unmarshal(data, cmd); err != nil {
		// Every node gets the same result, so the replicas stay identical.
		messageText := catalog.EntryNotACommand.With(index, message.OfError(err))
		return 0, &pb.Result{Code: pb.Code_CODE_INVALID, Message: messageText.String(), CodedMessage: messagepb.Of(messageText)}, nil
	}
	res, err := r.Commit(cmd, term)
	if err != nil {
		return 0, nil, err
	}
	return cmd.Id, res, nil
}

// Commit applies a committed command, and wakes goroutines that wait for a change.
func (r *Database) Commit(cmd *pb.Command, term uint64) (*pb.Result, error) {
	r.writing.Lock()
	defer r.writing.Unlock()
	unchanged := proto.CloneOf(cmd) // the database keeps parts of cmd, and later commands change them
	res, err := r.applyToCurrent(cmd, term)
	if err == nil {
		r.passToSpares(entry{unchanged, term})
	}
	return res, err
}

func (r *Database) applyToCurrent(cmd *pb.Command, term uint64) (*pb.Result, error) {
	r.lockForChange()
	defer r.mu.Unlock()
	res, err := r.current.db.Apply(cmd, term)
	if err != nil {
		return nil, err
	}
	if cmd.GetNote() == nil && res.Code == pb.Code_CODE_OK {
		r.changed = notifyAndReplace(r.changed)
	}
	r.applied = notifyAndReplace(r.applied)
	return res, nil
}

// Snapshot implements consensus.Machine.
func (r *Database) Snapshot() (data []byte, err error) {
	r.Read(func(d *cluster.Database) { data, err = d.Snapshot() })
	return data, err
}

// Restore implements consensus.Machine.
func (r *Database) Restore(data []byte) error {
	restored := cluster.NewDatabase()
	if err := restored.Restore(data); err != nil {
		return err
	}
	r.writing.Lock()
	defer r.writing.Unlock()
	r.spares = nil
	r.mu.Lock()
	defer r.mu.Unlock()
	r.current = &version{db: restored}
	r.changed = notifyAndReplace(r.changed)
	r.applied = notifyAndReplace(r.applied)
	return nil
}

// notifyAndReplace closes a channel to wake its waiters, and returns a new channel.
func notifyAndReplace(c chan struct{}) chan struct{} {
	close(c)
	return make(chan struct{})
}

// Force starts a new incarnation of the cluster from the current state, with the given node as its only
// voter.
func (r *Database) Force(node uint64, atMs int64) { r.ForceAfter(node, atMs, 0) }

// ForceAfter is like Force; see cluster.Database.ForceAfter.
func (r *Database) ForceAfter(node uint64, atMs int64, stored uint64) {
	r.writing.Lock()
	defer r.writing.Unlock()
	r.lockForChange()
	defer r.mu.Unlock()
	r.current.db.ForceAfter(node, atMs, stored)
	r.spares = nil
}

// View calls f with the state, which f must neither change nor keep. The state does not change while f runs.
func (r *Database) View(f func(*pb.State)) {
	r.Read(func(d *cluster.Database) { f(d.State()) })
}

// Read is like View, but passes the whole database. f must not modify it.
func (r *Database) Read(f func(*cluster.Database)) {
	v := r.acquire()
	defer r.release(v)
	f(v.db)
}

// Clone returns a copy of the state.
func (r *Database) Clone() (clone *pb.State) {
	r.View(func(s *pb.State) { clone = proto.CloneOf(s) })
	return clone
}

// Next returns a channel that is closed at the next change of anything but the
// events.
func (r *Database) Next() <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.changed
}

// NextEvent returns a channel that is closed when there may be a new event.
func (r *Database) NextEvent() <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.applied
}
