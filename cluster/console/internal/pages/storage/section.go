// Package storage has the pages and forms of the web console for volumes, disks and the SAN.
package storage

import (
	"context"
	"embed"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/console/internal/i18n"
	"quorate/cluster/console/internal/ui"
)

//go:embed *.html
var templates embed.FS

// Section lists what the package adds to the console.
var Section = ui.Section{
	Views: map[string]ui.View{
		"/storage": {File: "storage.html", Build: storage},
		"/volume":  {Build: volumePage},
		"/needs":   {Build: needsPage},
		"/san":     {Build: sanPage},
	},
	Wizards: map[string]ui.Wizard{
		"volume":           newVolume,
		"volume-directory": addDirectoryVolume,
		"volume-grow":      growVolume,
		"volume-check":     checkVolume,
		"volume-close":     closeVolume,
		"volume-open":      openVolume,
		"volume-remove":    removeVolume,
		"volume-drain":     drainVolume,
		"peer-volume":      movePeer,
		"volume-warn":      setVolumeWarnings,
		"volume-unmap":     setVolumeUnmap,
		"san-login":        logInToSAN,
		"san-logout":       logOutOfSAN,
		"disk-add":         addDisks,
		"disk-remove":      removeDisk,
	},
	Acts: map[string]ui.Action{
		"coordinate": {
			Command: "csv move", Does: i18n.Say("%s got another coordinator."), State: ui.OfVolume,
			Do: func(ctx context.Context, api ui.Service, on, to string) error {
				_, err := api.CsvMove(ctx, connect.NewRequest(&apipb.CsvMoveRequest{Volume: on, To: to}))
				return err
			},
		},
	},
	Templates: templates,
	Sample:    func(_ context.Context, s *ui.Server, _ time.Time) { speedsNow(s) }, // so that the first page has speeds
}
