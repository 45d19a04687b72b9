package api

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"github.com/vishvananda/netlink"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	pb "quorate/cluster/clusterpb"
	"quorate/node/imports/vmimport"
	"quorate/resources/vm"
	"quorate/test/kit/skip"
)

const testOVF = `<Envelope><References><File id="f" href="web%20disk.vmdk"/></References><DiskSection><Disk diskId="d" fileRef="f" ` +
	`capacity="2097152"/></DiskSection>
<VirtualSystem><Name>web1</Name><VirtualHardwareSection>
<Item><ResourceType>3</ResourceType><VirtualQuantity>2</VirtualQuantity></Item><Item><ResourceType>4</ResourceType>` +
	`<VirtualQuantity>512</VirtualQuantity></Item>
<Item><ResourceType>17</ResourceType><HostResource>ovf:/disk/d</HostResource></Item>
<Item><ResourceType>10</ResourceType><Connection>VM Network</Connection><Address>00:50:56:01:02:03</Address></Item>
</VirtualHardwareSection></VirtualSystem></Envelope>`

// importRig returns a mediaRig whose database format supports imported VMs, and a 2 MiB disk image in a host
// directory.
func importRig(t *testing.T) (r *mediaRig, folder string, disk []byte) {
	t.Helper()
	r, folder = newMediaRig(t), t.TempDir()
	r.state(func(s *pb.State) { s.Cluster = &pb.Cluster{Name: "c", Format: cluster.PreviousFormat} })
	disk = append(make([]byte, 2<<20-4), "last"...)
	write(t, filepath.Join(folder, "raw"), disk)
	if out, err := exec.Command("qemu-img", "convert", "-f", "raw", "-O", "vmdk", filepath.Join(folder, "raw"),
		filepath.Join(folder, "web disk.vmdk")).CombinedOutput(); err != nil {
		t.Skipf("qemu-img is not here; install Debian's qemu-utils: %v %s", err, out)
	}
	return r, folder, disk
}

func write(t *testing.T, path string, text []byte) {
	t.Helper()
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
}

// bridge creates a bridge on this host for the duration of the test.
func bridge(t *testing.T) string {
	t.Helper()
	b := &netlink.Bridge{Name: fmt.Sprintf("qi%d", os.Getpid())}
	if err := netlink.LinkAdd(b); err != nil {
		t.Skipf("a bridge cannot be made: %v", err)
	}
	t.Cleanup(func() {
		if err := netlink.LinkDel(b); err != nil {
			t.Error(err)
		}
	})
	return b.Name
}

func importVM(t *testing.T, c apipbconnect.ClusterServiceClient, q *apipb.VmImportRequest) (*apipb.VmImportResponse, error) {
	t.Helper()
	if q.Volume == "" {
		q.Volume = "Volume1"
	}
	res, err := c.VmImport(t.Context(), connect.NewRequest(q))
	if err != nil {
		return nil, err
	}
	return res.Msg, nil
}

// TestApplianceIsImported checks that a remote administrator can import an uploaded appliance.
func TestApplianceIsImported(t *testing.T) {
	skip.IfShort(t)
	r, folder, disk := importRig(t)
	lan := bridge(t)
	var ova bytes.Buffer
	to := tar.NewWriter(&ova)
	image, err := os.ReadFile(filepath.Join(folder, "web disk.vmdk"))
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string][]byte{"web.ovf": []byte(testOVF), "web disk.vmdk": image} {
		if err := to.WriteHeader(&tar.Header{Name: name, Size: int64(len(text)), Mode: 0o600}); err != nil {
			t.Fatal(err)
		}
		if _, err := to.Write(text); err != nil {
			t.Fatal(err)
		}
	}
	if err := to.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := r.add(t, &apipb.MediumStart{Name: "web.ova", Volume: "Volume1"}, ova.String(), true); err != nil {
		t.Fatal(err)
	}
	plan, err := importVM(t, r.admin, &apipb.VmImportRequest{Files: []string{"web.ova"}, Check: true})
	if err != nil || len(plan.Needs) != 1 || !strings.Contains(plan.Needs[0], "--network 'VM Network=br0'") || plan.Name != "web1" ||
		plan.Disks[0].Size != 2<<20 || plan.Disks[0].Bus != vm.SATA {
		t.Fatalf("VmImport with Check = %v, %v; want web1 with a 2 MiB SATA disk and one missing network", plan, err)
	}
	_, err = importVM(t, r.admin, &apipb.VmImportRequest{Files: []string{"web.ova"}})
	wantError(t, "without a network", err, connect.CodeInvalidArgument, "VM Network")
	if made, _ := filepath.Glob(filepath.Join(r.storage, "Volume1", "[^.]*")); len(made) > 0 {
		t.Errorf("files after the check and the refused import = %q, want none", made)
	}
	chosen := []*apipb.ImportNetwork{{From: "vm network", Network: lan}}
	if _, err = importVM(t, r.admin, &apipb.VmImportRequest{Files: []string{"web.ova"}, Networks: chosen}); err != nil {
		t.Fatal(err)
	}
	s, err := vm.Load(filepath.Join(r.storage, "Volume1/web1"))
	if err != nil || s.MemoryMiB != 512 || s.CPUs != 2 || s.Networks[0].Name != lan || s.Networks[0].MAC != "00:50:56:01:02:03" ||
		s.Networks[0].Model != vm.E1000E {
		t.Fatalf("imported settings = %+v, %v; want 512 MiB, 2 vCPUs and the appliance's NIC on %s", s, err, lan)
	}
	if got, err := os.ReadFile(filepath.Join(r.storage, "Volume1/web1/disk0.raw")); err != nil || !bytes.Equal(got, disk) {
		t.Errorf("imported disk = %d bytes, %v, want the %d bytes of the appliance's disk", len(got), err, len(disk))
	}
	_, err = importVM(t, r.admin, &apipb.VmImportRequest{Files: []string{"web.ova"}, Networks: chosen})
	wantError(t, "twice", err, connect.CodeFailedPrecondition, "`clusterctl vm add web1`")
}

