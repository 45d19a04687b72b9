//quorate:tier test

package systemd

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"quorate/test/kit/skip"
	"quorate/test/lab/minivm"
)

const (
	// outsideEnv makes the tests boot the VM, and insideEnv is set inside it.
	outsideEnv = "QUORATE_SYSTEMD"
	insideEnv  = "QUORATE_SYSTEMD_INSIDE"
	// bootLimit is the timeout for the whole run of the VM.
	bootLimit = 12 * time.Minute
	memoryMiB = 2048
)

// TestOnSystemd boots the VM, runs all cases in it, and relays their output.
func TestOnSystemd(t *testing.T) {
	if os.Getenv(insideEnv) != "" {
		inside(t)
		return
	}
	if os.Getenv(outsideEnv) == "" {
		skip.OnRequest(t, "set %s=1 (make soak SUITE=systemd) to try units in a QEMU VM; it downloads Debian's cloud kernel and systemd",
			outsideEnv)
	}
	ctx, cancel := context.WithTimeout(t.Context(), bootLimit)
	defer cancel()
	kernel, cache := minivm.ForTest(ctx, t)
	root := filepath.Join(cache, "systemd")
	if err := minivm.UnpackPrograms(ctx, root, "systemd"); err != nil {
		t.Skip("systemd cannot be had: ", err)
	}
	kernel.Run(ctx, t, memoryMiB, minivm.Initrd{
		Modules: []string{"dummy", "fuse"}, Files: files(ctx, t, root),
		Script: "ip link add eth0 type dummy; ip addr add " + address + "/24 dev eth0; ip link set eth0 up; ip link set lo up; " +
			"chmod 600 /etc/quorate/enroll.key; exec /lib/systemd/systemd",
	})
}

// packaged lists the files that are copied unchanged from the package; a star is a wildcard. Other boot-time
// units are omitted.
var packaged = []string{
	"lib/systemd/systemd", "lib/systemd/systemd-journald", "lib/systemd/systemd-shutdown", "bin/systemctl", "bin/journalctl",
	"bin/systemd-notify",
	"lib/systemd/system/*.target", "lib/systemd/system/*.slice", "lib/systemd/system/systemd-journald*.s*",
}

// files returns the VM's files: those of the package, the product's programs, this test binary, and their
// libraries.
func files(ctx context.Context, t *testing.T, root string) map[string][]byte {
	t.Helper()
	m := minivm.Files{Roots: []string{root}}
	for _, pattern := range packaged {
		found, err := filepath.Glob(filepath.Join(root, pattern))
		must(t, err)
		if len(found) == 0 {
			t.Fatalf("systemd's package has no %s", pattern)
		}
		for _, path := range found {
			must(t, m.Put(strings.TrimPrefix(path, root+"/"), path))
		}
	}
	must(t, m.Build(ctx, "bin/systemd.test", "test", "-c", "."))
	for _, path := range []string{"usr/sbin/clusterd", "usr/sbin/noded", "usr/bin/clusterctl"} {
		must(t, m.Build(ctx, path, "build", "quorate/cmd/"+filepath.Base(path)))
	}
	packaged, err := filepath.Glob("../../packaging/systemd/*.service")
	must(t, err)
	for _, path := range packaged {
		text, err := os.ReadFile(path)
		must(t, err)
		m.All["lib/systemd/system/"+filepath.Base(path)] = text
	}
	m.All["usr/lib/quorate/drain"], err = os.ReadFile("../../packaging/drain")
	must(t, err)
	for name, text := range units {
		m.All["lib/systemd/system/"+name] = []byte(text)
	}
	m.All["lib/systemd/system-generators/db"] = []byte(generator)
	m.All["etc/machine-id"] = []byte(strings.Repeat("0123456789abcdef", 2) + "\n")
	m.All["etc/quorate/enroll.key"] = []byte("MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=\n")
	m.All["etc/quorate/clusterd.yaml"] = []byte("name: s1\nprofile: wan\n") // an emulated server responds slowly
	return m.All
}

// generator makes db.service want its instance, like the generator for Debian's postgresql.service.
const generator = `#!/bin/busybox sh
/bin/busybox mkdir "$1/db.service.wants" && exec /bin/busybox ln -s /lib/systemd/system/db@.service "$1/db.service.wants/db@15-main.service"
`

// units are the VM's units in addition to those of systemd and the package.
var units = map[string]string{
	"default.target": "[Unit]\nWants=systemd-journald.service tests.service\n",
	// The unit's output goes to the console, which the host reads.
	"tests.service": "[Service]\nStandardOutput=tty\nTTYPath=/dev/ttyS0\nEnvironment=" + insideEnv + "=1 HOME=/\n" +
		fmt.Sprintf(
			`ExecStart=/bin/busybox sh -c "/bin/systemd.test -test.v -test.run '^TestOnSystemd$$' -test.timeout %v; echo %s $?; poweroff -f"`,
			bootLimit-time.Minute, minivm.Ended) + "\n",

	// The units that groups use. The first has systemd's automatic restart enabled.
	"web.service": "[Service]\nExecStart=/bin/sleep 100000\nRestart=always\nRestartSec=50ms\n[Install]\nWantedBy=multi-user.target\n",
	"web.timer":   "[Timer]\nOnActiveSec=100ms\nAccuracySec=1ms\n",
	"pg@.service": "[Service]\nType=forking\nExecStart=/bin/busybox sh -c 'echo %i >/run/pg; sleep 100000 &'\n",
	// As in Debian's PostgreSQL units, the first unit only starts, reloads and stops the others.
	"db.service": "[Service]\nType=oneshot\nExecStart=/bin/true\nExecReload=/bin/true\nRemainAfterExit=on\n[Install]\n" +
		"WantedBy=multi-user.target\n",
	"db@.service": "[Unit]\nPartOf=db.service\nReloadPropagatedFrom=db.service\nBefore=db.service\n" +
		"[Service]\nType=forking\nExecStart=-/bin/busybox sh -c 'sleep 100000 &'\n[Install]\nWantedBy=multi-user.target\n",
	"ready.service": "[Service]\nType=notify\nNotifyAccess=all\nExecStart=/bin/busybox sh -c 'sleep 0.2; systemd-notify --ready; " +
		"exec sleep 100000'\n" +
		"ExecStop=/bin/busybox touch /run/stopped-in-good-order\n",
	"table.service": "[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/bin/busybox touch /run/table\n" +
		"ExecStop=/bin/busybox rm /run/table\n",
	"once.service":   "[Service]\nType=oneshot\nExecStart=/bin/true\n",
	"broken.service": "[Service]\nType=notify\nExecStart=/bin/busybox sh -c 'echo a; echo b; echo no such database; exit 4'\n",
	// This unit starts slowly, and notifies systemd when it is ready.
	"slow.service": "[Service]\nExecStartPre=/bin/busybox sh -c 'touch /run/begins; while ! test -e /run/go; do sleep 0.05; done'\n" +
		"ExecStart=/bin/busybox sh -c 'touch /run/ran; exec sleep 100000'\n",
}
