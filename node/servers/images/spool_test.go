package images

import (
	"fmt"
	"testing"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/host/boot/osimage"
)

func TestSpoolKeepsOnlyWhatIsNeeded(t *testing.T) {
	s := &spool{dir: t.TempDir()}
	has := func(err error, want string) {
		t.Helper()
		if got := fmt.Sprint(s.files()); err != nil || got != want {
			t.Fatalf("the spool has %s (%v), want %s", got, err, want)
		}
	}
	u := &pb.Update{State: pb.UpdateState_UPDATE_STATE_STOPPED, Image: &pb.ImageChange{Upload: "A"}}
	state := &pb.State{Cluster: &pb.Cluster{Update: u}}
	_, err := s.begin("A", 0, "")
	has(err, "[A.spooled]")
	for _, id := range []string{"B", "C"} {
		_, err = s.begin(id, 0, "A")
		has(err, "[A.spooled "+id+".spooled]")
	}
	has(s.sweep(state, time.Now()), "[A.spooled C.spooled]")
	has(s.sweep(state, time.Now().Add(uploadLife+time.Second)), "[A.spooled]")
	u.State = pb.UpdateState_UPDATE_STATE_CANCELLED
	has(s.sweep(state, time.Now()), "[]")
}

func TestSpoolRefusesBadUploadsAtOnce(t *testing.T) {
	s := &spool{dir: t.TempDir()}
	for id, size := range map[string]int64{"a/b": 1, "": 1, "USED": 1, "A": osimage.MaxSize + 1, "B": -1} {
		if _, err := s.begin(id, size, "USED"); err == nil {
			t.Errorf("the upload %q of %d bytes has begun", id, size)
		}
	}
	for offset, size := range map[int64]int{-1: 1, 1: 1, 0: ChunkSize} {
		if _, err := s.begin("A", osimage.MaxSize, ""); err != nil {
			t.Fatal(err)
		}
		if _, err := s.write("A", offset, make([]byte, size), nil); err == nil || len(s.files()) > 0 {
			t.Errorf("%d zeros at %d: got %v, and %v is left", size, offset, err, s.files())
		}
	}
}
