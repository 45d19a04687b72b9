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
	"/media":    {"media.html", mediaPage},
	"/screen":   {"remote.html", screen},
	"/serial":   {"remote.html", serial},
}

// vmRoutes adds the routes of VMs that are not pages.
func (c *Console) vmRoutes(m *http.ServeMux) {
	for path, to := range remotes {
		m.HandleFunc("GET "+path+"/data", c.join(to))
	}
	m.HandleFunc("GET /machine/screenshot", c.signedIn(c.screenshot))
	m.HandleFunc("POST "+uploadBeginPath, c.uploadRoute(c.beginUpload))
	m.HandleFunc("POST "+uploadChunkPath, c.uploadRoute(c.writeUpload))
	m.HandleFunc("POST "+uploadFinishPath, c.uploadRoute(c.finishUpload))
}

func vmWizards() map[string]wizard {
	return map[string]wizard{
		"machine":    newMachine,
		"import":     importMachine,
		"protect":    protectMachine,
		"delete":     deleteMachine,
		"move":       moveStorage,
		"checkpoint": newCheckpoint,

		"vm-size": setVMSize, "vm-notes": setVMNotes, "vm-boot": setVMBoot, "vm-firmware": setVMFirmware, "vm-cd": changeVMCD,
		"vm-failover": setVMFailover, "vm-watch": setVMWatch,
		"vm-disk-add": addVMDisk, "vm-disk-grow": growVMDisk, "vm-disk-set": setVMDisk, "vm-disk-remove": removeVMDisk,
		"vm-nic-add": addVMNIC, "vm-nic-set": setVMNIC, "vm-nic-remove": removeVMNIC,
		"vm-clone": cloneVM, "vm-rename": renameVM, "vm-template": convertVMTemplate, "vm-remove": removeVM,
		"vm-start": startVM, "vm-start-anyway": startVMAnyway,
		"vm-migrate": migrateVM, "vm-owner": changeVMOwner, "vm-keys": sendVMKeys,
		"vm-revert": revertVM, "vm-checkpoints-delete": deleteVMCheckpoints,
		"vms-start": startSelectedVMs, "vms-stop": stopSelectedVMs, "vms-migrate": migrateSelectedVMs, "vms-backup": backUpSelectedVMs,
		"vms-tag":      tagSelectedVMs,
		"media-remove": removeMedium, "upload-discard": discardUpload,
	}
}

// vmActs are the buttons of VMs.
var vmActs = map[string]action{
	"start": {"vm start", "%s was told to start.", ofGroup, startOrAsk},
	"stop":  {"vm shutdown", "%s was told to shut down.", ofGroup, shutDown},
	"save": {"vm save", "%s was told to save its memory.", ofGroup, func(ctx context.Context, api service, on, _ string) error {
		_, err := api.VmSave(ctx, connect.NewRequest(&apipb.VmSaveRequest{Name: on}))
		return err
	}},
	"migrate":  {"live-migrate", "%s was told to move.", ofGroup, migrate},
	"off":      {"vm stop --hard", "%s was switched off.", ofGroup, switchOff},
	"task-off": {"vm stop --hard", "%s was switched off.", ofAny, switchOffInTask},
	"cancel": {"migration cancel", "The migration of %s was cancelled.", ofGroup, func(ctx context.Context, api service, on, _ string) error {
		_, err := api.MigrationCancel(ctx, connect.NewRequest(&apipb.MigrationCancelRequest{Vm: on}))
		return err
	}},
	"backup":            {"backup run", "A backup of %s was queued.", ofAny, backUp},
	"backup-cancel":     {"backup cancel", "The backup of %s was cancelled.", ofAny, cancelBackup},
	"checkpoint-revert": {"checkpoint revert", "%s was reverted to the checkpoint.", ofGroup, revertCheckpoint},
	"checkpoint-delete": {"checkpoint delete", "The checkpoint of %s was deleted.", ofGroup, deleteCheckpoint},
	"vm-restart":        {"vm restart", "%s was told to restart.", ofGroup, controlVM("restart")},
	"vm-reset":          {"vm reset", "%s was told to reset.", ofGroup, controlVM("reset")},
	"vm-pause":          {"vm pause", "%s was told to pause.", ofGroup, controlVM("pause")},
	"vm-resume":         {"vm resume", "%s was told to resume.", ofGroup, controlVM("resume")},
	"vm-discard":        {"vm discard-state", "The saved state of %s was discarded.", ofGroup, discardSavedState},
	"vm-move-cancel":    {"vm move-storage", "The move of %s was cancelled.", ofGroup, cancelStorageMove},
}

func controlVM(operation string) func(ctx context.Context, api service, on, _ string) error {
	return func(ctx context.Context, api service, on, _ string) error {
		_, err := api.VmControl(ctx, connect.NewRequest(&apipb.VmControlRequest{Name: on, Operation: operation}))
		return err
	}
}

func discardSavedState(ctx context.Context, api service, on, _ string) error {
	_, err := api.VmDiscardState(ctx, connect.NewRequest(&apipb.VmDiscardStateRequest{Name: on}))
	return err
}
