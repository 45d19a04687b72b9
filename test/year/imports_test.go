package year

import (
	"crypto/sha256"
	"fmt"
	"path/filepath"
	"strings"

	"quorate/test/kit/estatetest"
	"quorate/test/stage"
)

// importedGuest writes on s1 from its import to the end of the year.
const importedGuest = "web"

// The VMs of the former hosts, which stay off.
var (
	fromHyperV  = estatetest.Filled(0, 2)
	fromVMware  = estatetest.Filled(1, 2)
	fromProxmox = estatetest.Filled(2, 2)
)

func (y *year) importVMs() {
	s := y.home
	source := filepath.Join(s.Lab.Dir(), "former")
	estate := []estatetest.VM{fromHyperV, fromVMware, fromProxmox}
	for _, vm := range estate {
		vm.Write(y.t, source)
	}
	s.run("estate source add "+source+" --name former", "estate import former --all --start no --volume Volume1",
		"estate source remove former")
	for _, vm := range estate {
		y.checkImportedDisk(vm)
	}
	s.run("backup schedule --except "+fromVMware.Name()+","+fromProxmox.Name(),
		"vm import "+stage.GuestImage()+" --name "+importedGuest+" --memory 128MiB --cpus 1 --disk-bus virtio --volume Volume1",
		"vm add "+importedGuest, "vm start "+importedGuest+" --on s1")
	s.awaitWrite(importedGuest)
	s.scheduled = append(s.scheduled, importedGuest, fromHyperV.Name())
	y.imported = true
	y.liveFor(1)
}

func (y *year) checkImportedDisk(vm estatetest.VM) {
	want := fmt.Sprintf("%x", sha256.Sum256(vm.Disk))
	if got := y.home.MustSh("s1", "sha256sum "+y.home.DiskOf(vm.Name())); !strings.HasPrefix(got, want) {
		y.home.Fatalf("the checksum of the imported disk is %s, want %s", got, want)
	}
}
