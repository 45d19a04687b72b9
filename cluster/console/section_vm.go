package console

import (
	"context"
	"net/http"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
)

// vmViews are the pages of VMs.
var vmViews = map[string]view{
	"/machines": {"machines.html", machines},
	"/machine":  {"machine.html", machine},
	"/screen":   {"remote.html", screen},
	"/serial":   {"remote.html", serial},
}

// vmRoutes adds the routes of VMs that are not pages.
func (c *Console) vmRoutes(m *http.ServeMux) {
	for path, to := range remotes {
		m.HandleFunc("GET "+path+"/data", c.join(to))
	}
}

func vmWizards() map[string]wizard {
	return map[string]wizard{
		"machine":    newMachine,
		"import":     importMachine,
		"protect":    protectMachine,
		"delete":     deleteMachine,
		"move":       moveStorage,
		"checkpoint": newCheckpoint,
	}
}

// vmActs are the buttons of VMs.
var vmActs = map[string]action{
	"start": {"vm start", "%s was told to start.", ofGroup, start},
	"stop":  {"vm stop", "%s was told to shut down.", ofGroup, stop},
	"save": {"vm save", "%s was told to save its memory.", ofGroup, func(ctx context.Context, api service, on, _ string) error {
		_, err := api.VmSave(ctx, connect.NewRequest(&apipb.VmSaveRequest{Name: on}))
		return err
	}},
	"migrate": {"live-migrate", "%s was told to move.", ofGroup, migrate},
	"off": {"vm stop --hard", "%s was switched off.", ofGroup, func(ctx context.Context, api service, on, _ string) error {
		_, err := api.VmStop(ctx, connect.NewRequest(&apipb.VmStopRequest{Name: on, Hard: true}))
		return err
	}},
	"cancel": {"migration cancel", "The migration of %s was cancelled.", ofGroup, func(ctx context.Context, api service, on, _ string) error {
		_, err := api.MigrationCancel(ctx, connect.NewRequest(&apipb.MigrationCancelRequest{Vm: on}))
		return err
	}},
	"backup":            {"backup run", "A backup of %s was queued.", ofAny, backUp},
	"backup-cancel":     {"backup cancel", "The backup of %s was cancelled.", ofAny, cancelBackup},
	"checkpoint-revert": {"checkpoint revert", "%s was reverted to the checkpoint.", ofGroup, revertCheckpoint},
	"checkpoint-delete": {"checkpoint delete", "The checkpoint of %s was deleted.", ofGroup, deleteCheckpoint},
}
