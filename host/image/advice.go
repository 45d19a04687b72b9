package image

import (
	"bytes"
	"encoding/binary"
	"io"
	"path"
	"strings"
)

// notDisks says what a file of each kind is, and how to get a disk from it. FILE stands for its name.
var notDisks = map[Kind]string{
	"sesparse": "the data of a VMware snapshot (SEsparse), which has only the changes: import the VMX file, or the .vmdk file that has " +
		"the same name without -sesparse",
	"vma": "a backup of Proxmox VE (VMA): extract its disks there with `vma extract FILE DIRECTORY`, and import those",
	LUKS: "encrypted (LUKS). If the former host decrypted it, do that with `qemu-img convert --object secret,id=key,file=KEYFILE " +
		"--image-opts driver=luks,key-secret=key,file.filename=FILE plain.raw`. If the guest decrypts it, wrap it with " +
		"`qemu-img convert -f raw -O qcow2 FILE wrapped.qcow2`. Then use the result",
	"wim":   "an archive of Windows files (WIM) and not a disk: install Windows from an ISO image",
	"ewf":   "a forensic image (EWF): convert it to a raw disk with `ewfexport FILE`",
	"rar":   "an archive (RAR): unpack it with `unrar x FILE`, and use the disks in it",
	"state": "the memory of a suspended VM and not a disk: resume the VM on its former host, shut it down, and use its disks",
}

// NotADisk says what a file of this kind is and what to do with it, if it could be mistaken for a raw disk. Otherwise it returns "".
func NotADisk(kind Kind, name string) string {
	return strings.NewReplacer("KEYFILE", "KEYFILE", "FILE", Quote(name)).Replace(notDisks[kind])
}

// MergeInVirtualBox is the advice for a disk of VirtualBox that has snapshots.
const MergeInVirtualBox = "Merge them in VirtualBox: export the VM as an appliance (OVA), and import that"

// howToMerge says how to make one file of an image and its parent. QEMU cannot read the parents of VHD, VHDX and VDI images: it would
// convert a differencing VHD without an error, and with zeros in place of the parent's data (block/vpc.c).
func howToMerge(kind Kind, name string) string {
	switch kind {
	case "vhd", "vhdx":
		return "Put all files of the disk into one directory, and use `clusterctl vm import`. Or merge them in Hyper-V, with `Merge-VHD`"
	case "vdi":
		return MergeInVirtualBox
	}
	return "Combine them where all files are available, with `qemu-img convert -O qcow2 " + Quote(name) + " " +
		Quote(path.Join(path.Dir(name), stem(name)+"-whole.qcow2")) + "`, and use the result"
}

// checkReadable refuses the variants of disk formats that QEMU reads wrongly, or refuses without a reason.
func checkReadable(f io.ReaderAt, kind Kind, name string) error {
	head, err := read(f, 0, sector)
	if err != nil || len(head) < sector {
		return err
	}
	switch kind {
	case "qcow", "qcow2": // crypt_method in docs/interop/qcow2.txt of QEMU, "Header"; version 1 has it four bytes later
		if at := map[Kind]int{"qcow": 36, "qcow2": 32}[kind]; binary.BigEndian.Uint32(head[at:]) != 0 {
			return refuse("%s is encrypted (LUKS or AES): decrypt it with `qemu-img convert --object secret,id=key,file=KEYFILE "+
				"--image-opts driver=%s,encrypt.key-secret=key,file.filename=%s plain.raw`, and use the result", name, kind, Quote(name))
		}
	case "vmdk":
		if !bytes.HasPrefix(head, []byte("KDMV")) && !bytes.HasPrefix(head, []byte("COWD")) {
			return nil
		}
		text, _, err := readDescriptor(f, maxDescriptorSize)
		if err == nil && text == nil {
			return refuse("%s is only a part of a VMware disk or of a snapshot: import the VMX file, or the small .vmdk file that describes "+
				"the disk, whose name lacks the -s001 or -delta", name)
		}
		if isVirtualBoxChild(text) {
			return refuse("%s %s", name, onlyVirtualBoxChanges)
		}
		return err
	}
	return nil
}
