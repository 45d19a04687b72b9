// Package placement has the pages and forms of the web console for capacity, quotas, placement rules and load balancing.
package placement

import "quorate/ui/console/kit"

// Section lists what the package adds to the console.
var Section = kit.Section{
	Views: map[string]kit.View{
		"/placement": {Build: placementPage},
	},
	Wizards: map[string]kit.Wizard{
		"placement":    setPlacement,
		"quota":        setQuota,
		"quota-remove": removeQuota,
		"rule":         setRule,
		"rule-remove":  removeRule,
		"balance":      setBalance,
		"balance-run":  runBalance,
	},
}