// TestMachineIsImportedWithTheFilesBesideIt checks that an import finds disks in the description's directory
// and among the named files.
func TestMachineIsImportedWithTheFilesBesideIt(t *testing.T) {
	skip.IfShort(t)
	r, folder, disk := importRig(t)
	at := func(name string) string { return filepath.Join(folder, name) }
	write(t, at("web.vmx"),
		[]byte("config.version = \"8\"\ndisplayName = \"vmx\"\nmemsize = \"64\"\nscsi0:0.fileName = \"/vmfs/volumes/1/web/web disk.vmdk\"\n"))
	write(t, at("web.xml"), []byte("<domain><name>libvirt</name><memory>65536</memory><devices><disk><source file='/var/lib/raw'/><target "+
		"bus='virtio'/></disk></devices></domain>"))
	write(t, at("far.xml"),
		[]byte("<domain><name>far</name><memory>65536</memory><devices><disk><source file='/srv/images/far.raw'/></disk></devices></domain>"))
	write(t, at("converted.xml"), []byte("<domain><name>converted</name><memory>65536</memory><devices><disk><source "+
		"file='/srv/images/a.qcow2'/></disk></devices></domain>"))
	elsewhere := filepath.Join(t.TempDir(), "far.raw")
	write(t, elsewhere, disk)
	for name, files := range map[string][]string{
		"vmx": {at("web.vmx")}, "libvirt": {at("web.xml")}, "far": {at("far.xml"), elsewhere}, "converted": {at("converted.xml"), elsewhere},
		"web disk": {at("web disk.vmdk")},
	} {
		q := &apipb.VmImportRequest{Files: files}
		if name == "web disk" {
			q.MemoryMib = 64
			q.Os = "Windows"
			q.Firmware = "BIOS"
		}
		if _, err := importVM(t, r.root, q); err != nil {
			t.Errorf("VmImport of %s = %v, want nil", name, err)
			continue
		}
		if got, err := os.ReadFile(filepath.Join(r.storage, "Volume1", name, "disk0.raw")); err != nil || !bytes.Equal(got, disk) {
			t.Errorf("imported disk of %s = %d bytes, %v, want the %d bytes of the source disk", name, len(got), err, len(disk))
		}
	}
	if s, err := vm.Load(filepath.Join(r.storage, "Volume1/web disk")); err != nil || s.OS != "windows" ||
		s.Clock != vm.LocalClock || !s.HyperV {
		t.Errorf("imported settings = %+v, %v; want Windows with a local clock and Hyper-V enlightenments", s, err)
	}
}

// TestImportLeadsToNoOtherFile checks that no description or disk can make an import open another file of the
// host.
func TestImportLeadsToNoOtherFile(t *testing.T) {
	skip.IfShort(t)
	r, folder, disk := importRig(t)
	shared := filepath.Join(r.storage, "Volume2/import")
	for _, dir := range []string{folder, shared} {
		if err := errors.Join(os.MkdirAll(filepath.Join(dir, "sub"), 0o750), os.Symlink(r.secret, filepath.Join(dir, "link.raw")),
			os.WriteFile(filepath.Join(dir, "sub/a.raw"), disk, 0o600)); err != nil {
			t.Fatal(err)
		}
		for named, says := range map[string]string{
			r.secret: "is not in the directory of", "../../id_ed25519": "is not in the directory of", "link.raw": "escapes", "sub": "is not a file",
			"sub/a.raw": "",
		} {
			write(t, filepath.Join(dir, "m.xml"),
				[]byte("<domain><name>m</name><memory>65536</memory><devices><disk><source file='"+named+"'/></disk></devices></domain>"))
			clients := []apipbconnect.ClusterServiceClient{r.root}
			if dir == shared {
				clients = append(clients, r.admin)
			}
			for i, c := range clients {
				_, err := importVM(t, c, &apipb.VmImportRequest{Files: []string{filepath.Join(dir, "m.xml")}, Check: true})
				if says == "" && err != nil || says != "" && (err == nil || !strings.Contains(err.Error(), says)) {
					t.Errorf("caller %d, %s in %s: %v, want %q", i, named, dir, err, says)
				}
			}
		}
	}
	for _, path := range []string{r.secret, filepath.Join(folder, "web disk.vmdk")} {
		_, err := importVM(t, r.admin, &apipb.VmImportRequest{Files: []string{path}, MemoryMib: 64})
		wantError(t, path, err, connect.CodePermissionDenied, "media add")
	}
}

