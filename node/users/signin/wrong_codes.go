package signin

import (
	"bytes"
	"sync"

	pb "quorate/cluster/clusterpb"
)

// wrongCodes counts the wrong codes that the database does not have yet. Without quorum, a
// node locks a second factor by this count alone. Only a caller who knows the password can add to it.
type wrongCodes struct {
	mu  sync.Mutex
	all map[string]*pb.AccountWrongCodes // by user
}

func (w *wrongCodes) of(a *pb.Account) uint32 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.countLocked(a.Name, a.Stamp)
}

func (w *wrongCodes) countLocked(user string, stamp []byte) uint32 {
	if counted := w.all[user]; bytes.Equal(counted.GetStamp(), stamp) {
		return counted.GetCount()
	}
	return 0
}

func (w *wrongCodes) add(user string, stamp []byte, count uint32) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.all == nil {
		w.all = map[string]*pb.AccountWrongCodes{}
	}
	w.all[user] = &pb.AccountWrongCodes{Name: user, Stamp: stamp, Count: w.countLocked(user, stamp) + count}
}

func (w *wrongCodes) forget(user string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.all, user)
}

// take removes and returns all counts, so that none is both here and in the database.
func (w *wrongCodes) take() (all map[string]*pb.AccountWrongCodes) {
	w.mu.Lock()
	defer w.mu.Unlock()
	all, w.all = w.all, nil
	return all
}
