// Package sites has the pages and forms of the web console for replicas and the other clusters.
package sites

import "quorate/ui/console/kit"

// Section lists what the package adds to the console.
var Section = kit.Section{
	Views: map[string]kit.View{
		"/replicas": {Build: replicasPage},
		"/replica":  {Build: replicaPage},
	},
	Wizards: map[string]kit.Wizard{
		"peer-enroll":      invitePeer,
		"peer-add":         acceptPeer,
		"site-failover":    failOverSite,
		"replicate":        replicateVM,
		"replica-sync":     syncReplica,
		"replica-disable":  disableReplica,
		"replica-failover": failOverReplica,
		"replica-test":     testReplica,
		"peer":             setPeer,
		"peer-remove":      removePeer,
		"peer-confirm":     confirmPeer,
	},
}
