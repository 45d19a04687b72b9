package trio

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"quorate/cluster"
	"quorate/host/boot/osimage"
)

const (
	installation = "0123456789abcdef"
	initrdDir    = "run/initramfs/quorate/"
)

var builderKey = ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))

// updateFile returns a signed file of more than one chunk.
func updateFile(t testing.TB, m osimage.Manifest, key ed25519.PrivateKey) string {
	f, err := os.Create(filepath.Join(t.TempDir(), "image"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	m.ID = fmt.Sprintf("%.8x", rand.Text()) // 16 digits, as in a built image
	if _, err := f.WriteAt([]byte(m.ID), 3<<20); err != nil {
		t.Fatal(err)
	}
	if err := osimage.Sign(f, m, key); err != nil {
		t.Fatal(err)
	}
	data, _ := os.ReadFile(f.Name())
	return string(data)
}

func imageOfAge(version string, days int) osimage.Manifest {
	return osimage.Manifest{Version: version, Format: cluster.Format, BuiltMS: time.Now().AddDate(0, 0, -days).UnixMilli()}
}

func (n *Node) trustBuilder(key ed25519.PrivateKey) {
	der, _ := x509.MarshalPKIXPublicKey(key.Public())
	n.writeSystem("usr/lib/quorate/image-key.pem", string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der})))
}

// becomeAppliance gives a node one boot disk of files, on which the real package boot works.
func (n *Node) becomeAppliance(image string) {
	n.bootWithSystemd()
	n.trustBuilder(builderKey)
	for i, role := range []string{"bios", "efi", "env", "a", "b", "state", "files"} {
		n.writeSystem(fmt.Sprintf("sys/block/sda/sda%d/uevent", i+1), "PARTNAME=quorate-"+role+"-"+installation, fmt.Sprint("dev/sda", i+1), "")
	}
	n.writeSystem("dev/sda3", "# GRUB Environment Block\n")
	manifest, _ := osimage.Describe(strings.NewReader(image))
	ledger, _ := json.Marshal(map[string]any{"Images": map[string]any{"a": manifest}, "Kept": "a"})
	n.writeSystem("dev/sda4", image, initrdDir+"state/boot.json", string(ledger), "sys/block/md0/md/raid_disks", "1",
		"sys/block/md1/md/raid_disks", "1", "sys/block/md0/md/dev-sda6/state", "in_sync", "sys/block/md1/md/dev-sda7/state", "in_sync")
	n.bootSlot("dev/sda4", "")
	n.c.Until(n.Name+" reports its image", func() bool {
		for _, info := range n.c.Status(n).Nodes {
			if info.Name == n.Name {
				return info.Image != nil && info.State == "up"
			}
		}
		return false
	})
}

// bootSlot leaves what the initrd would, and restarts clusterd.
func (n *Node) bootSlot(partition, arguments string) {
	n.Stop()
	n.writeSystem(initrdDir+"memory/image", n.readSystem(partition), "proc/cmdline", "quorate.installation="+installation+" "+arguments,
		"proc/sys/kernel/random/boot_id", rand.Text(), "proc/uptime", "1.00 1.00\n", "told", "")
	n.Start()
}

func (n *Node) awaitReboot() {
	n.c.t.Helper()
	n.c.Until(n.Name+" restarts", func() bool { return strings.Contains(n.readSystem("told"), "reboot") })
}
