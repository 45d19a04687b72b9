package vmimport

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"quorate/test/kit/hyperv"
	"quorate/test/kit/vhdtest"
)

const (
	someGUID       = "0A1B2C3D-0000-4000-8000-123456789ABC"
	someCheckpoint = "d_" + someGUID + ".avhdx"
)

// fileTree is the directory of a source.
type fileTree struct {
	*testing.T
	dir string
}

func (f fileTree) put(name string, content []byte) {
	f.Helper()
	vhdtest.File(content).Save(f, filepath.Join(f.dir, name))
}

func (f fileTree) raw(names ...string) {
	f.Helper()
	for _, name := range names {
		f.put(name, make([]byte, 1<<20))
	}
}

func (f fileTree) vmcx(name string, disks ...string) {
	f.Helper()
	f.put(name, hyperv.VMCX(hyperv.VM{Name: "described", Disks: disks}))
}

func (f fileTree) vmx(name string, disks ...string) {
	f.Helper()
	text := "memSize = \"64\"\n"
	for n, disk := range disks {
		text += fmt.Sprintf("scsi0:%d.fileName = %q\n", n, disk)
	}
	f.put(name, []byte(text))
}

// result describes what an import of these files, which are separated by |, would read.
func (f fileTree) result(i *importer, files string) (string, error) {
	i.within = f.dir
	defer i.end()
	if err := i.read(strings.Split(files, "|")); err != nil {
		return err.Error(), err
	}
	m := i.machines[0]
	images, err := i.images(&m)
	if err != nil {
		return err.Error(), err
	}
	var names []string
	for _, img := range images {
		names = append(names, img.Name+strings.Repeat("+parent", len(img.Parents)))
	}
	return fmt.Sprintf("%s %v saved=%s %v", m.Name, names, m.SavedState, m.Left), nil
}

func (f fileTree) want(files, part string) {
	f.Helper()
	if got, _ := f.result(&importer{}, files); !strings.Contains(got, part) || strings.Contains(got, f.dir) {
		f.Errorf("import of %s: %s\nwant %q, and only relative paths", files, got, part)
	}
}

