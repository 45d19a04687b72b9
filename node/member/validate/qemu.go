package validate

import (
	"fmt"
	"strings"

	"quorate/cluster/api/apipb"
)

// checkQEMUBuilds warns of devices that a node's QEMU lacks. Missing features that have a fallback are only mentioned.
func (r *run) checkQEMUBuilds(found surveys) {
	var faults, limits, asked []string
	for _, n := range r.nodes {
		build := found.of[n].GetQemu()
		if build != nil {
			asked = append(asked, n.Name)
		}
		for _, what := range build.GetMissing() {
			faults = append(faults, fmt.Sprintf("QEMU on %s lacks %s", n.Name, what))
		}
		for _, what := range build.GetLimits() {
			limits = append(limits, fmt.Sprintf("QEMU on %s lacks %s", n.Name, what))
		}
	}
	if len(asked) == 0 {
		return
	}
	c := &apipb.Check{
		Category: System, Name: "QEMU features", Subject: strings.Join(asked, ", "),
		Advice: "Install your distribution's complete QEMU with its device modules, or give the VMs other hardware.",
	}
	c.Result, c.Text = grade(Warning, faults, "QEMU has all devices that VMs use")
	c.Text = strings.Join(append([]string{c.Text}, limits...), "; ")
	r.add(c)
}
