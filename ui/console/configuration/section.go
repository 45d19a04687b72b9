// Package configuration has the pages and forms of the web console for the settings of the cluster as a whole, and its quorum.
package configuration

import "quorate/ui/console/kit"

// Section lists what the package adds to the console.
var Section = kit.Section{
	Views: map[string]kit.View{
		"/settings": {Build: clusterSettingsPage},
	},
	Wizards: map[string]kit.Wizard{
		"quorum":    setQuorum,
		"cluster":   setCluster,
		"cpu-model": setClusterCPU,
		"upgrade":   upgradeCluster,

		"quorum-force":     forceQuorum,
		"trust-rotate":     rotateTrust,
		"cluster-destroy":  destroyCluster,
		"settings-backup":  backUpSettings,
		"settings-restore": restoreSettings,
		"support-archive":  collectSupportArchive,
		"server-settings":  setServerSettings,
		"ups":              setUPS,
		"ups-remove":       removeUPS,

		"certificate-set":     installCertificate,
		"certificate-request": requestCertificate,
		"certificate-order":   orderCertificate,
		"certificate-remove":  removeCertificate,
	},
}
