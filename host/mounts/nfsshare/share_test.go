package nfsshare_test

import (
	"fmt"
	"strings"
	"testing"

	"quorate/host/mounts/nfsshare"
	"quorate/test/kit/port"
)

func TestAddressesAsPeopleWriteThem(t *testing.T) {
	for text, want := range map[string]nfsshare.Share{
		" NFS://NAS01/srv/backups/ ": {"nas01", "2049", "/srv/backups"},
		"nfs://nas:/копии 1С":        {"nas", "2049", "/копии 1С"},
		"nfs://[fd00::1]:2050":       {"fd00::1", "2050", "/"},
		"nfs://[fd00::1]/a%25":       {"fd00::1", "2049", "/a%"},
	} {
		got, err := nfsshare.Parse(text)
		if again, _ := nfsshare.Parse(got.String()); err != nil || got != want || again != want {
			t.Errorf("Parse(%q) = %#v, reparsed as %#v, error %v; want %#v both times", text, got, again, err, want)
		}
	}
	for _, text := range []string{
		"", "nas:/srv", "nfs:///srv", "smb://nas/srv", "nfs://nas/srv?soft", "nfs://me@nas/srv", "nfs://nas:port/srv",
	} {
		if _, err := nfsshare.Parse(text); err == nil || !strings.Contains(err.Error(), "nfs://SERVER/PATH") {
			t.Errorf("Parse(%q) = %v, want an error that shows the syntax", text, err)
		}
	}
}

// TestServerThatIsAway checks an unreachable server. test/nfs has the cases with a real server.
func TestServerThatIsAway(t *testing.T) {
	s, _ := nfsshare.Parse(fmt.Sprintf("nfs://127.0.0.1:%d/backups", port.Reserve(t)))
	if err := s.Mount(t.Context(), t.TempDir()); err == nil || !strings.Contains(err.Error(), "cannot reach the server of "+s.String()) {
		t.Errorf("Mount from a closed port = %v, want an error that the server is unreachable", err)
	}
}
