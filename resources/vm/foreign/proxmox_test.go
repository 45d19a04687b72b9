package foreign

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

const proxmoxConf = `#Caf%C3%A9%3A accounts
bios: ovmf
boot: order=virtio1;ide2;net0
cores: 3
efidisk0: local-lvm:vm-100-disk-0,efitype=4m,pre-enrolled-keys=1,size=4M
ide2: none,media=cdrom
memory: 4096
name: sql
net10: e1000=BC:24:11:00:00:02,bridge=vmbr1
net2: virtio=BC:24:11:00:00:01,bridge=vmbr0,firewall=1,tag=020
ostype: win11
scsi10: nas:100/vm-100-disk-4.qcow2,size=1T
scsi2: file=my.pool:vm-100-disk-3,size=512
scsihw: virtio-scsi-single
smbios1: uuid=01020304-0506-0708-090a-0b0c0d0e0f10
sockets: 2
tpmstate0: local-lvm:vm-100-disk-2,size=4M,version=v2.0
virtio1: local:100/vm-100-disk-1.raw,size=32G`

// TestProxmoxInAnyOrder checks that neither the order of the lines, their endings, nor later sections change the VM.
func TestProxmoxInAnyOrder(t *testing.T) {
	want := Machine{
		Source: Proxmox, Name: "sql", UUID: sqlVM.GUID, Description: "Café: accounts", MemoryMiB: 4096, CPUs: 6, Sockets: 2, System: Windows,
		UEFI: true, SecureBoot: true, TPM: true, LocalClock: true,
		Disks: []Disk{
			{File: "local:100/vm-100-disk-1.raw", Size: 32 << 30, Bus: "virtio", Raw: true},
			{File: "my.pool:vm-100-disk-3", Size: 512, Bus: "scsi", Raw: true},
			{File: "nas:100/vm-100-disk-4.qcow2", Size: 1 << 40, Bus: "scsi"},
		},
		Cards: []Card{{Network: "vmbr0", MAC: "BC:24:11:00:00:01", VirtIO: true, VLAN: 20}, {Network: "vmbr1", MAC: "BC:24:11:00:00:02"}},
	}
	for seed := range uint64(27) {
		lines := strings.Split(proxmoxConf, "\n")
		rand.New(rand.NewPCG(seed, 61)).Shuffle(len(lines), func(i, j int) { lines[i], lines[j] = lines[j], lines[i] })
		lines = append(lines, []string{"[PENDING]", "[monday]", "[special:cloudinit]"}[seed/3%3], "#old", "memory: 1", "vmstate: a", "ide0: b")
		got, err := Parse([]byte(strings.Join(lines, []string{"\n", "\r\n", " \r"}[seed%3])))
		if d := cmp.Diff(want, got, hardwareOnly); err != nil || d != "" {
			t.Fatalf("seed %d: %v (-want +got):\n%s", seed, err, d)
		}
	}
}

func TestProxmoxKeyByKey(t *testing.T) {
	for _, c := range [][]string{
		{"scsi0: a:vm-7-disk-0", "Name:vm-7 ", "MemoryMiB:512 CPUs:1", "Controller:lsi", "LocalClock:false"},
		{"boot: dc\nbootdisk: sata0\nide0: a:a\nsata0: a:b", "Boot:cd", "files:[a:b a:a]", "BootDiskAssumed:false"},
		{"memory: current=2048\nballoon: 512\ncores: 4\nvcpus: 2\nlocaltime: 1", "MemoryMiB:2048 CPUs:2", "balloon", "LocalClock:true"},
		{"lock: backup", `Running:Proxmox VE has locked it for "backup"`},
		{"lock: suspended\nvmstate: a:state", "SavedState:a:state Running: "},
		{"[PENDING]\ncores: 2\n[monday]", "were pending", "snapshots (monday)"},
		{"ide2: a:100/vm-100-cloudinit.qcow2,media=cdrom\nscsi1: /dev/sdb\nunused0: a:b", "files:[]", "cloud-init", "not copied", "detached"},
		{"net0: virtio=x,bridge=b,firewall=1,trunks=1;2\nnovel: 1", "firewall rules", "trunk", "Minor:[the settings net0/firewall, novel]"},
		{"net0: virtio=x,tag=4095", "error: net0 has the tag"},
		{"bios: OVMF", "UEFI:true"},
		{"bios: ovmf # new", "FirmwareAssumed:true", "--firmware"},
		{"cores: many", "not a possible number"},
		{"rootfs: a:subvol-100-disk-0\narch: amd64", "error: it describes a container"},
	} {
		checkSummary(t, []byte("ostype: l26\n"+c[0]), c[1:]...)
	}
}