func TestHyperVIsFoundByAnyOfItsFiles(t *testing.T) {
	f := fileTree{t, t.TempDir()}
	const disks, settings = "export/sql/virtual hard disks/", "export/sql/VIRTUAL MACHINES/" + someGUID
	const branch = disks + "d_FFFFFFFF-0000-4000-8000-123456789ABC.avhdx"
	base := vhdtest.New(1 << 20)
	f.put(disks+"D.VHDX", base.VHDX())
	f.put(disks+someCheckpoint, base.Child(`.\d.vhdx`).VHDX())
	f.put(branch, base.Child(`.\d.vhdx`).VHDX())
	f.put(disks+"data.vhdx", vhdtest.New(1<<20).VHDX())
	f.raw(disks + "data.vhdx.rct")
	f.vmcx(settings+".VMCX", `C:\VMs\sql\Virtual Hard Disks\`+someCheckpoint, `\\server\share\Data.vhdx`)
	f.put(settings+".vmgs", base.FixedVHD())
	f.put(settings+".VMRS", hyperv.VMRS(false))
	f.vmcx("export/sql/Snapshots/1.vmcx", `C:\VMs\sql\Virtual Hard Disks\d.vhdx`)
	for _, files := range []string{
		"export", "export/sql/", settings + ".VMCX", "export/sql/Snapshots|export/sql/VIRTUAL MACHINES|" + disks,
		disks + "data.vhdx|" + disks + "D.VHDX|" + settings + ".vmgs|" + disks + "data.vhdx.rct",
		disks + "data.vhdx|" + branch + "|" + disks + someCheckpoint, "export|" + branch + "|" + disks + "D.VHDX",
	} {
		f.want(files, "described ["+disks+someCheckpoint+"+parent "+disks+"data.vhdx] saved= ")
	}
	f.want(disks+"data.vhdx", "such as MAC addresses")
	f.want(disks+"D.VHDX", "only an old state")
	f.want(disks+"D.VHDX|"+branch, "d ["+branch+"+parent]")
	f.want(disks+someCheckpoint+"|"+branch, "different checkpoints")
	f.want(settings+".vmgs", "is not a disk")
	f.want("export/sql/Snapshots/1.vmcx", "describes a checkpoint")
	f.want(disks, "without the description")

	f.put(settings+".VMRS", hyperv.VMRS(true))
	f.want("export", "saved="+settings+".VMRS")
	f.want(disks+"data.vhdx", "saved="+settings+".VMRS")
	f.raw(settings + "/" + someGUID + ".vsv")
	f.want("export", ".vsv")
	f.raw(settings + ".VMRS")
	f.want("export", "may be saved or running")
	f.put(disks+"D.VHDX", vhdtest.New(1<<20).VHDX())
	f.want("export", "was changed after the checkpoint")
	f.vmx("export/other/a.vmx")
	f.want("export", "several VMs")
}

func TestPathsOfTheFormerHostLeadToTheRightDisk(t *testing.T) {
	f := fileTree{t, t.TempDir()}
	f.raw("ds1/a/a.img", "ds2/a/a.img", "V1/b/d.vhd", "V2/b/d.vhd", "V1/copy/d.vhd", "all/Virtual Hard Disks/d.vhd", "x/e/e.img", "e/e.img")
	f.vmx("ds1/a/a.vmx", "/vmfs/volumes/ds2/a/a.img", "a.img")
	f.want("ds1/a", "[ds2/a/a.img ds1/a/a.img]")
	f.vmx("ds1/b/b.vmx", "/vmfs/volumes/ds3/a/a.img")
	f.want("ds1/b", "may belong to the VM of ds1/a/a.vmx")
	f.vmx("ds1/b/b.vmx", "../../e/e.img")
	f.want("ds1/b", "[e/e.img]")
	f.vmx("x/y/e.vmx", "/mnt/e/e.img")
	f.want("x/y", "it may be x/e/e.img or e/e.img")
	f.vmx("e/e.vmx", "e.img", "e.img")
	f.want("e", "attached twice")

	f.vmcx("V1/b/Virtual Machines/1.vmcx", `C:\ClusterStorage\v2\B\d.vhd`, `C:\ClusterStorage\V1\b\d.vhd`)
	f.want("V1/b", "[V2/b/d.vhd V1/b/d.vhd]")
	f.vmcx("V1/copy/Virtual Machines/1.vmcx", `C:\ClusterStorage\V1\b\d.vhd`)
	f.want("V1/copy", "[V1/copy/d.vhd]")
	f.vmcx("all/Virtual Machines/1.vmcx", `D:\Virtual Hard Disks\d.vhd`)
	f.vmcx("all/Virtual Machines/2.vmcx", `E:\two\d.vhd`)
	f.want("all/Virtual Machines/1.vmcx", "[all/Virtual Hard Disks/d.vhd]")
	f.want("all/Virtual Hard Disks/d.vhd", "described [")
	f.want("all/Virtual Machines/2.vmcx", "may belong to the VM of")

	template := vhdtest.New(1 << 20)
	f.put("templates/t.vhdx", template.VHDX())
	for _, path := range []string{`..\Templates\t.vhdx`, `\\?\D:\templates\T.vhdx`} {
		f.put("clone/c.vhdx", template.Child(path).VHDX())
		f.want("clone/c.vhdx", "[clone/c.vhdx+parent]")
	}

	f.raw("pve/var/lib/vz/images/100/vm-100-disk-0.raw", "pve/mnt/pve/nas/images/100/vm-100-disk-0.raw", "domain/images/group/image")
	f.put("pve/etc/pve/nodes/n1/qemu-server/100.conf",
		[]byte("cores: 1\nmemory: 64\nscsi0: nas:100/vm-100-disk-0.raw\nscsi1: local:100/vm-100-disk-0.raw\n"))
	f.want("pve", "[pve/mnt/pve/nas/images/100/vm-100-disk-0.raw pve/var/lib/vz/images/100/vm-100-disk-0.raw]")
	f.put("domain/master/vms/1/1.ovf", []byte(`<Envelope><References><File id="image" href="group/image"/></References><DiskSection>`+
		`<Disk diskId="image" fileRef="group/image"/></DiskSection><VirtualSystem id="a"><VirtualHardwareSection><Item><ResourceType>17`+
		`</ResourceType><HostResource>group/image</HostResource></Item></VirtualHardwareSection></VirtualSystem></Envelope>`))
	f.want("domain", "[domain/images/group/image]")
}

func TestNothingOutsideASourceIsOpened(t *testing.T) {
	outer := fileTree{t, t.TempDir()}
	f := fileTree{t, filepath.Join(outer.dir, "source")}
	base := vhdtest.New(1 << 20)
	outer.put("out/d.vhdx", base.VHDX())
	f.raw("other")
	if err := errors.Join(os.Symlink("../out", f.dir+"/dir"), os.Symlink("../out/d.vhdx", f.dir+"/link.vhdx"),
		unix.Mkfifo(f.dir+"/pipe.vhdx", 0o600)); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{
		"../out/d.vhdx", `..\out\d.vhdx`, outer.dir + "/out/d.vhdx", "dir/d.vhdx", `C:\DIR\d.vhdx`, "link.vhdx", "pipe.vhdx", "..", "dir", "/",
	} {
		f.vmcx("a.vmcx", path)
		f.put("child.vhdx", base.Child(path).VHDX())
		for _, name := range []string{path, "a.vmcx", "child.vhdx"} {
			if got, err := f.result(&importer{}, name); err == nil || strings.Contains(got, f.dir) {
				t.Errorf("import of %s with the path %s = %s, want a refusal with relative paths", name, path, got)
			}
		}
	}
}

func TestOnlyStaleSignsOfARunningVMCanBeAccepted(t *testing.T) {
	for marker, runs := range map[string]bool{
		"web.vmx.lck": true, "d.vmdk.lck/M1.lck": true, "Web-0a1b2c3d.vswp": true, ".lck-1234": true, "web-2-0a1b2c3d.vswp": false,
	} {
		f := fileTree{t, t.TempDir()}
		f.vmx("web.vmx", "d.vmdk")
		f.raw("d.vmdk", marker)
		if got, err := f.result(&importer{}, "."); errors.Is(err, errRunning) != runs {
			t.Errorf("import with %s = %s, want running: %v", marker, got, runs)
		}
		if got, err := f.result(&importer{acceptRunning: true}, "."); err != nil || strings.Contains(got, "was running") != runs {
			t.Errorf("import that accepts %s = %s, want a remark: %v", marker, got, runs)
		}
	}
	f := fileTree{t, t.TempDir()}
	f.raw("d.raw")
	held, err := os.Open(f.dir + "/d.raw")
	if err != nil {
		t.Fatal(err)
	}
	defer held.Close()
	for n, runs := range []bool{false, true} { // QEMU locks byte 100 to read, and the next to write
		if err := unix.FcntlFlock(held.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_RDLCK, Start: int64(100 + n), Len: 1}); err != nil {
			t.Fatal(err)
		}
		if got, err := f.result(&importer{acceptRunning: true}, "d.raw"); errors.Is(err, errRunning) != runs {
			t.Errorf("import with a lock on byte %d = %s, want running: %v", 100+n, got, runs)
		}
	}
	if err := unreadable("d.raw", &os.PathError{Err: unix.EBUSY}); !errors.Is(err, errRunning) {
		t.Errorf("a sharing violation gives %v, want errRunning", err)
	}
}

func TestCostOfAVMDoesNotGrowWithItsDirectory(t *testing.T) {
	allocations := func(vms int) float64 {
		f := fileTree{t, t.TempDir()}
		for n := range vms {
			f.vmcx(fmt.Sprintf("%d.vmcx", n), fmt.Sprintf(`D:\%d.vhd`, n))
			f.put(fmt.Sprintf("%d.vhd", n), vhdtest.New(1<<20).VHD())
		}
		shared := new(listings)
		return testing.AllocsPerRun(5, func() {
			if _, err := f.result(&importer{listings: shared}, "1.vmcx"); err != nil {
				t.Fatal(err)
			}
		})
	}
	if few, many := allocations(2), allocations(500); many > few+400 {
		t.Errorf("a VM takes %v allocations among 500 VMs, and %v among 2", many, few)
	}
}
