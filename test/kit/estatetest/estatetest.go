// Package estatetest makes sources with many VMs for tests.
//
// Caveats: no hypervisor has written or read these files.
package estatetest

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"quorate/test/kit/hyperv"
	"quorate/test/kit/vhdtest"
)

const sector = 512

// VM is a VM of a source. Its number decides its kind: Hyper-V with a checkpoint, VMware, or Proxmox VE.
type VM struct {
	Number int
	// Disk is the content of its disk, in whole MiB.
	Disk []byte
	// HasNIC gives it a NIC on "External" in VLAN 20, on "VM Network", or on "vmbr0".
	HasNIC bool
}

// Name returns the name of the VM at its source.
func (m VM) Name() string { return fmt.Sprint("vm", m.Number) }

// Filled returns a VM whose disk has no zeros, and differs from those of all others.
func Filled(number, mebibytes int) VM {
	return VM{Number: number, Disk: bytes.Repeat(fmt.Appendf(nil, "disk of %7d\n", number), mebibytes<<16)}
}

// Write creates the files of the VM below root, and returns the path of its description there.
func (m VM) Write(t testing.TB, root string) string {
	t.Helper()
	description, files := []func() (string, map[string][]byte){m.hyperV, m.vmware, m.proxmox}[m.Number%3]()
	for path, content := range files {
		vhdtest.File(content).Save(t, filepath.Join(root, path))
	}
	return description
}

func (m VM) mac() string { return fmt.Sprintf("02:15:5d:00:%02x:%02x", m.Number>>8, m.Number&0xff) }

func (m VM) hyperV() (description string, files map[string][]byte) {
	const host = `C:\ClusterStorage\Volume1\`
	guid := fmt.Sprintf("%08X-1111-4222-8333-444444444444", m.Number)
	onHost := host + m.Name() + `\Virtual Hard Disks\`
	checkpoint := "system_" + guid + ".avhdx"
	base := vhdtest.Of(m.Disk)
	base.Write(0, bytes.Repeat([]byte("old!"), sector/4))
	latest := base.Child(onHost + "system.vhdx")
	latest.Write(0, m.Disk[:sector])
	settings := hyperv.VM{Name: m.Name(), GUID: guid, Disks: []string{onHost + checkpoint}}
	if m.HasNIC {
		settings.NICs = []hyperv.NIC{{Switch: "External", MAC: m.mac(), VLAN: 20}}
	}
	stem := m.Name() + "/Virtual Machines/" + guid
	disks := m.Name() + "/Virtual Hard Disks/"
	return stem + ".vmcx", map[string][]byte{
		stem + ".vmcx": hyperv.VMCX(settings), stem + ".VMRS": hyperv.VMRS(false),
		disks + "system.vhdx": base.VHDX(), disks + checkpoint: latest.VHDX(),
	}
}

func (m VM) vmware() (description string, files map[string][]byte) {
	settings := fmt.Sprintf(`.encoding = "UTF-8"
config.version = "8"
virtualHW.version = "19"
displayName = %q
guestOS = "other-64"
memSize = "64"
sata0.present = "TRUE"
sata0:0.present = "TRUE"
sata0:0.fileName = "disk.vmdk"
`, m.Name())
	if m.HasNIC {
		settings += fmt.Sprintf("ethernet0.present = \"TRUE\"\nethernet0.networkName = \"VM Network\"\nethernet0.address = %q\n", m.mac())
	}
	const descriptor = "# Disk DescriptorFile\nversion=1\nCID=fffffffe\nparentCID=ffffffff\ncreateType=\"vmfs\"\n" +
		"RW %d VMFS \"disk-flat.vmdk\"\n"
	description = m.Name() + "/" + m.Name() + ".vmx"
	return description, map[string][]byte{
		description: []byte(settings), m.Name() + "/disk.vmdk": fmt.Appendf(nil, descriptor, len(m.Disk)/sector),
		m.Name() + "/disk-flat.vmdk": m.Disk,
	}
}

func (m VM) proxmox() (description string, files map[string][]byte) {
	id := 100 + m.Number
	disk := fmt.Sprintf("%d/vm-%[1]d-disk-0.raw", id)
	settings := fmt.Sprintf("boot: order=sata0\ncores: 1\nmemory: 64\nname: %s\nostype: l26\nsata0: local:%s\n", m.Name(), disk)
	if m.HasNIC {
		settings += "net0: e1000=" + m.mac() + ",bridge=vmbr0\n"
	}
	description = fmt.Sprintf("qemu-server/%d.conf", id)
	return description, map[string][]byte{description: []byte(settings), "images/" + disk: m.Disk}
}

// Fingerprint lists everything below root with its mode, its time and the hash of its content.
func Fingerprint(t testing.TB, root string) string {
	t.Helper()
	var list strings.Builder
	err := filepath.Walk(root, func(path string, info fs.FileInfo, err error) error {
		var content []byte
		if err == nil && info.Mode().IsRegular() {
			content, err = os.ReadFile(path)
		}
		if err == nil {
			fmt.Fprintf(&list, "%s %v %v %x\n", path, info.Mode(), info.ModTime(), sha256.Sum256(content))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return list.String()
}
