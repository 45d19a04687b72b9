package media

import (
	"fmt"
	"strings"
	"testing"
)

func TestUnfinishedUploadsAreLimitedForEachUser(t *testing.T) {
	s := Store{Folder: t.TempDir()}
	var err error
	for i := 0; i < 100 && err == nil; i++ {
		_, err = s.Resume("oleg", fmt.Sprintf("%d.iso", i), 1, false)
	}
	if err == nil || !strings.Contains(err.Error(), "the limit for a user") {
		t.Errorf("one user's last upload = %v, want a refusal that names the limit", err)
	}
	for _, user := range []string{"oleg", "anna"} { // the first continues an upload
		if _, err := s.Resume(user, "0.iso", 1, false); err != nil {
			t.Errorf("upload of 0.iso by %s = %v, want nil", user, err)
		}
	}
}
