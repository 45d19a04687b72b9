// Package fakeserver builds the files of a server in a temporary directory: sysfs, sparse files as disks, and scripts as programs.
package fakeserver

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

// Buses are the parts of a sysfs path between a PCI device and its disk.
const (
	SATA         = "ata1/host0/target0:0:0/0:0:0:0"
	USB          = "usb2/2-1/2-1:1.0/host6/target6:0:0/6:0:0:0"
	FibreChannel = "host7/rport-7:0-2/target7:0:0/7:0:0:1"
)

// Server is the directory.
type Server struct {
	Root string
	t    testing.TB
}

// New returns a server with virtualization and a locked root account, but without disks, NICs and programs.
func New(t testing.TB) Server {
	s := Server{t.TempDir(), t}
	s.Write("/proc/self/mountinfo", "")
	s.Write("/proc/cpuinfo", "processor\t: 0\nflags\t\t: fpu vmx\n")
	s.Write("/etc/shadow", "root:*:20000:0:99999:7:::\ndaemon:*:20000:0:99999:7:::\n")
	s.must(os.MkdirAll(s.Root+"/sys/class/block", 0o755))
	return s
}

func (s Server) must(err error) {
	if err != nil {
		s.t.Fatal(err)
	}
}

// Write creates a file with its directories.
func (s Server) Write(path, text string) {
	s.must(os.MkdirAll(filepath.Dir(s.Root+path), 0o755))
	s.must(os.WriteFile(s.Root+path, []byte(text), 0o755))
}

// Read returns "" for a missing file.
func (s Server) Read(path string) string {
	data, _ := os.ReadFile(s.Root + path)
	return string(data)
}

// Program installs a shell script, which finds the server in $ROOT. Each call adds a line to the file /calls.
func (s Server) Program(name, script string) {
	s.Write("/usr/bin/"+name, fmt.Sprintf("#!/bin/sh\nROOT='%s'\necho %s \"$@\" >>\"$ROOT/calls\"\n%s\n", s.Root, name, script))
}

// NIC adds a NIC.
func (s Server) NIC(name, mac string, hasLink bool) {
	dir := "/sys/class/net/" + name
	s.Write(dir+"/device/vendor", "0x8086")
	s.Write(dir+"/address", mac)
	if hasLink {
		s.Write(dir+"/carrier", "1")
		s.Write(dir+"/speed", "10000")
	}
}

// Disk adds an empty disk with the serial number SN-name. Its name also stands for its device number.
func (s Server) Disk(name, bus string, size int64) {
	s.addDevice("/sys/devices/pci0000:00/" + bus + "/block/" + name)
	s.Attribute(name, "size", fmt.Sprint(size/512))
	s.Attribute(name, "device/model", "MZ7L3480HCHQ")
	s.Attribute(name, "device/serial", "SN-"+name)
	s.Write("/dev/"+name, "")
	s.must(os.Truncate(s.Root+"/dev/"+name, size))
}

func (s Server) addDevice(dir string) {
	name := filepath.Base(dir)
	s.Write(dir+"/dev", name)
	s.must(os.Symlink(s.Root+dir, s.Root+"/sys/class/block/"+name))
}

// Partition gives a disk its first partition, with a GPT name and a type of libblkid.
func (s Server) Partition(disk, label, format string) {
	s.addDevice("/sys/class/block/" + disk + "/" + disk + "1")
	s.Attribute(disk+"1", "uevent", "PARTNAME="+label+"\n")
	s.Write("/run/udev/data/b"+disk+"1", "E:ID_FS_TYPE="+format+"\n")
	s.Data(disk, 512, "EFI PART")
}

// Attribute sets a sysfs attribute of a block device.
func (s Server) Attribute(device, name, value string) {
	s.Write("/sys/class/block/"+device+"/"+name, value)
}

// Data writes to a disk.
func (s Server) Data(disk string, offset int64, data string) {
	f, err := os.OpenFile(s.Root+"/dev/"+disk, os.O_WRONLY, 0)
	s.must(err)
	defer f.Close()
	_, err = f.WriteAt([]byte(data), offset)
	s.must(err)
}
