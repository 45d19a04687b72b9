package agent

import (
	"context"
	"path/filepath"

	"quorate/cluster/backupjob"
	"quorate/resources/vm"
)

// backupData reaches this server's machines for their backups.
func (a *Agent) backupData() backupjob.Data {
	return backupjob.Server{Targets: backupjob.Targets{RunDir: a.Server.Opt.RunDir}, Host: a.Host, Home: a.HomeOf, Machine: func(name string) *vm.Machine {
		mc, _ := a.Machine(name).(*vm.Machine)
		return mc
	}}
}

func (a *Agent) newBackups() *backupjob.Runner {
	return &backupjob.Runner{Cluster: a.Cluster, DB: a.DB, Clock: a.clock(), Data: a.World.Backups, Log: a.Log}
}

// TrialHost runs machines that the cluster does not know, such as a backup whose start is tried. The agent
// does not see them.
func (a *Agent) TrialHost() (*vm.Host, error) {
	opt := a.Server.Opt
	logs := opt.MachineLogs
	if logs != "" {
		logs = filepath.Join(logs, ".trials") // which is no machine's name
	}
	return vm.NewHost(vm.Options{RunDir: filepath.Join(opt.RunDir, "trials"), LogDir: logs, Accel: opt.Accel, Binary: opt.QEMU, Open: a.Server.openForMachine, Log: a.Log.Named("trial")})
}

// Furnished returns the settings with which a machine would start on this node.
func (a *Agent) Furnished(ctx context.Context, s vm.Settings) vm.Settings { return a.furnished(ctx, s) }
