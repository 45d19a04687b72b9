// Package lio runs the Linux iSCSI target (LIO) as a SAN for tests and the lab, in a small QEMU VM whose
// disks are the LUNs' files.
//
// test/lab connects the VM to its storage network, and test/lab/tgt/tgttest uses Start to run it on a
// loopback address. It is configured with tgt.Options.
//
// Caveats: the target keeps registrations made with APTPL across a restart, but lists one only after its
// initiator has logged in again. A LUN's identity (NAA) is derived only from the hexadecimal digits of its
// serial number, so these must differ between LUNs. Without KVM the VM takes seconds to boot and transfers
// about 15 MB/s.
package lio

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"

	"quorate/test/lab/minivm"
	"quorate/test/lab/tgt"
)

const (
	// Ready is the console marker that the VM prints once the target is serving.
	Ready = "quorate-lio-ready"
	// KeysFile is the name of the disk on which the target keeps its registrations,
	// beside the LUNs' files.
	KeysFile = "aptpl.img"

	did       = "quorate-lio-did" // a status follows
	memoryMiB = 256
	keysSize  = 16 << 20 // bytes
)

var modules = []string{
	"virtio_pci", "virtio_net", "virtio_blk", "ext4", "crc32c_generic", "crc32c_intel", "configfs",
	"target_core_mod", "target_core_file", "target_core_iblock", "iscsi_target_mod", "md5", "sha1_generic", "sha256_generic",
}

// Command creates the VM's RAM disk at initrd and, if missing, the disk for the keys, and returns the QEMU
// command. Network is the shell script that gives eth0 the address in o.Portal; the caller adds the NIC.
func Command(ctx context.Context, k minivm.Kernel, o tgt.Options, initrd, network string) ([]string, error) {
	if err := keysDisk(ctx, o.Path(KeysFile)); err != nil {
		return nil, err
	}
	if err := k.Write(initrd, minivm.Initrd{Modules: modules, Script: network + "\n" + script(o)}); err != nil {
		return nil, err
	}
	argv := append([]string{"qemu-system-x86_64"}, k.Args(initrd, memoryMiB)...)
	drive := func(path, more string) { argv = append(argv, "-drive", "if=virtio,format=raw,file="+path+more) }
	for _, l := range o.LUNs {
		more := ""
		if l.Sync {
			more = ",cache=writethrough"
		}
		if l.Thin {
			more += ",discard=unmap"
		}
		drive(o.Path(l.Name+".img"), more)
	}
	drive(o.Path(KeysFile), "")
	return argv, nil
}

// keysDisk makes an empty file system.
func keysDisk(ctx context.Context, path string) error {
	if _, err := os.Stat(path); err == nil {
		return nil
	}
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		return err
	}
	if err := os.Truncate(path, keysSize); err != nil {
		return err
	}
	mkfs, err := exec.LookPath("mkfs.ext4")
	if err != nil {
		mkfs = "/sbin/mkfs.ext4"
	}
	if out, err := exec.CommandContext(ctx, mkfs, "-q", "-F", path).CombinedOutput(); err != nil {
		return fmt.Errorf("mkfs.ext4: %w: %s", err, out)
	}
	return nil
}

// second configures the second portal, if there is one. Its ALUA group is alua/second of each unit.
func second(o tgt.Options) string {
	switch {
	case o.Second == "":
		return ""
	case o.OneGroup:
		return fmt.Sprintf("mkdir -p $p/np/%s\n", o.Second)
	}
	var s strings.Builder
	p := func(format string, a ...any) { fmt.Fprintf(&s, format+"\n", a...) }
	p("q=$t/iscsi/%s/tpgt_2; mkdir -p $q", o.IQN)
	for i, lun := range o.LUNs {
		p("c=$t/core/iblock_%d/%s; mkdir $c/alua/second; echo 1 > $c/alua/second/tg_pt_gp_id", i, lun.Name)
		p("l=$q/lun/lun_%d; mkdir -p $l; ln -s $c $l/%s; echo second > $l/alua_tg_pt_gp", lun.Number, lun.Name)
	}
	p("a=$q/attrib; echo 0 > $a/authentication; echo 1 > $a/generate_node_acls; echo 0 > $a/demo_mode_write_protect; " +
		"echo 1 > $a/cache_dynamic_acls")
	p("mkdir -p $q/np/%s; echo 1 > $q/enable", o.Second)
	return s.String()
}

// script configures the target by configfs.
func script(o tgt.Options) string {
	var s strings.Builder
	p := func(format string, a ...any) { fmt.Fprintf(&s, format+"\n", a...) }
	p("mkdir -p /var/target && mount -o sync /dev/vd%c /var/target && mkdir -p /var/target/pr /var/target/alua", 'a'+len(o.LUNs))
	p("mount -t configfs none /sys/kernel/config; cd /sys/kernel/config/target || mkdir /sys/kernel/config/target")
	p("t=/sys/kernel/config/target; mkdir -p $t/iscsi; p=$t/iscsi/%s/tpgt_1; mkdir -p $p", o.IQN)
	for i, lun := range o.LUNs {
		p("c=$t/core/iblock_%d/%s; mkdir -p $c", i, lun.Name)
		p("echo -n udev_path=/dev/vd%c > $c/control; echo 1 > $c/enable", 'a'+i)
		p("echo %s > $c/wwn/vpd_unit_serial", lun.Serial)
		if o.Drops {
			p("echo 0 > $c/attrib/emulate_tas")
		}
		if lun.Thin {
			p("echo 1 > $c/attrib/emulate_tpu")
		}
		// The kernel stores the registrations, but user space must restore them before the LUN is exported.
		p(`[ -f /var/target/pr/aptpl_%[1]s ] && awk '/PR_REG_START/{s="";next} /PR_REG_END/{print s;next} {s=s (s==""?"":",") $0}' `+
			`/var/target/pr/aptpl_%[1]s | while read r; do echo "$r" > $c/pr/res_aptpl_metadata; done`, lun.Serial)
		p("mkdir -p $p/lun/lun_%d; ln -s $c $p/lun/lun_%d/%s", lun.Number, lun.Number, lun.Name)
	}
	auth := 0
	if o.User != "" {
		auth = 1
		p("echo -n %s > $p/auth/userid; echo -n %s > $p/auth/password", o.User, o.Password)
	}
	p("a=$p/attrib; echo %d > $a/authentication; echo 1 > $a/generate_node_acls; echo 0 > $a/demo_mode_write_protect; "+
		"echo 1 > $a/cache_dynamic_acls", auth)
	p("mkdir -p $p/np/%s; echo 1 > $p/enable", o.Portal)
	s.WriteString(second(o))
	p("echo %s", Ready)
	// Commands typed on the console are executed. The completion marker is written as two words, so that the
	// console's echo is not mistaken for it.
	p(`while read -r line; do eval "$line"; echo %s "$?"; done; while :; do sleep 1000; done`, did)
	return s.String()
}
