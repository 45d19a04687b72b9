package consensus

// windowSize is the number of recent messages per peer that are tracked for deduplication.
const windowSize = 1024

// window detects duplicates of messages that a peer sent over several paths. The zero value is ready to use.
// It is not safe for concurrent use.
type window struct {
	session uint64 // the peer's, new with each of its starts
	highest uint64
	seen    [windowSize / 64]uint64 // a bit for each number, modulo windowSize
}

// first reports whether a message is seen for the first time. Messages older than the window, and unnumbered
// messages from older versions, are treated as new; raft tolerates duplicates.
func (w *window) first(session, number uint64) bool {
	if number == 0 {
		return true
	}
	if session != w.session || number >= w.highest+windowSize {
		*w = window{session: session, highest: number}
	} else {
		for ; w.highest < number; w.highest++ {
			w.set(w.highest+1, false)
		}
		if number+windowSize <= w.highest {
			return true
		}
		if w.seen[number%windowSize/64]&(1<<(number%64)) != 0 {
			return false
		}
	}
	w.set(number, true)
	return true
}

func (w *window) set(number uint64, on bool) {
	bit := uint64(1) << (number % 64)
	if on {
		w.seen[number%windowSize/64] |= bit
	} else {
		w.seen[number%windowSize/64] &^= bit
	}
}
