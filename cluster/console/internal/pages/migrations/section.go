// Package migrations has the pages and forms of the web console for the migrations, their progress and their limits.
package migrations

import "quorate/cluster/console/internal/ui"

// Section lists what the package adds to the console.
var Section = ui.Section{
	Views: map[string]ui.View{
		"/migrations": {Build: migrationsPage},
	},
	Wizards: map[string]ui.Wizard{
		"migration-limits": setMigrationLimits,
	},
}
