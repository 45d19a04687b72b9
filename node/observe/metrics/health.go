package metrics

import (
	"fmt"
	"io"
	"net/http"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/names"
	"quorate/cluster/names/namespb"
	"quorate/node/member"
)

// health responds to load balancers with 200 if the node is healthy and runs the requested group, if any, and
// otherwise with 503 and the reason.
func (m *Metrics) health(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("Cache-Control", "no-store")
	part, err := m.node.Joined()
	status, why := http.StatusServiceUnavailable, "this server is not in a cluster"
	if err != nil {
		why = "this node is not participating in its cluster at the moment"
	}
	if part != nil {
		if why = unhealthyReason(part); why == "" {
			status, why = http.StatusOK, "ok"
		}
		if group := r.URL.Query().Get("group"); group != "" && status == http.StatusOK {
			status, why = groupHealth(part, group)
		}
	}
	w.WriteHeader(status)
	if r.Method != http.MethodHead {
		_, _ = io.WriteString(w, why+"\n")
	}
}

// unhealthyReason returns the reason why a node should get no traffic, or "" if it is healthy.
func unhealthyReason(m *member.Member) (why string) {
	if !m.HasQuorum() {
		return "the cluster has no quorum here"
	}
	m.DB.View(func(s *pb.State) {
		switch n := s.Nodes[m.ID.NodeID]; {
		case n.GetState() != pb.NodeState_NODE_STATE_UP:
			why = "the cluster does not consider this node up"
		case n.Drain != nil || n.Leaving:
			why = "this node is drained"
		}
	})
	if why != "" {
		return why
	}
	if st, err := status(m); err != nil {
		return "noded does not answer"
	} else if !st.Lease.GetValid() {
		return "this node has no lease"
	}
	return ""
}

// groupHealth reports whether a group runs on this node, so that a load balancer finds the one that has it.
func groupHealth(m *member.Member, text string) (status int, why string) {
	m.DB.View(func(s *pb.State) {
		name, err := names.Find(s, namespb.Kind_GROUP, text)
		g := s.Groups[name]
		if err != nil || g == nil {
			status, why = http.StatusNotFound, fmt.Sprintf("there is no group %q", text)
			return
		}
		if g.Owner == m.ID.NodeID && g.Status.GetEpoch() == g.Epoch && g.Status.GetState() == pb.GroupState_GROUP_STATE_ONLINE {
			status, why = http.StatusOK, "ok"
			return
		}
		status, why = http.StatusServiceUnavailable, fmt.Sprintf("%s does not run here: it is %s on %s",
			name, cluster.GroupStateOf(g.Status.GetState()), cluster.NodeName(s, g.Owner))
	})
	return status, why
}