// TestImportRejectsFilesThatAreNotAVM checks that files that do not describe a VM are refused with the reason.
func TestImportRejectsFilesThatAreNotAVM(t *testing.T) {
	skip.IfShort(t)
	r, folder, _ := importRig(t)
	at := func(name string) string { return filepath.Join(folder, name) }
	write(t, at("m.ovf"), []byte(testOVF))
	write(t, at("m.vmcx"), []byte("Hyper-V settings"))
	write(t, at("m.nvram"), []byte("variables"))
	write(t, at("big.ovf"), append([]byte("<Envelope>"), make([]byte, 5<<20)...))
	write(t, at("self.vmdk"), []byte("# Disk DescriptorFile\nRW 1 FLAT \"self.vmdk\" 0\n"))
	lan := []*apipb.ImportNetwork{{Network: "quorate-none"}}
	for _, c := range []struct {
		what string
		q    *apipb.VmImportRequest
		code connect.Code
		says string
	}{
		{"no file", &apipb.VmImportRequest{}, connect.CodeInvalidArgument, "name the files"},
		{"a folder", &apipb.VmImportRequest{Files: []string{folder}}, connect.CodeFailedPrecondition, "several VMs"},
		{"Hyper-V's settings", &apipb.VmImportRequest{Files: []string{at("m.vmcx")}}, connect.CodeFailedPrecondition, "m.vmcx: it is not"},
		{"another file of VMware's", &apipb.VmImportRequest{Files: []string{at("m.nvram")}}, connect.CodeFailedPrecondition, "it is not an OVF"},
		{"a long description", &apipb.VmImportRequest{Files: []string{at("big.ovf")}}, connect.CodeFailedPrecondition, "at most 4194304"},
		{"two machines", &apipb.VmImportRequest{Files: []string{at("m.ovf"), at("m.ovf")}}, connect.CodeFailedPrecondition, "both describe"},
		{
			"another disk", &apipb.VmImportRequest{Files: []string{at("m.ovf"), at("raw"), at("web disk.vmdk")}}, connect.CodeFailedPrecondition,
			"leave it out",
		},
		{"a disk of itself", &apipb.VmImportRequest{Files: []string{at("self.vmdk")}}, connect.CodeFailedPrecondition, "names itself"},
		{"no memory", &apipb.VmImportRequest{Files: []string{at("raw")}}, connect.CodeInvalidArgument, "--memory 4GiB"},
		{"no such network", &apipb.VmImportRequest{Files: []string{at("m.ovf")}, Networks: lan}, connect.CodeFailedPrecondition, "quorate-none"},
		{
			"no such card", &apipb.VmImportRequest{Files: []string{at("m.ovf")}, Networks: []*apipb.ImportNetwork{{From: "DMZ", Network: "a"}}},
			connect.CodeInvalidArgument, `no NIC on "DMZ"`,
		},
		{"a bad name", &apipb.VmImportRequest{Files: []string{at("m.ovf")}, Name: "a/b"}, connect.CodeInvalidArgument, "--name"},
		{
			"a bad firmware", &apipb.VmImportRequest{Files: []string{at("m.ovf")}, Firmware: "uefy"}, connect.CodeInvalidArgument,
			"did you mean uefi",
		},
	} {
		_, err := importVM(t, r.root, c.q)
		wantError(t, c.what, err, c.code, c.says)
	}
}

// TestCancelledImportLeavesNothing checks that an import leaves no files when the caller disconnects.
func TestCancelledImportLeavesNothing(t *testing.T) {
	skip.IfShort(t)
	r, folder, _ := importRig(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	image := filepath.Join(r.storage, "Volume2", ".media", "web.vmdk") // a caller without a role may name only files on the volumes
	if err := os.Mkdir(filepath.Dir(image), 0o750); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(filepath.Join(folder, "web disk.vmdk"), image); err != nil {
		t.Fatal(err)
	}
	request := &apipb.VmImportRequest{Files: []string{image}, Volume: "Volume1", MemoryMib: 64}
	cancelAtCopy := func(context.Context, string) (copied func(done, total int64), over func()) {
		return func(int64, int64) { cancel() }, func() {}
	}
	if _, err := vmimport.Run(ctx, r.m, request, cancelAtCopy); !errors.Is(err, context.Canceled) {
		t.Errorf("cancelled import = %v, want context.Canceled", err)
	}
	left, err := os.ReadDir(filepath.Join(r.storage, "Volume1"))
	if err != nil || slices.ContainsFunc(left, func(e os.DirEntry) bool { return e.Name() != ".media" }) {
		t.Errorf("files after the cancelled import = %v, %v, want nothing but .media", left, err)
	}
}
