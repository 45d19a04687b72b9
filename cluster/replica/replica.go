// Package replica is this node's local copy of the cluster database; replicas of VMs at a second site are in
// package cluster/site. Consensus applies commands to the copy, and the rest of the node reads it and waits
// for changes. The package also defines the errors for refused commands.
//
// It is used throughout clusterd.
//
// Caveats: the local copy may be stale. Call Barrier before a read that must be current.
package replica

import (
	"fmt"
	"sync"

	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
)

// Database is the local copy of the database. Consensus updates it, and it is safe for concurrent reads.
type Database struct {
	mu sync.RWMutex
	db *cluster.Database
	// Both channels are closed and replaced: changed on every change other than events, told on every
	// command.
	changed, applied chan struct{}
}

// New returns an empty replica.
func New() *Database {
	return &Database{db: cluster.NewDatabase(), changed: make(chan struct{}), applied: make(chan struct{})}
}

// Apply implements consensus.Machine.
func (r *Database) Apply(index, term uint64, data []byte) (uint64, any, error) {
	cmd := &pb.Command{}
	if err := proto.Unmarshal(data, cmd); err != nil {
		// Every node gets the same result, so the replicas stay identical.
		return 0, &pb.Result{Code: pb.Code_CODE_INVALID, Message: fmt.Sprintf("entry %d is not a command: %v", index, err)}, nil
	}
	res, err := r.Commit(cmd, term)
	if err != nil {
		return 0, nil, err
	}
	return cmd.Id, res, nil
}

// Commit applies a committed command, and wakes goroutines that wait for a change.
func (r *Database) Commit(cmd *pb.Command, term uint64) (*pb.Result, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	res, err := r.db.Apply(cmd, term)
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
func (r *Database) Snapshot() ([]byte, error) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.db.Snapshot()
}

// Restore implements consensus.Machine.
func (r *Database) Restore(data []byte) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	defer func() { r.changed, r.applied = notifyAndReplace(r.changed), notifyAndReplace(r.applied) }()
	return r.db.Restore(data)
}

// notifyAndReplace closes a channel to wake its waiters, and returns a new channel.
func notifyAndReplace(c chan struct{}) chan struct{} {
	close(c)
	return make(chan struct{})
}

// Force starts a new incarnation of the cluster from the current state, with the given node as its only
// voter.
func (r *Database) Force(node uint64, atMs int64) { r.db.Force(node, atMs) }

// View calls f with the state, which f must neither change nor keep.
func (r *Database) View(f func(*pb.State)) {
	r.Read(func(d *cluster.Database) { f(d.State()) })
}

// Read is like View, but passes the whole database. f must not modify it.
func (r *Database) Read(f func(*cluster.Database)) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	f(r.db)
}

// Clone returns a copy of the state.
func (r *Database) Clone() *pb.State {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return proto.Clone(r.db.State()).(*pb.State)
}

// Next returns a channel that is closed at the next change of anything but the
// events.
func (r *Database) Next() <-chan struct{} {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.changed
}

// NextEvent returns a channel that is closed when there may be a new event.
func (r *Database) NextEvent() <-chan struct{} {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.applied
}
