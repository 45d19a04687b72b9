package nfs

import "testing"

// plain holds typical mount options, with a shorter timeout for an unavailable server.
const plain = "vers=4.2,hard,timeo=50,retrans=2"

// inside runs all cases in the VM. Cases that restart the server must run alone.
func inside(t *testing.T) {
	s := &server{}
	s.start(t)
	a := newClient(t, 1, "a")
	b := newClient(t, 2, "b")
	twin := newClient(t, 3, "a")
	t.Run("Mounts", func(t *testing.T) { mounts(t, a) })
	a.mount(t, "share", plain, 0)
	b.mount(t, "share", plain, 0)
	t.Run("LocksEndWithTheirHolder", func(t *testing.T) { locksEndWithTheirHolder(t, a, b) })
	t.Run("DirectoryIsTested", func(t *testing.T) { directoryIsTested(t, a, b) })
	t.Run("Backups", func(t *testing.T) { backups(t, a, b) })
	t.Run("SourcesAreReadOnly", func(t *testing.T) { sourcesAreReadOnly(t, a) })
	t.Run("LockIsBrokenAndLost", func(t *testing.T) { lockIsBrokenAndLost(t, a, b) })
	t.Run("ShareChangesHands", func(t *testing.T) { shareChangesHands(t, a, b) })
	t.Run("LockIsReclaimed", func(t *testing.T) { lockIsReclaimed(t, s, a, b) })
	t.Run("LostLockIsNotReclaimed", func(t *testing.T) { lostLockIsNotReclaimed(t, s, a, b) })
	t.Run("ShareOutlivesItsServer", func(t *testing.T) { shareOutlivesItsServer(t, s, a, b) })
	t.Run("ClusterOnAShare", func(t *testing.T) { clusterOnAShare(t, a, b) })
	t.Run("VMsOnAShare", func(t *testing.T) { vmsOnAShare(t, newClient(t, 6, "n1"), newClient(t, 7, "n2")) })
	t.Run("GroupMovesWithFilesOpen", func(t *testing.T) { groupMoves(t, b, newClient(t, 4, "s1"), newClient(t, 5, "s2")) })
	t.Run("SameNameIsRefused", func(t *testing.T) { sameNameIsRefused(t, a, twin) })
}
