package cluster

import (
	"testing"

	pb "quorate/cluster/clusterpb"
)

func TestMachineThatIsPausedOnAFullVolumeMovesToAnother(t *testing.T) {
	d := twoVolumes(t)
	d.s.Groups["sql"].Status.State = pb.GroupState_GROUP_STATE_PAUSED
	if res := d.do(storageStart("Volume2")); res.Code == pb.Code_CODE_OK {
		t.Fatal("a storage move was accepted for a VM that is paused although its volume is not full")
	}
	d.s.Volumes["Volume1"].Full = true
	d.must(storageStart("Volume2"))
	only[MoveStorage](t, d.storageActs(2, &LocalMachine{Paused: "io-error"}))
}
