package volume

import (
	"fmt"
	"strings"
	"syscall"
)

// Orphans lists up to limit inodes that have no links.
func (v *Volume) Orphans(limit int) []uint64 {
	var out []uint64
	v.tree.ascend(prefixOrphan, func(k string, _ []byte) bool {
		ino, ok := keyNum(k, 0)
		if !strings.HasPrefix(k, prefixOrphan) || len(out) >= limit {
			return false
		}
		if ok {
			out = append(out, ino)
		}
		return true
	})
	return out
}

// Reap removes an orphan and frees its space. It works in steps: call it until done is true. No node may have
// the file open or use its extents.
func (v *Volume) Reap(ino uint64) (done bool, err error) {
	i, err := v.Stat(ino)
	if err != nil {
		return false, err
	}
	if i.Nlink != 0 {
		return false, fmt.Errorf("inode %d still has %d names: %w", ino, i.Nlink, syscall.EINVAL)
	}
	defer v.endOp()
	freed, _, done := v.freeFrom(ino, 0)
	if !done {
		i.Blocks -= freed
		v.putInode(i)
		return false, nil
	}
	v.dropXattrs(ino)
	v.del(key(prefixInode, ino))
	v.del(key(prefixOrphan, ino))
	return true, nil
}

// Session is a node that uses the volume. It is stored on the LUN so that a new coordinator knows which nodes
// to wait for.
type Session struct {
	Node uint64
	// Incarnation distinguishes successive processes of the node.
	Incarnation uint64
}

// Sessions lists the nodes that use the volume.
func (v *Volume) Sessions() []Session {
	var out []Session
	v.tree.ascend(prefixSession, func(k string, val []byte) bool {
		if !strings.HasPrefix(k, prefixSession) {
			return false
		}
		node, ok := keyNum(k, 0)
		d := &decoder{b: val}
		s := (Session{node, d.u64()})
		if ok && d.err == nil {
			out = append(out, s)
		}
		return true
	})
	return out
}

// PutSession records that a node uses the volume.
func (v *Volume) PutSession(s Session) {
	v.put(key(prefixSession, s.Node), putU64(nil, s.Incarnation))
	v.endOp()
}

// DropSession forgets a node, and the results kept for that incarnation.
func (v *Volume) DropSession(s Session) {
	v.del(key(prefixSession, s.Node))
	v.forget(s.Incarnation, ^uint64(0))
	v.endOp()
}

// Record stores the result of a request in the same journal record as the request's changes, so that a resent
// request is not executed twice. It must be called immediately after the operation.
func (v *Volume) Record(client, request, ino uint64) {
	v.put(key(prefixResult, client, request), putU64(nil, ino))
	if n := len(v.marks); n > 0 {
		v.marks = v.marks[:n-1]
	}
	v.endOp()
}

// Result returns the result that Record stored for a request.
func (v *Volume) Result(client, request uint64) (ino uint64, ok bool) {
	val, ok := v.tree.get(key(prefixResult, client, request))
	if !ok {
		return 0, false
	}
	d := &decoder{b: val}
	return d.u64(), d.err == nil
}

// Results lists up to limit requests of a client that have stored results, starting at request from.
func (v *Volume) Results(client, from uint64, limit int) []uint64 {
	prefix := key(prefixResult, client)
	var out []uint64
	v.tree.ascend(key(prefixResult, client, from), func(k string, _ []byte) bool {
		n, ok := keyNum(k, 1)
		if !strings.HasPrefix(k, prefix) || len(out) >= limit {
			return false
		}
		if ok {
			out = append(out, n)
		}
		return true
	})
	return out
}

// ForgetOne drops the result of one request.
func (v *Volume) ForgetOne(client, request uint64) {
	v.del(key(prefixResult, client, request))
	v.endOp()
}

// Forget drops the results of a client's requests with numbers less than below. The client will not resend
// them.
func (v *Volume) Forget(client, below uint64) {
	v.forget(client, below)
	v.endOp()
}

func (v *Volume) forget(client, below uint64) {
	prefix := key(prefixResult, client)
	var old []string
	v.tree.ascend(prefix, func(k string, _ []byte) bool {
		n, ok := keyNum(k, 1)
		if !strings.HasPrefix(k, prefix) || (ok && n >= below) {
			return false
		}
		old = append(old, k)
		return true
	})
	for _, k := range old {
		v.del(k)
	}
}
