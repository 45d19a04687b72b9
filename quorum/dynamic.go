package quorum

import (
	"cmp"
	"maps"
	"slices"
)

// MaxNodeVotes limits the votes of nodes: more votes make every commit slower and hardly improve
// the availability. It is odd.
const MaxNodeVotes = 9

// minWithWitness is the minimum number of voters in a cluster with a witness: if one of two nodes
// is lost, it keeps its vote, and can later start alone with the witness.
const minWithWitness = 3

// Node holds the properties of a node that determine its vote.
type Node struct {
	ID uint64
	// Site is the node's fault domain, or empty: nodes of one site may fail together.
	Site string
	// Here is true if the node is reachable and has caught up.
	Here bool
	// Leaving is true if the node is about to be removed. It gets no vote, and the remaining nodes get an odd
	// number of votes.
	Leaving bool
}

// Electorate is the input of Assign.
type Electorate struct {
	Mode  Mode
	Nodes []Node
	// Witness is 0 if there is none; WitnessHere reports whether it is hosted and has caught up.
	Witness     uint64
	WitnessHere bool
	// Leader never loses its vote to another node; 0: unknown.
	Leader uint64
	// Voting are the members with a vote now.
	Voting []uint64
}

// Reason is why a member has a vote, or has none.
type Reason string

// The reasons.
const (
	VotesHere     Reason = "it is up"
	VotesToReturn Reason = "it is down, but keeps its vote: with the witness it can start alone later"
	VotesEven     Reason = "the nodes have an even number of votes, so the witness decides"
	VotesAlone    Reason = "in the mode disk-only only the witness votes"
	VotesFew      Reason = "without it there would be fewer than three votes"
	NotAway       Reason = "it is down, so the others need fewer votes; it gets its vote back when it returns"
	NotLeaving    Reason = "it is leaving the cluster"
	NotEven       Reason = "an even number of votes survives no more failures than one vote less"
	NotMany       Reason = "nine other nodes have votes; it gets one when one of them fails"
	NotOdd        Reason = "the nodes have an odd number of votes without it"
	NotReached    Reason = "no node hosts it, or it has not caught up"
)

// Assignment lists the desired voters, and why each member has or lacks a vote.
type Assignment struct {
	Voters []uint64 // sorted
	Why    map[uint64]Reason
}

// Assign distributes the votes. A node that leaves has none. A node that is down loses its vote
// while there is a majority of the others, and gets it back when it returns. The number of votes is
// odd: if the nodes have an even number, the witness votes, or else one node less. With a witness
// there are never fewer than three voters.
func Assign(e Electorate) Assignment {
	a := Assignment{Why: map[uint64]Reason{}}
	if e.Mode == DiskOnly {
		for _, n := range e.Nodes {
			a.Why[n.ID] = VotesAlone
		}
		a.addVoter(e.Witness, VotesAlone)
		return a
	}
	var here []Node
	for _, n := range e.Nodes {
		a.Why[n.ID] = NotAway
		switch {
		case n.Leaving:
			a.Why[n.ID] = NotLeaving
		case n.Here:
			here = append(here, n)
		}
	}
	witness := e.Mode.NeedsWitness() && e.Witness != 0
	order := e.voteOrder(here)
	votes := min(len(order), MaxNodeVotes)
	byWitness := witness && e.WitnessHere && votes%2 == 0
	if votes%2 == 0 && !byWitness {
		votes = max(votes-1, 0)
	}
	for i, id := range order {
		switch {
		case i < votes:
			a.addVoter(id, VotesHere)
		case i >= MaxNodeVotes:
			a.Why[id] = NotMany
		default:
			a.Why[id] = NotEven
		}
	}
	if witness {
		a.Why[e.Witness] = NotReached
		if e.WitnessHere {
			a.Why[e.Witness] = NotOdd
		}
		if byWitness {
			a.addVoter(e.Witness, VotesEven)
		}
		a.ensureMinVoters(e, order)
	}
	slices.Sort(a.Voters)
	return a
}

func (a *Assignment) addVoter(id uint64, why Reason) {
	a.Voters = append(a.Voters, id)
	a.Why[id] = why
}

// ensureMinVoters keeps at least three voters in a cluster with a witness. It adds nodes that are up, then
// the witness, then nodes that are down but still vote. If three cannot be reached it changes nothing,
// because one voter is better than two.
func (a *Assignment) ensureMinVoters(e Electorate, here []uint64) {
	if len(a.Voters) >= minWithWitness {
		return
	}
	was, why := slices.Clone(a.Voters), a.Why
	a.Why = map[uint64]Reason{}
	maps.Copy(a.Why, why)
	add := func(id uint64, why Reason) {
		if len(a.Voters) < minWithWitness && !slices.Contains(a.Voters, id) {
			a.addVoter(id, why)
		}
	}
	for _, id := range here {
		add(id, VotesHere)
	}
	if e.WitnessHere || slices.Contains(e.Voting, e.Witness) {
		add(e.Witness, VotesFew)
	}
	for _, n := range e.Nodes {
		if !n.Here && !n.Leaving && slices.Contains(e.Voting, n.ID) {
			add(n.ID, VotesToReturn)
		}
	}
	if len(a.Voters) < minWithWitness {
		a.Voters, a.Why = was, why
	}
}

// voteOrder sorts nodes in the order in which they get votes: the leader first, then one from each site
// in turn. Within a site, nodes that already vote come first, so that votes do not move
// unnecessarily.
func (e Electorate) voteOrder(here []Node) []uint64 {
	rank := func(n Node) int {
		switch {
		case n.ID == e.Leader:
			return 0
		case slices.Contains(e.Voting, n.ID):
			return 1
		}
		return 2
	}
	sites, voting := map[string][]Node{}, map[string]int{}
	for _, n := range here {
		sites[n.Site] = append(sites[n.Site], n)
		if rank(n) < 2 {
			voting[n.Site]++
		}
	}
	names := make([]string, 0, len(sites))
	lead := ""
	for name, nodes := range sites {
		slices.SortFunc(nodes, func(a, b Node) int { return cmp.Or(rank(a)-rank(b), cmp.Compare(a.ID, b.ID)) })
		if nodes[0].ID == e.Leader {
			lead = name
		}
		names = append(names, name)
	}
	slices.SortFunc(names, func(a, b string) int {
		return cmp.Or(voting[b]-voting[a], len(sites[b])-len(sites[a]), cmp.Compare(a, b))
	})
	out := make([]uint64, 0, len(here))
	if first := sites[lead]; len(first) > 0 && first[0].ID == e.Leader {
		out = append(out, e.Leader)
	}
	for round := 0; len(out) < len(here); round++ {
		for _, name := range names {
			if nodes := sites[name]; round < len(nodes) && nodes[round].ID != e.Leader {
				out = append(out, nodes[round].ID)
			}
		}
	}
	return out
}
