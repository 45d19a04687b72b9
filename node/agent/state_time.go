package agent

import (
	"time"

	pb "quorate/cluster/clusterpb"
)

// slowestStateRate is the lowest rate at which a state is expected to be saved or loaded, in MiB/s: ten VMs that
// share 1 Gbit/s to the SAN. A transfer that stalls fails much earlier, in resources/vm.
const slowestStateRate = 10

// StateTime returns the timeout for saving or loading the state of a VM.
func (a *Agent) StateTime(name string) (limit time.Duration) {
	a.DB.View(func(s *pb.State) { limit = stateTime(s.Groups[name].GetMemoryMib()) })
	return limit
}

// VolumeStateTime returns the timeout for saving all VMs of a volume.
func (a *Agent) VolumeStateTime(volume string) time.Duration {
	var memoryMiB uint64
	a.DB.View(func(s *pb.State) {
		for _, g := range s.Groups {
			if g.Volume == volume {
				memoryMiB += g.MemoryMib
			}
		}
	})
	return stateTime(memoryMiB)
}

func stateTime(memoryMiB uint64) time.Duration {
	return StateTimeout + time.Duration(memoryMiB/slowestStateRate)*time.Second
}
