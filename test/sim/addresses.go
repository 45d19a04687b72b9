package sim

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/node/noded/lease"
)

// clusterAddresses are the addresses that the administrators assign to the cluster.
var clusterAddresses = []string{"10.0.0.200", "10.0.0.201"}

// The duration of an address probe (RFC 5227, shortened), and the timeout of an address call.
const (
	probeMin, probeMax = 300 * time.Millisecond, 700 * time.Millisecond
	addressTimeout     = 10 * time.Second
)

var errConflict = errors.New("somebody else uses the address")

// mac returns the MAC address of the node's interface.
func (n *node) mac() string { return fmt.Sprintf("52:54:00:00:%02x:%02x", n.id>>8&0xff, n.id&0xff) }

// probed reports whether another node responds to a probe for address. That node must be running and
// reachable, and its MAC address must not be in tolerated.
func (w *world) probed(n *node, address string, tolerated []string) bool {
	for _, o := range w.nodes {
		if o != n && o.powered && !o.frozen && o.held[address] && w.connected(n.id, o.id) && !slices.Contains(tolerated, o.mac()) {
			return true
		}
	}
	return false
}

// hold puts the cluster's address on the node while the lease lasts, as node/noded
// does.
func (d *noded) hold(act cluster.HoldAddress) error {
	d.addressing.Lock()
	defer d.addressing.Unlock()
	if d.state != "active" || d.permit() != nil || d.groupsStopped {
		return lease.ErrNoLease
	}
	if d.conf.epoch != act.NodeEpoch {
		return lease.ErrNoLease // the epoch that authorized the request has ended
	}
	d.w.e.sleep(d.w.e.between(probeMin, probeMax))
	if d.w.probed(d.n, act.Address, act.Tolerated) {
		return errConflict
	}
	d.losing.Lock() // lease-loss handling waits for this lock, and then removes the address
	defer d.losing.Unlock()
	if d.state != "active" || d.permit() != nil || d.groupsStopped || d.conf.epoch != act.NodeEpoch {
		return lease.ErrNoLease
	}
	d.n.held[act.Address] = true
	d.w.done.Addresses++
	d.w.tell(d.n.name, "has the cluster's address %s", act.Address)
	d.w.checks.address.seen(d.n)
	return nil
}

// drop removes an address from the node.
func (d *noded) drop(address string) error {
	d.addressing.Lock()
	defer d.addressing.Unlock()
	d.losing.Lock()
	defer d.losing.Unlock()
	d.dropNow(address)
	return nil
}

func (d *noded) dropNow(address string) {
	if d.n.held[address] {
		delete(d.n.held, address)
		d.w.tell(d.n.name, "lets the address %s go", address)
	}
}

func (d *noded) dropAddresses() {
	for _, a := range sorted(d.n.held) {
		d.dropNow(a)
	}
}

// address sets, changes or removes the cluster's address.
func (a *admin) address(c *clusterd) {
	ip := append(clusterAddresses, "")[a.w.e.rand.IntN(1+len(clusterAddresses))]
	a.proposeAndLog(c, fmt.Sprintf("gives the cluster the address %q", ip),
		&pb.Command{Kind: &pb.Command_ClusterSet{ClusterSet: &pb.ClusterSet{Address: &ip}}})
}
