package validate

import (
	"fmt"
	"strings"

	"quorate/cluster/api/apipb"
	"quorate/host/disk/iscsi"
)

// twins reports whether a and b, as seen by one node, are two LUNs with the same identity (VPD page 0x83,
// SPC-4 7.8.6) rather than two paths to one LUN: their sizes or serial numbers differ, or one target has
// both.
func twins(a, b *apipb.Lun) bool {
	if a.Size != b.Size || a.Serial != b.Serial {
		return true
	}
	_, here, one, err := iscsi.ParseURL(a.Url)
	_, there, other, err2 := iscsi.ParseURL(b.Url)
	return err == nil && err2 == nil && iscsi.SameName(here, there) && one != other
}

// checkTwins fails a LUN that shares its identity with another LUN. It then returns false, and the LUN must
// not be tested: nodes could refer to different LUNs by the same name.
func (r *run) checkTwins(l *lun) bool {
	var faults []string
	for _, n := range l.seen {
		if other := n.twins[l.id]; other != nil {
			faults = append(faults, fmt.Sprintf("on %s, %s and %s both have the identity %s", n.Name, n.luns[l.id].Url, other.Url, l.id))
		}
	}
	if len(faults) == 0 {
		return true
	}
	l.unfit = "another LUN has the same identity"
	r.add(&apipb.Check{
		Category: Storage, Name: "LUN identities", Subject: l.name(), Result: Failed,
		Text: strings.Join(faults, "; ") + ". A cluster would take one for the other, so neither was tested",
		Advice: "Give each LUN a serial number of its own on the SAN. Linux's own target makes the identity of the hexadecimal digits of the " +
			"serial number: Q0001 and V0001 are the same. If it is one LUN that is mapped twice, remove one mapping.",
	})
	return false
}
