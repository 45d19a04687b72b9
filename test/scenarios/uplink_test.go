package scenarios

import (
	"time"

	"quorate/cluster"
	"quorate/test/stage"
)

func uplinkScenarios() []scenario {
	return []scenario{{
		name: "uplink-lost", story: "the VM network of s1 loses its only cable, and the VM migrates to s2; then the uplink of s2 is " +
			"removed too, and the VM keeps running there until s1 has the network again", nodes: 2, fresh: true,
		play: uplinkLost,
	}}
}

func uplinkLost(s *stage.Stage) {
	for _, node := range s.Lab.Nodes() {
		// The uplink is a macvlan on a veth, whose other end stands for the switch.
		s.MustSh(node, `set -e; ip link add wire type veth peer name switch; ip link add nic link wire type macvlan
			ip link add vms type bridge; ip link set nic master vms; for l in wire switch nic vms; do ip link set $l up; done`)
	}
	s.Create()
	s.Furnish()
	s.Must("s1", "vnet", "add", "LAN", "--bridge", "vms")
	s.Must("s1", "vm", "nic", "add", stage.Machine, "--network", "LAN")
	status := []string{"status"}

	_, _, epoch := s.MustStatus("s1").Owner()
	cut := time.Now()
	s.MustSh("s1", "ip link set switch down")
	printsAll(s, status, "s1 has lost the uplink of a VM network", "no carrier on any uplink (nic)", stage.Machine+" cannot reach a network")
	s.Tell("%s", s.Must("s1", status...))
	s.MovedTo("s2", epoch)
	if waited := time.Since(cut); waited < cluster.UplinkPatience {
		s.Fatalf("the VM migrated %v after the cut, want at least %v", waited, cluster.UplinkPatience)
	}
	s.Counts()
	refusedOnS1(s, "would lose a network", "live-migrate", stage.Machine, "--to", "s1")

	_, _, epoch = s.MustStatus("s1").Owner()
	s.MustSh("s2", "ip link set nic nomaster")
	printsAll(s, status, "no longer has an uplink (it had nic)", "the VM stays on its node")
	s.Tell("%s", s.Must("s1", status...))
	s.Counts()
	s.MustSh("s1", "ip link set switch up")
	s.MovedTo("s1", epoch)
	s.Counts()

	s.MustSh("s2", "ip link set nic master vms")
	printsAll(s, []string{"events"}, "s1 has lost the VM network LAN", "s1 has the VM network LAN again", "s2 has the VM network LAN again",
		"will migrate from s2 to s1: s2 has lost the uplink of the network LAN")
	s.Healthy()
}
