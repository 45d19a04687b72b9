// Package placement has the pages and forms of the web console for capacity, quotas, placement rules and load balancing.
package placement

import "quorate/cluster/console/internal/ui"

// Section lists what the package adds to the console.
var Section = ui.Section{
	Views: map[string]ui.View{
		"/placement": {Build: placementPage},
	},
	Wizards: map[string]ui.Wizard{
		"placement":    setPlacement,
		"quota":        setQuota,
		"quota-remove": removeQuota,
		"rule":         setRule,
		"rule-remove":  removeRule,
		"balance":      setBalance,
		"balance-run":  runBalance,
	},
}
