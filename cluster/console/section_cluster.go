package console

import (
	"context"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
)

// clusterViews are the pages of the cluster as a whole.
var clusterViews = map[string]view{
	"/{$}":      {"summary.html", summary},
	"/nodes":    {"nodes.html", nodes},
	"/node":     {"node.html", node},
	"/storage":  {"storage.html", storage},
	"/events":   {"events.html", events},
	"/event":    {"event.html", event},
	"/job":      {"job.html", jobPage},
	"/groups":   {"groups.html", groups},
	"/group":    {"group.html", group},
	"/networks": {"panels.html", networks},
	"/tasks":    {"panels.html", tasksPage},
	"/backups":  {"panels.html", backupsPage},
	"/points":   {"panels.html", pointsPage},
	"/replicas": {"panels.html", replicasPage},
	"/replica":  {"panels.html", replicaPage},
	"/trash":    {"panels.html", trashPage},

	"/placement":     {"panels.html", placementPage},
	"/migrations":    {"panels.html", migrationsPage},
	"/failovers":     {"panels.html", failoversPage},
	"/failover":      {"panels.html", failoverPage},
	"/notifications": {"panels.html", notificationsPage},
	"/fencing":       {"panels.html", fencingPage},
	"/maintenance":   {"panels.html", maintenancePage},
	"/settings":      {"panels.html", clusterSettingsPage},
	"/volume":        {"panels.html", volumePage},
	"/san":           {"panels.html", sanPage},
	"/what-if":       {"what_if.html", whatIfPage},
}

func clusterWizards() map[string]wizard {
	return map[string]wizard{
		"volume":           newVolume,
		"quorum":           setQuorum,
		"drain":            drainNode,
		"resume":           resumeNode,
		"network":          setNetwork,
		"node":             addNode,
		"validate":         validateCluster,
		"verify":           verifyPoint,
		"restore":          restoreInPlace,
		"restore-copy":     restoreCopy,
		"restore-disk":     restorePointDisk,
		"attach":           attachPoint,
		"unlock":           unlockPoint,
		"backup-report":    setBackupReport,
		"site-failover":    failOverSite,
		"job-cancel":       cancelJob,
		"restore-deleted":  restoreDeleted,
		"point-remove":     removePoint,
		"fetch":            fetchPoint,
		"schedule":         setSchedule,
		"schedule-remove":  removeSchedule,
		"target":           setTarget,
		"target-remove":    removeTarget,
		"backup-run":       runBackups,
		"backups-cancel":   cancelBackups,
		"replicate":        replicateVM,
		"replica-sync":     syncReplica,
		"replica-disable":  disableReplica,
		"replica-failover": failOverReplica,
		"replica-test":     testReplica,
		"peer":             setPeer,
		"peer-remove":      removePeer,
		"peer-confirm":     confirmPeer,
		"trash-restore":    restoreFromTrash,
		"trash-keep":       setTrashTime,

		"placement":        setPlacement,
		"quota":            setQuota,
		"quota-remove":     removeQuota,
		"rule":             setRule,
		"rule-remove":      removeRule,
		"balance":          setBalance,
		"balance-run":      runBalance,
		"migration-limits": setMigrationLimits,

		"notify-mail":    notifyByMail,
		"notify-webhook": notifyByWebhook,
		"notify-test":    testNotification,
		"notify-remove":  removeNotification,
		"note":           addNote,

		"node-set":     setNode,
		"fence":        setFence,
		"fence-remove": removeFence,
		"fence-test":   testFences,
		"fence-now":    fenceNow,

		"disarm":          disarmCluster,
		"arm":             armCluster,
		"shutdown":        shutDownCluster,
		"shutdown-cancel": cancelShutdown,
		"update-cancel":   cancelUpdate,
		"cluster":         setCluster,
		"cpu-model":       setClusterCPU,
		"upgrade":         upgradeCluster,

		"volume-directory": addDirectoryVolume,
		"volume-grow":      growVolume,
		"volume-check":     checkVolume,
		"volume-close":     closeVolume,
		"volume-open":      openVolume,
		"volume-remove":    removeVolume,
		"volume-warn":      setVolumeWarnings,
		"volume-unmap":     setVolumeUnmap,
		"san-login":        logInToSAN,
		"disk-add":         addDisks,

		"vnet":        setVirtualNetwork,
		"vnet-remove": removeVirtualNetwork,

		"group":           createGroup,
		"group-remove":    removeGroup,
		"group-policy":    setGroupPolicy,
		"resource":        setResource,
		"resource-remove": removeResource,
	}
}

// clusterActs are the buttons of groups, nodes and volumes.
var clusterActs = map[string]action{
	"task-cancel": {"task cancel", "The task of %s was told to stop.", ofAny, cancelTask},
	"group-start": {"group start", "%s was told to start.", ofGroup, start},
	"group-stop":  {"group stop", "%s was told to stop.", ofGroup, stop},
	"give": {"group move", "%s was told to move.", ofGroup, func(ctx context.Context, api service, on, to string) error {
		_, err := api.GroupMove(ctx, connect.NewRequest(&apipb.GroupMoveRequest{Name: on, To: to}))
		return err
	}},
	"clear": {"node quarantine clear", "The quarantine of %s was ended.", ofNode, func(ctx context.Context, api service, on, _ string) error {
		_, err := api.QuarantineClear(ctx, connect.NewRequest(&apipb.QuarantineClearRequest{Node: on}))
		return err
	}},
	"coordinate": {"csv move", "%s got another coordinator.", ofVolume, func(ctx context.Context, api service, on, to string) error {
		_, err := api.CsvMove(ctx, connect.NewRequest(&apipb.CsvMoveRequest{Volume: on, To: to}))
		return err
	}},
}
