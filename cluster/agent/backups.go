package agent

import (
	"quorate/cluster/backupjob"
	"quorate/resources/vm"
)

// backupData reaches this server's machines for their backups.
func (a *Agent) backupData() backupjob.Data {
	return backupjob.Server{Host: a.Host, Folder: a.HomeOf, Machine: func(name string) *vm.Machine {
		mc, _ := a.Machine(name).(*vm.Machine)
		return mc
	}}
}

func (a *Agent) newBackups() *backupjob.Runner {
	return &backupjob.Runner{Cluster: a.Cluster, DB: a.DB, Clock: a.clock(), Data: a.World.Backups, Log: a.Log}
}
