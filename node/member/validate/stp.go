package validate

import (
	"fmt"
	"time"

	"quorate/cluster/api/apipb"
)

// checkSTP warns of bridges that block the tap of each VM that starts or arrives.
func (r *run) checkSTP(found surveys) {
	var faults []string
	for _, n := range r.nodes {
		for _, b := range found.of[n].GetBridges() {
			if b.StpDelayMs > 0 {
				delay := time.Duration(b.StpDelayMs) * time.Millisecond
				faults = append(faults, fmt.Sprintf("the bridge %s of %s uses STP, which blocks a new port for %v", b.Name, n.Name, delay))
			}
		}
	}
	if len(faults) == 0 {
		return
	}
	c := &apipb.Check{
		Category: Network, Name: "Spanning tree", Subject: r.names(),
		Advice: "A VM has no network for that long after each start and failover, and each live migration waits as long. Unless the bridge " +
			"has redundant uplinks, run `ip link set BRIDGE type bridge stp_state 0`, and disable STP in the network configuration " +
			"(`nmcli connection modify BRIDGE bridge.stp no`).",
	}
	c.Result, c.Text = grade(Warning, faults, "")
	r.add(c)
}
