package api

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// inputs writes the files of other programs to a directory.
type inputs struct {
	*testing.T
	dir string
}

const inputDiskSize = 2 << 20

// diskSaying returns a disk with boot code, which a test recognises by a word.
func diskSaying(word string) []byte {
	disk := make([]byte, inputDiskSize)
	copy(disk, word)
	copy(disk[510:], "\x55\xaa")
	copy(disk[inputDiskSize-len(word):], word)
	return disk
}

// dataDisk returns a disk with a partition that is not active.
func dataDisk() []byte {
	disk := diskSaying("data")
	disk[446+4] = 7
	return disk
}

// uefiDisk returns a disk with a GPT that has only an EFI system partition.
func uefiDisk() []byte {
	disk := diskSaying("uefi")
	copy(disk[512:], "EFI PART")
	disk[512+72], disk[512+84] = 2, 128
	copy(disk[1024:], "\x28\x73\x2a\xc1\x1f\xf8\xd2\x11\xba\x4b\x00\xa0\xc9\x3e\xc9\x3b")
	return disk
}

func (in inputs) at(name string) string { return filepath.Join(in.dir, name) }

func (in inputs) put(name string, content []byte) {
	in.Helper()
	if err := os.MkdirAll(filepath.Dir(in.at(name)), 0o750); err != nil {
		in.Fatal(err)
	}
	write(in.T, in.at(name), content)
}

func (in inputs) get(name string) []byte {
	in.Helper()
	content, err := os.ReadFile(in.at(name))
	if err != nil {
		in.Fatal(err)
	}
	return content
}

func (in inputs) run(program string, args ...string) {
	in.Helper()
	cmd := exec.Command(program, args...)
	cmd.Dir = in.dir
	if out, err := cmd.CombinedOutput(); err != nil {
		in.Fatalf("%s %q: %v: %s", program, args, err, out)
	}
}

// image writes a disk in a format of QEMU, and returns the file.
func (in inputs) image(name string, disk []byte, format string, options ...string) []byte {
	in.Helper()
	in.put("source", disk)
	in.put(name, nil)
	in.run("qemu-img", slices.Concat([]string{"convert", "-f", "raw", "-O", format}, options, []string{"source", name})...)
	return in.get(name)
}

// ova writes an archive of files, given as their names in it and in the directory in turn.
func (in inputs) ova(name string, members ...string) {
	in.Helper()
	var b bytes.Buffer
	to := tar.NewWriter(&b)
	for pair := range slices.Chunk(members, 2) {
		content := in.get(pair[1])
		if err := to.WriteHeader(&tar.Header{Name: pair[0], Size: int64(len(content)), Mode: 0o600}); err != nil {
			in.Fatal(err)
		}
		if _, err := to.Write(content); err != nil {
			in.Fatal(err)
		}
	}
	if err := to.Close(); err != nil {
		in.Fatal(err)
	}
	in.put(name, b.Bytes())
}

// ovf writes a descriptor with one VM for each file. A file is given by its attributes.
func (in inputs) ovf(name string, files ...string) {
	in.Helper()
	var references, disks, systems string
	for i, attributes := range files {
		references += fmt.Sprintf(`<File id="f%d" %s/>`, i, attributes)
		disks += fmt.Sprintf(`<Disk diskId="d%d" fileRef="f%[1]d" capacity="%d"/>`, i, inputDiskSize)
		systems += fmt.Sprintf(`<VirtualSystem id="vm%d"><VirtualHardwareSection><Item><ResourceType>4</ResourceType><VirtualQuantity>64`+
			`</VirtualQuantity></Item><Item><ResourceType>17</ResourceType><HostResource>ovf:/disk/d%[1]d</HostResource></Item>`+
			`</VirtualHardwareSection></VirtualSystem>`, i)
	}
	in.put(name, fmt.Appendf(nil, "<Envelope><References>%s</References><DiskSection>%s</DiskSection><VirtualSystemCollection>%s"+
		"</VirtualSystemCollection></Envelope>", references, disks, systems))
}

// vmx writes a VMX file with these disks and more lines.
func (in inputs) vmx(name, more string, disks ...string) {
	in.Helper()
	text := "memSize = \"64\"\n" + more + "\n"
	for i, file := range disks {
		text += fmt.Sprintf("scsi0:%d.fileName = \"%s\"\n", i, file)
	}
	in.put(name, []byte(text))
}

