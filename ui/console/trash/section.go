// Package trash has the pages and forms of the web console for the trash.
package trash

import "quorate/ui/console/kit"

// Section lists what the package adds to the console.
var Section = kit.Section{
	Views: map[string]kit.View{
		"/trash": {Build: trashPage},
	},
	Wizards: map[string]kit.Wizard{
		"trash-restore": restoreFromTrash,
		"trash-empty":   emptyTrash,
		"trash-keep":    setTrashTime,
	},
}
