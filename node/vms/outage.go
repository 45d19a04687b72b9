package vms

import (
	"cmp"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/answer"
	"quorate/cluster/api/apipb"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/member"
)

const (
	// defaultOutage is about as long as the firmware update of a switch.
	defaultOutage = 5 * time.Minute
	// maxOutage is longer than every wait, so a longer outage has the same plan.
	maxOutage = 365 * 24 * time.Hour
)

// planOutage is Plan for an outage of networks.
func planOutage(m *member.Member, r *apipb.PlanRequest) (*connect.Response[apipb.PlanResponse], error) {
	if len(r.Lost) > 0 {
		return nil, rpcerr.Invalid(catalog.PlanNodesOrNetworks.Err())
	}
	s, limit := m.DB.Clone(), maxOutage.Milliseconds()
	length := time.Duration(max(min(r.OutageMs, limit), -limit)) * time.Millisecond
	outage := cluster.NetworkOutage{Networks: r.Networks, All: r.AllNetworks, Length: cmp.Or(length, defaultOutage), Standing: m.Standing()}
	if cluster.HasWitness(s.Quorum) {
		outage.WitnessHost = m.WitnessHost(s.Quorum.WitnessVoter)
	}
	plan, err := cluster.PlanOutage(s, outage, time.Now())
	if err != nil {
		return nil, rpcerr.Invalid(err)
	}
	return connect.NewResponse(answer.OutagePlan(s, plan)), nil
}

// showDuringOutage corrects the state of a VM by what this node's noded says. It reports whether this node holds its VMs, in which case
// reading a volume would wait until the outage is over.
func showDuringOutage(m *member.Member, g *apipb.GroupInfo) (isHolding bool) {
	if g == nil || m.HasQuorum() {
		return false
	}
	lapse := member.LapseOf(m.NodedStatus())
	answer.AddOwnOutageToGroup(g, m.ID.NodeName, lapse)
	return lapse != nil && lapse.Holding
}