// domain writes libvirt's XML with disks, given by the contents of their elements.
func (in inputs) domain(name string, disks ...string) {
	in.Helper()
	in.put(name, []byte("<domain><memory>65536</memory><devices><disk>"+strings.Join(disks, "</disk><disk>")+"</disk></devices></domain>"))
}

func (in inputs) descriptor(name, id, parentID, parent string, extents ...string) {
	in.Helper()
	in.put(name, fmt.Appendf(nil, "# Disk DescriptorFile\nCID=%s\nparentCID=%s\nparentFileNameHint=%q\n%s\n", id, parentID, parent,
		strings.Join(extents, "\n")))
}

func gzipped(t *testing.T, content []byte) []byte {
	t.Helper()
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	if _, err := z.Write(content); err != nil || z.Close() != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// chunks splits a file into three, and returns the attributes of its File element.
func (in inputs) chunks(name string, content []byte) string {
	in.Helper()
	size := len(content)/3 + 1
	for n, chunk := range slices.Collect(slices.Chunk(content, size)) {
		in.put(chunkName(name, n), chunk)
	}
	return fmt.Sprintf(`href=%q chunkSize="%d" size="%d"`, name, size, len(content))
}

// seSparse returns the data of an ESXi snapshot in which only the first 4 KiB of the disk have changed (vmdk_open_se_sparse and
// get_cluster_offset in block/vmdk.c of QEMU).
func seSparse(first []byte) []byte {
	const volatile, directory, tables, grains = 1, 2, 3, 67 // in sectors
	file := make([]byte, grains*512)
	for at, value := range map[int]uint64{
		0: 0xcafebabe, 8: 2<<32 | 1, 16: inputDiskSize / 512, 24: 8, 32: 64, 80: volatile, 128: directory, 136: 1, 144: tables, 192: grains,
		volatile * 512: 0xcafecafe, directory * 512: 1 << 60, tables * 512: 3 << 60,
	} {
		binary.LittleEndian.PutUint64(file[at:], value)
	}
	return append(file, first[:4096]...)
}

// vmfsSparse returns the data of an older ESXi snapshot in which only the last sector has changed ("ESX Server Sparse Extents").
func vmfsSparse(last []byte) []byte {
	const directory, table, grain = 4, 5, 37 // in sectors
	file := make([]byte, grain*512)
	copy(file, "COWD")
	for at, value := range map[int]uint32{
		4: 1, 12: inputDiskSize / 512, 16: 1, 20: directory, 24: 1, directory * 512: table, table*512 + 4095*4: grain,
	} {
		binary.LittleEndian.PutUint32(file[at:], value)
	}
	return append(file, last[len(last)-512:]...)
}

// withLogInUse returns a VHDX image whose headers name the last entry of its log again, as in a copy of a disk that was attached
// ([MS-VHDX], 2.2.2 and 2.3.1.1).
func withLogInUse(vhdx []byte) []byte {
	file := slices.Clone(vhdx)
	entry := file[bytes.LastIndex(file[:2<<20], []byte("loge")):]
	for _, at := range []int{64 << 10, 128 << 10} {
		header := file[at : at+4096]
		copy(header[48:64], entry[32:])
		clear(header[4:8])
		binary.LittleEndian.PutUint32(header[4:], crc32.Checksum(header, crc32.MakeTable(crc32.Castagnoli)))
	}
	return file
}

// writeVirtualBoxSnapshots writes disks with snapshots that name their parents only by UUIDs.
func (in inputs) writeVirtualBoxSnapshots() {
	in.Helper()
	in.image("vbox/other.vdi", diskSaying("other"), "vdi")
	child := in.image("vbox/d.vdi", diskSaying("oldest"), "vdi")
	child[76] = 4
	copy(child[424:440], child[392:])
	in.put("vbox/Snapshots/{1}.vdi", child)
	for name, ids := range map[string][]any{"vbox/d.vmdk": {"0a", "00"}, "vbox/Snapshots/{2}.vmdk": {"0b", "0a"}} {
		file := in.image(name, diskSaying("oldest"), "vmdk")
		end := 512 + bytes.IndexByte(file[512:], 0)
		copy(file[end:], fmt.Sprintf("ddb.uuid.image=\"%s-00\"\nddb.uuid.parent=\"%s-00\"\n", ids...))
		in.put(name, file)
	}
}

// writeDisks writes plain disks, and those of Hyper-V.
func (in inputs) writeDisks() {
	in.Helper()
	in.image("system.vmdk", diskSaying("system"), "vmdk")
	in.image("other/system.vmdk", diskSaying("other"), "vmdk")
	in.image("third/system.vmdk", diskSaying("third"), "vmdk")
	in.image("data.vmdk", dataDisk(), "vmdk")
	in.image("uefi.vmdk", uefiDisk(), "vmdk")
	in.image("split.vmdk", diskSaying("split"), "vmdk", "-o", "subformat=twoGbMaxExtentSparse")
	in.put("header.vmdk", in.get("system.vmdk")[:1024])
	in.put("locked.img", diskSaying("LUKS\xba\xbe"))
	in.put("backup.vma", diskSaying("VMA\x00"))
	fixed := in.image("cut.vhd", diskSaying("cut"), "vpc", "-o", "subformat=fixed,force_size=on")
	in.put("cut.vhd", fixed[:inputDiskSize])
	in.writeCheckpoints()
	in.image("hyperv/sql-data.vhdx", diskSaying("sql"), "vhdx", "-o", "block_size=1M")
	in.put("short.gz", gzipped(in.T, diskSaying("short")[:1<<20]))
	in.ovf("short.ovf", `href="short.gz"`)
	logged := in.image("in-use.vhdx", diskSaying("sql"), "vhdx", "-o", "block_size=1M,block_state_zero=off")
	in.put("in-use.vhdx", withLogInUse(logged))
	in.put("backup.vbk", bytes.Repeat([]byte{1}, inputDiskSize))
}

// writeSnapshots writes the chains of ESXi and of Workstation. The latest state of each is diskSaying("latest").
func (in inputs) writeSnapshots() {
	in.Helper()
	in.put("esxi/d-flat.vmdk", diskSaying("oldest"))
	in.descriptor("esxi/d.vmdk", "0000000a", "ffffffff", "", `RW 4096 VMFS "d-flat.vmdk"`)
	in.put("esxi/d-000002-delta.vmdk", vmfsSparse(diskSaying("latest")))
	in.descriptor("esxi/d-000002.vmdk", "b", "a", "/vmfs/volumes/1/d/d.vmdk", `RW 4096 VMFSSPARSE "d-000002-delta.vmdk"`)
	in.put("esxi/d-000001-sesparse.vmdk", seSparse(diskSaying("latest")))
	in.descriptor("esxi/d-000001.vmdk", "c", "b", "d-000002.vmdk", `RW 4096 SESPARSE "d-000001-sesparse.vmdk"`)
	in.descriptor("esxi/stale.vmdk", "d", "99", "d-000002.vmdk", `RW 4096 SESPARSE "d-000001-sesparse.vmdk"`)
	in.descriptor("esxi/loop.vmdk", "e", "e", "loop.vmdk", `RW 4096 SESPARSE "d-000001-sesparse.vmdk"`)
	in.descriptor("esxi/orphan.vmdk", "f", "1", "gone.vmdk", `RW 4096 SESPARSE "d-000001-sesparse.vmdk"`)
	in.descriptor("esxi/holes.vmdk", "1", "ffffffff", "", `RW 8 FLAT "d-flat.vmdk" 0`, "RW 4080 ZERO", `RW 8 FLAT "d-flat.vmdk" 4088`)
	in.vmx("esxi/m.vmx", "", "d-000001.vmdk")
	in.put("esxi/edited.vmdk", slices.Concat([]byte("\ufeff"), in.get("esxi/holes.vmdk")))
	in.vmx("esxi/edited.vmx", "", "edited.vmdk")
	in.image("kvm/d.qcow2", diskSaying("oldest"), "qcow2")
	in.run("qemu-img", "create", "-f", "qcow2", "-F", "qcow2", "-b", "d.qcow2", "kvm/d.monday")
	in.image("ws/d.vmdk", diskSaying("oldest"), "vmdk")
	in.run("qemu-img", "create", "-f", "vmdk", "-F", "vmdk", "-b", "d.vmdk", "ws/d-000001.vmdk")
	in.put("sector", diskSaying("latest")[:512])
	in.put("end", diskSaying("latest")[inputDiskSize-512:])
	in.run("qemu-io", "-c", "write -s sector 0 512", "-c", fmt.Sprint("write -s end ", inputDiskSize-512, " 512"), "ws/d-000001.vmdk")
}

// writeDescriptions writes the descriptions and appliances that use the disks.
func (in inputs) writeDescriptions() {
	in.Helper()
	in.vmx("same-name.vmx", "", "system.vmdk", "/vmfs/volumes/ds2/m/system.vmdk")
	in.vmx("foreign-first.vmx", `bios.hddOrder = "scsi0:0"`, `D:\VMs\system.vmdk`, "SYSTEM.vmdk")
	in.vmx("data-first.vmx", "", "data.vmdk", "system.vmdk")
	in.vmx("suspended.vmx", `checkpoint.vmState = "m.vmss"`, "system.vmdk")
	in.domain("pools.xml", "<source file='/pools/other/system.vmdk'/>", "<source file='/pools/third/system.vmdk'/>")
	in.domain("host-luks.xml", "<driver type='raw'/><source file='/p/locked.img'/><encryption format='luks'/>")
	in.domain("guest-luks.xml", "<driver type='raw'/><source file='/p/locked.img'/>")
	in.put("no-disk.xml", []byte("<domain><memory>65536</memory><os firmware='efi'/></domain>"))
	in.ovf("plain.ovf", `href="system.vmdk"`)
	in.ovf("uefi.ovf", `href="uefi.vmdk"`)
	in.ovf("two.ovf", `href="system.vmdk"`, `href="other/system.vmdk"`)
	packed := gzipped(in.T, in.image("stream.vmdk", uefiDisk(), "vmdk", "-o", "subformat=streamOptimized"))
	in.put("stream.gz", packed)
	in.ovf("gzip.ovf", `href="stream.gz" compression="gzip"`)
	in.ovf("chunks.ovf", in.chunks("parted", diskSaying("chunks")))
	in.ovf("unstated.ovf", `href="parted"`)
	in.put(chunkName("states", 0), in.get("system.vmdk"))
	in.put(chunkName("states", 1), in.get("other/system.vmdk"))
	in.ovf("states.ovf", `href="states"`)
	in.ovf("one-bad.ovf", `href=""`, `href="system.vmdk"`)
	in.ovf("both.ovf", in.chunks("both", packed)+` compression="gzip"`)
	in.ova("both.ova", "m.ovf", "both.ovf", chunkName("both", 0), chunkName("both", 0), chunkName("both", 1), chunkName("both", 1),
		chunkName("both", 2), chunkName("both", 2))
	in.ova("gap.ova", "m.ovf", "both.ovf", chunkName("both", 0), chunkName("both", 0), chunkName("both", 1), chunkName("both", 1))
	long := gzipped(in.T, append(diskSaying("long"), make([]byte, 4<<20)...))
	in.put("cut.gz", long[:len(long)-6])
	in.ovf("cut.ovf", `href="cut.gz" compression="gzip"`)
	in.put("attributes", []byte("\x00\x05\x16\x07"))
	in.put("m.mf", fmt.Appendf(nil, "SHA256(system.vmdk)= %x\n", sha256.Sum256(in.get("system.vmdk"))))
	in.ova("mac.ova", "./vm/._m.ovf", "attributes", "./vm/m.ovf", "plain.ovf", "./vm/m.mf", "m.mf", "./vm/system.vmdk", "system.vmdk")
	in.run("tar", "--format=v7", "-cf", "v7.ova", "plain.ovf", "system.vmdk")
	in.run("truncate", "-s", "1M", "holes.raw")
	in.run("tar", "--format=gnu", "--sparse", "-cf", "sparse.ova", "plain.ovf", "holes.raw")
	in.put("garbage.ova", diskSaying("garbage"))
	in.ova("xen.xva", "ova.xml", "attributes")
	in.ova("changed.ova", "m.ovf", "plain.ovf", "m.mf", "m.mf", "system.vmdk", "other/system.vmdk")
}

// chunkName is the name that OVF gives to a part of a file.
func chunkName(file string, n int) string { return fmt.Sprintf("%s.%09d", file, n) }
