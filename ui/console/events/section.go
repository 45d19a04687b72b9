// Package events has the pages and forms of the web console for events, failovers and notifications.
package events

import (
	"embed"

	"quorate/ui/console/kit"
)

//go:embed *.html
var templates embed.FS

// Section lists what the package adds to the console.
var Section = kit.Section{
	Views: map[string]kit.View{
		"/events":        {File: "events.html", Build: events},
		"/event":         {File: "event.html", Build: event},
		"/failovers":     {Build: failoversPage},
		"/failover":      {Build: failoverPage},
		"/notifications": {Build: notificationsPage},
	},
	Wizards: map[string]kit.Wizard{
		"notify-mail":    notifyByMail,
		"notify-webhook": notifyByWebhook,
		"notify-set":     changeNotification,
		"notify-test":    testNotification,
		"notify-remove":  removeNotification,
		"note":           addNote,
	},
	Templates: templates,
}
