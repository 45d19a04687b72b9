// Package configuration has the pages and forms of the web console for the settings of the cluster as a whole, and its quorum.
package configuration

import "quorate/cluster/console/internal/ui"

// Section lists what the package adds to the console.
var Section = ui.Section{
	Views: map[string]ui.View{
		"/settings": {Build: clusterSettingsPage},
	},
	Wizards: map[string]ui.Wizard{
		"quorum":    setQuorum,
		"cluster":   setCluster,
		"cpu-model": setClusterCPU,
		"upgrade":   upgradeCluster,
	},
}
