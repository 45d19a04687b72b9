package trio

import (
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
)

func TestContentsOfAVolumeNeedARoleForTheCluster(t *testing.T) {
	t.Parallel()
	c := withTeams(t, smallCluster(t, 1))
	c.create("app", "blue")
	request := &apipb.VolumeContentsRequest{Volume: "volume1"}
	contents, err := c.userWith("rita", "reader", "").Space.VolumeContents(t.Context(), connect.NewRequest(request))
	c.must(nil, err)
	if all := contents.Msg.Contents; len(all) == 0 || all[0].Name != "app" || contents.Msg.Promised == 0 {
		t.Errorf("the volume has %v, want app with its disk", contents.Msg)
	}
	if _, err := c.red.Space.VolumeContents(t.Context(), connect.NewRequest(request)); connect.CodeOf(err) != connect.CodePermissionDenied {
		t.Errorf("a user by tag gets %v, want a refusal", err)
	}
}
