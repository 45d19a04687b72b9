package quorum

import "slices"

// Standing is a snapshot of the voters and their availability.
type Standing struct {
	Now Configuration
	// Here reports which voters are available.
	Here map[uint64]bool
}

// voterSets returns the sets that each need a majority: one, or two during joint consensus.
func (s Standing) voterSets() [][]uint64 {
	if len(s.Now.Outgoing) > 0 {
		return [][]uint64{s.Now.Voters, s.Now.Outgoing}
	}
	return [][]uint64{s.Now.Voters}
}

// tolerance returns how many more available voters may fail, or a negative number if there is no majority.
// The voter but is treated as failed.
func (s Standing) tolerance(but uint64) int {
	spare := len(s.Now.Voters)
	for _, half := range s.voterSets() {
		have := 0
		for _, id := range half {
			if s.Here[id] && id != but {
				have++
			}
		}
		spare = min(spare, have-Needed(len(half)))
	}
	return spare
}

// Stands reports whether there is a majority.
func (s Standing) Stands() bool { return s.tolerance(0) >= 0 }

// Survives is how many more failures the cluster survives, whichever members fail.
func (s Standing) Survives() int { return max(s.tolerance(0), 0) }

// Fatal returns the voters, sorted, whose failure alone would end the quorum. It is empty if there
// is no quorum.
func (s Standing) Fatal() []uint64 {
	if !s.Stands() {
		return nil
	}
	var out []uint64
	for _, half := range s.voterSets() {
		for _, id := range half {
			if s.Here[id] && s.tolerance(id) < 0 && !slices.Contains(out, id) {
				out = append(out, id)
			}
		}
	}
	slices.Sort(out)
	return out
}
