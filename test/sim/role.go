package sim

import (
	"fmt"
	"time"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/mutant"
	"quorate/resources"
)

// A role is a group of resources, simulated as a process without a cluster volume. If noded hangs, only
// killing the process prevents harm. As with VMs, only one instance may run at a time (machineCheck). A role
// has its own LUN, of which only reachability is simulated.

// hasRoles reports whether the cluster has resource groups.
func (w *world) hasRoles() bool { return w.opt.Theme == "roles" }

// ownLUN is the identity of a role's LUN.
func ownLUN(role string) string { return "naa.own-" + role }

// addRole adds a resource group with a service and a LUN. disk is the LUN's number among the cluster's disks.
func addRole(do func(*pb.Command), name string, owner uint64, disk int) {
	do(&pb.Command{Kind: &pb.Command_DiskAdd{DiskAdd: &pb.DiskAdd{Disk: &pb.Disk{Id: ownLUN(name), Size: volumeSize}}}})
	do(&pb.Command{Kind: &pb.Command_GroupAdd{GroupAdd: &pb.GroupAdd{Group: &pb.Group{Name: name, Type: cluster.TypeRole, Owner: owner}}}})
	do(&pb.Command{Kind: &pb.Command_ResourceSet{ResourceSet: &pb.ResourceSet{Group: name, Add: true, Resource: &pb.Resource{
		Name: "web", Type: resources.TypeService, Settings: map[string]string{"start": "web"},
	}}}})
	do(&pb.Command{Kind: &pb.Command_ResourceSet{ResourceSet: &pb.ResourceSet{Group: name, Add: true, Resource: &pb.Resource{
		Name: "data", Type: resources.TypeDisk, Settings: map[string]string{"lun": fmt.Sprintf("Cluster Disk %d", disk), "mount": "/srv/" + name},
	}}}})
}

// unreached returns the resource groups' LUNs to which a node has no path.
func (n *node) unreached() (out []string) {
	if n.cutOff {
		for _, name := range n.w.groups[1:] { // the first group is a VM
			out = append(out, ownLUN(name))
		}
	}
	return out
}

// cutLUNs cuts a node's paths to the groups' LUNs. Services that use them fail after the path timeout.
func (n *node) cutLUNs() (restore func()) {
	n.cutOff = true
	n.w.e.after(n.w.profile.PathLost, nil, func() {
		if n.cutOff {
			n.quitRoles()
		}
	})
	return func() { n.cutOff = false }
}

// isRole reports whether a process belongs to a resource group rather than a VM.
func (m *machine) isRole() bool { return m.volume == "" }

// hold simulates the holder process, to which noded reports the lease. When the lease expires, the holder
// kills the services, whatever noded does.
func (n *node) hold(until time.Duration) {
	n.holds = until
	if !n.w.hasRoles() || n.holding {
		return
	}
	n.holding = true
	n.w.e.after(n.real(until-n.mono())+time.Microsecond, nil, func() {
		n.holding = false
		if n.holds > n.mono() {
			n.hold(n.holds)
			return
		}
		n.endRoles()
	})
}

// endRoles kills a node's services. On a frozen node that happens when it wakes.
func (n *node) endRoles() {
	if n.frozen || !n.powered || mutant.On("services outlive the lease") {
		return
	}
	n.quitRoles()
}

func (n *node) quitRoles() {
	for _, m := range append([]*machine(nil), n.machines...) {
		if m.isRole() {
			m.quit()
		}
	}
}
