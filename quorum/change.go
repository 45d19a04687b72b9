package quorum

import (
	"slices"

	"quorate/internal/mutant"
)

// Configuration is the current membership of the raft group.
type Configuration struct {
	Voters, Learners []uint64
	// Outgoing are the previous voters while several votes change at once (joint consensus): a
	// majority of them is needed too.
	Outgoing []uint64
}

// ChangeKind is the kind of a change to one member.
type ChangeKind int

// The kinds.
const (
	AddLearner ChangeKind = iota + 1
	Promote
	Demote
	Remove
	// Transfer is not a change: leadership must pass to this voter before the leader can be removed
	// or demoted.
	Transfer
)

// Change is a change to one member.
type Change struct {
	Kind ChangeKind
	ID   uint64
}

// View is the leader's input for deciding on the next configuration change.
type View struct {
	Now    Configuration
	Leader uint64
	// Members are all desired members of the raft group, voters and learners.
	Members []uint64
	// Leaving are the members that are about to be removed. They are not given a vote.
	Leaving []uint64
	// Voters are the members that should have a vote.
	Voters []uint64
	// Ready holds the members that are reachable and have caught up.
	Ready map[uint64]bool
}

// Next returns the changes to make now, all in one step: none if the group is as it should be, or
// if another step is in progress. Votes are given only to members that have caught up. The leader
// is neither removed nor demoted.
//
// Several votes change by joint consensus: until the step is done, a majority of the old voters and
// one of the new voters are needed. So no failure is fatal during the step that would not be fatal
// before or after it.
func Next(v View) []Change {
	in := func(set []uint64, id uint64) bool { return slices.Contains(set, id) }
	if len(v.Now.Outgoing) > 0 {
		return nil
	}
	for _, id := range v.Members {
		if !in(v.Now.Voters, id) && !in(v.Now.Learners, id) {
			return []Change{{AddLearner, id}}
		}
	}
	for _, id := range v.Now.Learners {
		if !in(v.Members, id) {
			return []Change{{Remove, id}}
		}
	}
	var give, take []Change
	waiting := false
	for _, id := range v.Voters {
		switch {
		case !in(v.Now.Learners, id):
		case v.Ready[id]:
			give = append(give, Change{Promote, id})
		default:
			waiting = true
		}
	}
	heir, leads := uint64(0), false
	for _, id := range v.Now.Voters {
		switch {
		case in(v.Voters, id), in(v.Members, id) && waiting:
			if heir == 0 && v.Ready[id] && in(v.Voters, id) {
				heir = id
			}
		case id == v.Leader && !mutant.On("leader removed"):
			leads = true
		case in(v.Members, id):
			take = append(take, Change{Demote, id})
		default:
			take = append(take, Change{Remove, id})
		}
	}
	if leads {
		if heir != 0 {
			return []Change{{Transfer, heir}}
		}
		return v.promoteSuccessors(give)
	}
	for _, step := range [][]Change{append(slices.Clone(give), take...), give} {
		if len(step) > 0 && v.keepsQuorum(step) {
			return step
		}
	}
	return nil
}

// promoteSuccessors returns the promotions to make when the leader must lose its vote. It promotes one more
// learner if the number of voters would be even, because two voters tolerate no failure.
func (v View) promoteSuccessors(give []Change) []Change {
	if len(give) == 0 {
		return nil
	}
	for _, id := range v.Now.Learners {
		if (len(v.Now.Voters)+len(give))%2 == 1 {
			break
		}
		if v.Ready[id] && slices.Contains(v.Members, id) && !slices.Contains(v.Leaving, id) && !slices.Contains(give, Change{Promote, id}) {
			give = append(give, Change{Promote, id})
		}
	}
	if !v.keepsQuorum(give) {
		return nil
	}
	return give
}

// Made reports whether configuration c already reflects all changes of step.
func Made(c Configuration, step []Change) bool {
	for _, ch := range step {
		voter, learner := slices.Contains(c.Voters, ch.ID), slices.Contains(c.Learners, ch.ID)
		switch ch.Kind {
		case Promote:
			if !voter {
				return false
			}
		case AddLearner, Demote:
			if !learner || voter {
				return false
			}
		case Remove:
			if voter || learner {
				return false
			}
		}
	}
	return true
}

// keepsQuorum reports whether the ready members are a majority of the voters after step.
func (v View) keepsQuorum(step []Change) bool {
	after := Standing{Here: map[uint64]bool{v.Leader: true}}
	lost := map[uint64]bool{}
	for _, c := range step {
		if c.Kind == Promote {
			after.Now.Voters = append(after.Now.Voters, c.ID)
		} else {
			lost[c.ID] = true
		}
	}
	for _, id := range v.Now.Voters {
		if !lost[id] {
			after.Now.Voters = append(after.Now.Voters, id)
		}
	}
	for id, ready := range v.Ready {
		after.Here[id] = after.Here[id] || ready
	}
	return after.Stands()
}
