package nfs

import (
	"errors"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"quorate/host/mounts/nfsshare"
)

// sourcesAreReadOnly mounts the export as a source of VMs. The server's root for NFSv4 has another path than that for NFSv3.
func sourcesAreReadOnly(t *testing.T, a *client) {
	const folder = "/mounted/source"
	must(t, os.WriteFile(exportDir+"/a.vmx", []byte("text"), 0o600))
	defer os.Remove(exportDir + "/a.vmx")
	for path, version := range map[string]string{"/": "vers=4.2", exportDir: "vers=3"} {
		s, err := nfsshare.Parse("nfs://" + a.server + path)
		must(t, errors.Join(err, s.MountReadOnly(t.Context(), folder)))
		text, err := os.ReadFile(folder + "/a.vmx")
		removal := os.Remove(folder + "/a.vmx")
		if line := mountLine(t, folder); string(text) != "text" || !errors.Is(removal, unix.EROFS) || !strings.Contains(line, version) {
			t.Errorf("%s: read %q (%v), and a removal gives %v; want a read-only mount with %s", line, text, err, removal, version)
		}
		must(t, nfsshare.Unmount(folder))
	}
}
