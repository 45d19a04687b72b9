package smb

import (
	"cmp"
	"context"
	"flag"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"quorate/test/kit/skip"
	"quorate/test/lab/minivm"
)

const (
	// outsideEnv makes the test boot the VM, and insideEnv is set inside it.
	outsideEnv = "QUORATE_SMB"
	insideEnv  = "QUORATE_SMB_INSIDE"
	// bootLimit is the timeout for the whole run of the VM.
	bootLimit = 12 * time.Minute
	memoryMiB = 1024
)

// modules includes the algorithms that cifs loads on demand, because the VM has no modprobe.
var modules = []string{
	"cifs", "nls_utf8", "cmac", "hmac", "md5", "sha256_generic", "sha512_generic", "aes_generic", "ecb", "ctr", "ccm", "ghash_generic", "gcm",
}

// TestOverSMB boots the VM, runs all cases in it, and relays their output.
func TestOverSMB(t *testing.T) {
	if os.Getenv(insideEnv) != "" {
		inside(t)
		return
	}
	if os.Getenv(outsideEnv) == "" {
		skip.OnRequest(t, "set %s=1 (make soak SUITE=smb) to try SMB in a QEMU VM; it downloads Debian's cloud kernel", outsideEnv)
	}
	ctx, cancel := context.WithTimeout(t.Context(), bootLimit)
	defer cancel()
	kernel, _ := minivm.ForTest(ctx, t)
	chosen := cmp.Or(flag.Lookup("test.run").Value.String(), "^TestOverSMB$") // perhaps a single case
	args := "-test.v -test.run '" + chosen + "' -test.timeout 11m"
	kernel.Run(ctx, t, memoryMiB, minivm.Initrd{
		Modules: modules,
		Files:   files(ctx, t),
		Script:  "ip link set lo up; cd /tmp; " + insideEnv + "=1 /bin/smb.test " + args + "; echo " + minivm.Ended + " $?",
	})
}

// files returns the VM's programs: the test binary and Samba.
func files(ctx context.Context, t *testing.T) map[string][]byte {
	t.Helper()
	m := minivm.Files{All: map[string][]byte{}}
	for _, program := range []string{"/usr/sbin/smbd", "/usr/bin/smbpasswd"} {
		// Samba has private libraries in a directory of their own, which Files.Put does not search.
		libraries, err := exec.CommandContext(ctx, "ldd", program).Output()
		if err != nil {
			t.Fatalf("ldd %s: %v: install the package samba; its service need not run", program, err)
		}
		for _, path := range append(strings.Fields(string(libraries)), program) {
			if name, absolute := strings.CutPrefix(path, "/"); absolute {
				m.All[name], err = os.ReadFile(path)
				must(t, err)
			}
		}
	}
	must(t, m.Build(ctx, "bin/smb.test", "test", "-c", "-vet=off", "."))
	return m.All
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// inside runs the cases in the VM.
func inside(t *testing.T) {
	s := newServer(t)
	for _, c := range []struct {
		name string
		run  func(*testing.T, *server)
	}{
		{"mount", mountIsPrivate},
		{"refusals", refusalsNameTheirCause},
		{"text", typedTextStaysText},
		{"backups", backupsFromTwoNodes},
		{"locks", locksBetweenNodes},
		{"settings", settingsOfTheCluster},
		{"open", mergeWithOpenFiles},
		{"full", fullShare},
		{"password", changedPassword},
		{"hang", hungServer},
		{"versions", protocolVersions},
	} {
		t.Run(c.name, func(t *testing.T) { c.run(t, s) })
	}
}
