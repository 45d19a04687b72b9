// Package migrations has the pages and forms of the web console for the migrations, their progress and their limits.
package migrations

import "quorate/ui/console/kit"

// Section lists what the package adds to the console.
var Section = kit.Section{
	Views: map[string]kit.View{
		"/migrations": {Build: migrationsPage},
	},
	Wizards: map[string]kit.Wizard{
		"migration-limits": setMigrationLimits,
	},
}
