// Package networks has the pages and forms of the web console for the networks of the cluster, its servers and its VMs.
package networks

import "quorate/ui/console/kit"

// Section lists what the package adds to the console.
var Section = kit.Section{
	Views: map[string]kit.View{
		"/networks":     {Build: networks},
		"/network-plan": {Build: planPage},
	},
	Wizards: map[string]kit.Wizard{
		"network":     setNetwork,
		"vnet":        setVirtualNetwork,
		"vnet-remove": removeVirtualNetwork,

		"network-plan":        applyPlan,
		"network-plan-remove": removePlan,
		"network-detect":      detectCabling,
	},
}
