package api

import (
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	pb "quorate/cluster/clusterpb"
	"quorate/node/agent"
	"quorate/protection/store"
	"quorate/test/kit/skip"
)

func TestRestorePointIsNotRemovedUnderANewVM(t *testing.T) {
	skip.IfShort(t)
	skipWithoutQEMUImg(t)
	for _, s := range sourcesThatKeepNeedingAPoint() {
		t.Run(s.name, func(t *testing.T) {
			if err := atEachStep(t, s, removePointAt); err != nil {
				t.Error(err)
			}
		})
	}
}

func sourcesThatKeepNeedingAPoint() []vmSource {
	return slices.DeleteFunc(slices.Clone(vmSources), func(s vmSource) bool { return !s.incomplete || strings.HasPrefix(s.name, "import") })
}

// removePointAt acts as a removal that asked the database one command earlier. Either the removal or the request must be refused.
func removePointAt(r *sourceRig, s vmSource, run func() error, at *step) error {
	var wasHeld, removed atomic.Bool
	r.setIntercept(func(cmd *pb.Command) {
		seemsHeld := wasHeld.Swap(r.group("web").GetCheckpoints().GetFill() != nil)
		if at.is(cmd) && !seemsHeld {
			removed.Store(r.removePoint() == nil)
		}
	})
	err := run()
	switch {
	case !removed.Load():
		return errors.Join(r.checkDone(s, err), r.removePoint()) // the request has left no pin
	case r.group("web") != nil:
		return errors.New("web is highly available, but its restore point was removed")
	case err == nil:
		return errors.New("the request has succeeded without its restore point")
	}
	return nil
}

// removePoint removes the restore point that a source has prepared, without asking the database.
func (r *sourceRig) removePoint() (err error) {
	for _, dir := range []string{r.target, filepath.Join(r.folder(agent.ReplicasFolder), peerName)} {
		st := store.New(store.Options{Dir: dir})
		machines, _ := st.Machines(r.t.Context()) // only one of the stores exists
		for _, machine := range machines {
			err = errors.Join(err, st.Remove(r.t.Context(), machine, pointID))
		}
	}
	return err
}
