package agent

import (
	"context"
	"path/filepath"

	"quorate/node/agent/backupjob"
	"quorate/resources/vm"
)

// backupData gives backup jobs access to this server's VMs.
func (a *Agent) backupData() backupjob.Data {
	return backupjob.Server{
		RunDir: a.Server.Opt.RunDir, Host: a.Host, Home: a.HomeOf, Machine: func(name string) *vm.Machine {
			mc, _ := a.Machine(name).(*vm.Machine)
			return mc
		},
	}
}

func (a *Agent) newBackups() *backupjob.Runner {
	return &backupjob.Runner{Cluster: a.Cluster, DB: a.DB, Clock: a.clock(), Data: a.World.Backups, Log: a.Log}
}

// TrialHost returns a host for VMs that are not part of the cluster, such as the test boot of a backup. The
// agent ignores them.
func (a *Agent) TrialHost() (*vm.Host, error) {
	opt := a.Server.Opt
	logs := opt.MachineLogs
	if logs != "" {
		logs = filepath.Join(logs, ".trials") // not a valid VM name
	}
	return vm.NewHost(vm.Options{
		RunDir: filepath.Join(opt.RunDir, "trials"), LogDir: logs, Accel: opt.Accel, Binary: opt.QEMU, Open: a.Server.openForMachine,
		IsShared: a.Server.files().containsRealPath,
		Log:      a.Log.Named("trial"),
	})
}

// Furnished returns the settings with which a VM would start on this node.
func (a *Agent) Furnished(ctx context.Context, s vm.Settings) vm.Settings {
	return a.effectiveSettings(ctx, s)
}
