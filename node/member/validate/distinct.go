package validate

import (
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"quorate/cluster/api/apipb"
)

// SameServer reports whether two descriptions come from the same running clusterd. Two servers cloned from
// one image can be identical in everything else.
func SameServer(a, b *apipb.NodeDescription) bool {
	if a.Instance != "" && b.Instance != "" {
		return a.Instance == b.Instance
	}
	// A version that reports no instance: compare the addresses, which no two servers share.
	return a.Fingerprint != "" && a.Fingerprint == b.Fingerprint && a.Name == b.Name &&
		slices.EqualFunc(a.Addresses, b.Addresses, func(x, y *apipb.Address) bool { return proto.Equal(x, y) })
}

// Shared lists the identifiers that two servers share although each needs its own, with a remedy. Servers
// that were cloned from one image share all of them.
func Shared(a, b *apipb.NodeDescription) []string {
	var out []string
	both := func(x, y, what, remedy string) {
		if x != "" && strings.EqualFold(x, y) {
			out = append(out, fmt.Sprintf("%s and %s have the same %s: %s", a.Name, b.Name, what, remedy))
		}
	}
	both(a.Fingerprint, b.Fingerprint, "identity",
		"on the copy, which must not be in a cluster, stop clusterd and noded, delete /var/lib/quorate, and start both again")
	// Two hosts with one machine-id get the same address from DHCP, and share a journal (machine-id(5)).
	both(a.Machine, b.Machine, "machine-id",
		"on the copy, run `rm /etc/machine-id && systemd-machine-id-setup` and restart that server")
	// A target identifies a session by the initiator's name and session identifier, and ends it
	// when the same initiator logs in again (RFC 7143 6.3.5). So servers with the same name end
	// each other's sessions.
	both(a.Initiator, b.Initiator, "iSCSI name "+a.Initiator,
		"set a different name on one of them, as `initiator:` in /etc/quorate/noded.yaml, restart clusterd and noded there, "+
			"and allow that name on the SAN")
	// Reservations of NVMe belong to the host ID, so such servers could not fence each other.
	for _, id := range a.NvmeHostIds {
		if slices.Contains(b.NvmeHostIds, id) {
			both(id, id, "NVMe host ID "+id, "on one of them, write a new UUID to /etc/nvme/hostid and a new name to /etc/nvme/hostnqn, "+
				"allow that name on the SAN, and connect again")
		}
	}
	return out
}

// namedTwice returns an error if a server was named twice. Testing a server against itself would wrongly show
// that reservations do not block writes.
func (r *run) namedTwice() error {
	for i, a := range r.nodes {
		for _, b := range r.nodes[i+1:] {
			if SameServer(a.desc, b.desc) {
				return fmt.Errorf("%s and %s are the same server, %s: name each server once with --node", a.given, b.given, a.desc.Name)
			}
		}
	}
	return nil
}

// checkDistinct reports servers that share an identifier.
func (r *run) checkDistinct() {
	var faults []string
	for i, a := range r.nodes {
		for _, b := range r.nodes[i+1:] {
			faults = append(faults, Shared(a.desc, b.desc)...)
		}
	}
	c := &apipb.Check{
		Category: System, Name: "Identities", Subject: r.names(),
		Advice: "Servers that were copied from one image each need their own identity, machine-id and iSCSI name: " +
			"follow the instructions beside each finding.",
	}
	c.Result, c.Text = grade(Failed, faults, "every node has its own identity, machine-id and iSCSI name")
	r.add(c)
}
