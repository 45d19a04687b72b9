package hardware

import (
	"context"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// Bonds reports each member of a bond that has no link or, with 802.3ad, is outside the active aggregator. Detail is the member's
// name. The findings are severe if the bond has no working member. A bond that an administrator has set down is ignored.
func (s Server) Bonds(ctx context.Context) (Result, error) {
	return s.runCheck(ctx, "bonds", func(context.Context) (Result, error) {
		names, err := listNames(s.path("/sys/class/net"), "")
		var result Result
		for _, name := range names {
			dir := s.path("/sys/class/net", name)
			// The list of members can be longer than the limit of readText.
			list, _ := os.ReadFile(dir + "/bonding/slaves")
			members := strings.Fields(string(list))
			if len(members) == 0 || readNumber(dir, "flags")&unix.IFF_UP == 0 {
				continue
			}
			result.Present = true
			failed := s.failedBondMembers(dir, members)
			for _, member := range failed {
				result.Findings = append(result.Findings,
					Finding{Kind: BondDegraded, Part: name, Detail: member, Severe: len(failed) == len(members)})
			}
		}
		return result, err
	})
}

// failedBondMembers reads the attributes of Linux's drivers/net/bonding/bond_sysfs_slave.c.
func (s Server) failedBondMembers(bondDir string, members []string) []string {
	aggregator := readText(bondDir, "bonding/ad_aggregator") // empty in modes other than 802.3ad
	var failed []string
	for _, member := range members {
		dir := s.path("/sys/class/net", member)
		// Without link monitoring, mii_status is always "up". With ARP monitoring, it can be "down" despite a carrier.
		hasLink := readText(dir, "bonding_slave/mii_status") == "up" && readNumber(dir, "carrier") == 1
		aggregated := aggregator == "" || readText(dir, "bonding_slave/ad_aggregator_id") == aggregator
		if !hasLink || !aggregated {
			failed = append(failed, member)
		}
	}
	return failed
}
