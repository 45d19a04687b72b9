package localdb

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
)

// A command changes a database in place, and a copy of thousands of VMs takes too long for each commit. So a replica has several
// versions of the database, and never changes one that has a reader. If the current version has one, a spare version applies the
// commands that it has missed, and becomes the current one. The result is the same, because Apply is deterministic. The database is
// copied only if every version has a reader.

// maxMissed is the number of commands after which a spare version is dropped. This also limits the number of spare versions.
const maxMissed = 32

// version is one copy of the database.
type version struct {
	db *cluster.Database
	// readers is guarded by Database.mu. Only the current version gets new readers.
	readers int
	// missed has the commands that a spare version lacks, oldest first. It is guarded by Database.writing.
	missed []entry
}

// entry is a committed command with the term of its log entry.
type entry struct {
	cmd  *pb.Command
	term uint64
}

// catchUp applies the missed commands to a spare version without readers.
func (v *version) catchUp() {
	for _, e := range v.missed {
		// Each version gets a copy, because a database keeps parts of a command. Another version has applied it without an error.
		_, _ = v.db.Apply(proto.CloneOf(e.cmd), e.term)
	}
	v.missed = nil
}

// acquire returns the current version, which does not change until it is released.
func (r *Database) acquire() *version {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.current.readers++
	return r.current
}

func (r *Database) release(v *version) {
	r.mu.Lock()
	defer r.mu.Unlock()
	v.readers--
}

// lockForChange locks r.mu, and makes the current version one without readers. The caller must hold r.writing.
func (r *Database) lockForChange() {
	r.mu.Lock()
	if r.current.readers == 0 {
		return
	}
	r.mu.Unlock()
	next := r.updatedSpare()
	if next == nil {
		next = &version{db: r.current.db.Clone()}
	}
	r.spares = append(slices.DeleteFunc(r.spares, func(v *version) bool { return v == next }), r.current)
	r.mu.Lock()
	r.current = next
}

// updatedSpare brings the most recent spare version without readers up to date. It returns nil if there is none. The caller must hold
// r.writing.
func (r *Database) updatedSpare() (spare *version) {
	r.mu.Lock()
	for _, v := range r.spares {
		if v.readers == 0 && (spare == nil || len(v.missed) < len(spare.missed)) {
			spare = v
		}
	}
	r.mu.Unlock()
	if spare != nil {
		spare.catchUp()
	}
	return spare
}

// passToSpares records a command that the current version has applied, and keeps one spare version ready for the next commit. The
// caller must hold r.writing.
func (r *Database) passToSpares(e entry) {
	for _, v := range r.spares {
		v.missed = append(v.missed, e)
	}
	r.updatedSpare()
	r.spares = slices.DeleteFunc(r.spares, func(v *version) bool { return len(v.missed) > maxMissed })
}
