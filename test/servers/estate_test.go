package servers

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"quorate/test/kit/estatetest"
)

const sharePassword = "only, to read"

// serveSMB returns the directory of the share \\192.168.100.1\VMs.
func (b *bed) serveSMB(t *testing.T) string {
	dir := t.TempDir()
	must(t, os.Mkdir(dir+"/vms", 0o755))
	pid := b.spawn(t, b.dir+"/samba.log", nil, estatetest.SambaCommand(dir, sharePassword)...)
	t.Cleanup(func() { syscall.Kill(-pid, syscall.SIGKILL) })
	await(t, "Samba", func() error {
		conn, err := net.Dial("tcp", "192.168.100.1:445")
		if err != nil {
			return err
		}
		return conn.Close()
	})
	return dir + "/vms"
}

// bootingVM has a boot sector that puts a letter on the screen and halts, so that it never changes its disk. Before that it reads more
// than 1 MiB, because a rehearsal takes less for a firmware that has found no system.
func bootingVM(number int) estatetest.VM {
	m := estatetest.Filled(number, 4)
	m.HasNIC = true
	clear(m.Disk[:512])
	copy(m.Disk, []byte{
		0xb9, 17, 0, // mov cx, 17
		0xbe, 0x20, 0x7c, 0xb4, 0x42, 0xcd, 0x13, 0xe2, 0xf7, // again: mov si, packet; mov ah, 42h (extended read); int 13h; loop again
		0xb8, byte('A' + number), 0x0e, 0x31, 0xdb, 0xcd, 0x10, 0xfa, 0xf4, // mov ax; xor bx, bx; int 10h; cli; hlt
	})
	copy(m.Disk[0x20:], []byte{16, 0, 127, 0, 0, 0, 0, 0x10}) // packet: the first 127 sectors to 1000h:0
	copy(m.Disk[510:], []byte{0x55, 0xaa})
	return m
}

func (s *server) checkImported(t *testing.T, vms []estatetest.VM) {
	var sums strings.Builder
	for _, m := range vms {
		fmt.Fprintf(&sums, "%x  /ClusterStorage/Volume1/%s/disk0.raw\n", sha256.Sum256(m.Disk), m.Name())
	}
	s.run(t, "printf '"+sums.String()+"' | sha256sum --check --quiet")
}

// estate lists, rehearses and imports 20 VMs over SMB in Chromium, and cuts the power of the importing node in the middle.
func estate(t *testing.T, b *bed) {
	b.needPlannedCluster(t)
	share := b.serveSMB(t)
	var vms []estatetest.VM
	for number := range 20 {
		vms = append(vms, bootingVM(number))
		vms[number].Write(t, share)
	}
	before := estatetest.Fingerprint(t, share)
	b.s1.run(t, "clusterctl vnet add Perimeter --bridge br0 --vlan 43")
	t.Cleanup(func() { b.s1.removeEstate(vms, "clusterctl vnet remove Perimeter") })

	o := b.signIn(t)
	o.addSource()
	o.rehearseAll(len(vms))
	b.s1.run(t, "clusterctl node drain s1") // so that s2 takes the import, and the browser keeps its node
	o.visit("/source?name=old")
	o.Press("Import")
	o.Fill("Bandwidth limit", "4 MiB/s")
	o.Press("Next")
	o.succeeds("Import from old: 20 VMs?")
	o.Shots("estate-forecast")
	o.Press("Do it")
	o.Press("Follow the import")
	o.Until("s2 has the import", `document.querySelector("[data-name=import] .facts").innerText.includes("s2")`)
	b.s1.run(t, "clusterctl node resume s1")
	o.Until("vm9 is being copied", `[...document.querySelectorAll("[data-name=import] tbody tr")].slice(9).some(
  row => row.innerText.includes("being copied"))`)
	b.s2.cutPower(t)
	o.Shots("estate-running")
	o.Until("the import has ended", `/The import from old is (in)?complete/.test(document.body.innerText)`)
	b.s1.run(t, "clusterctl estate status | tee /dev/stderr | grep 'State.*done' && clusterctl events | grep 's2 was lost, so another'")
	o.visit("/source?name=old")
	o.Sees("Imported: 20.")

	b.s1.checkImported(t, vms)
	b.s1.run(t, "clusterctl vm show vm0 | grep Perimeter && clusterctl vm show vm1 | grep br0")
	if after := estatetest.Fingerprint(t, share); after != before {
		t.Errorf("the source was\n%s\nand is\n%s", before, after)
	}
	b.s1.await(t, "! grep cifs /proc/mounts")
	b.boot(t, b.s2)
	b.awaitHealthy(t)
}

func (s *server) removeEstate(vms []estatetest.VM, more ...string) {
	commands := []string{"set +e", "clusterctl estate cancel"}
	for _, m := range vms {
		commands = append(commands, "clusterctl vm delete --yes "+m.Name())
	}
	s.try(strings.Join(append(append(commands, "clusterctl estate source remove old"), more...), "\n"))
}

func (o *owner) addSource() {
	o.visit("/estate")
	o.Press("Add a source")
	o.FillAll("Address", `\\192.168.100.1\VMs`, "Account", "root", "Name", "old")
	o.Press("Next")
	o.Fill("Password at the source", sharePassword)
	o.confirm("Every node reaches old")
	o.Press("List its VMs")
	o.succeeds("Need a decision: 20.")
	o.Shots("estate-undecided")
	o.Press("Map the networks")
	o.FillAll("\u2068External (VLAN 20)", "Perimeter", "\u2068VM Network", "br0", "\u2068vmbr0", "br0")
	o.Press("Apply")
	o.succeeds("The decisions were stored")
	o.visit("/source?name=old")
	o.succeeds("Ready: 20.")
	o.Shots("estate-ready")
}

func (o *owner) rehearseAll(count int) {
	o.Press("Rehearse…")
	o.set("watch-for", "8s", "at-once", "2") // after 2 s, a guest of an emulated server has not reached its boot sector
	o.Press("Next")
	o.succeeds("Begin the rehearsal?")
	o.Press("Do it")
	o.Press("Show the report")
	o.Until("half of the VMs have a result", `/VMs with a result: 1\d|has ended/.test(document.body.innerText)`)
	o.Sees("has ended.")
	o.Shots("estate-rehearsal")
	var report struct {
		VMs []struct {
			State         string
			HasScreenshot bool `json:"has_screenshot"`
			ReadBytes     int  `json:"read_bytes"`
		}
	}
	id := o.Run(`new URLSearchParams(location.search).get("id")`)
	text, err := o.bed.s2.try("clusterctl rehearsal show -o json " + id)
	must(o.t, cmp.Or(err, json.Unmarshal([]byte(text), &report)))
	for _, m := range report.VMs {
		if m.State == "ran" && m.HasScreenshot && m.ReadBytes > 0 {
			count--
		}
	}
	if count != 0 {
		o.t.Errorf("%d VMs have not booted from their disks:\n%s", count, text)
	}
}

// estateByScript starts VMs at once from a plan file, and lists 1,000 VMs over SMB.
func estateByScript(t *testing.T, b *bed) {
	b.needPlannedCluster(t)
	share := b.serveSMB(t)
	vms := []estatetest.VM{bootingVM(21), bootingVM(22), bootingVM(23)}
	for _, m := range vms {
		m.Write(t, share)
	}
	t.Cleanup(func() { b.s1.removeEstate(vms) })
	b.s1.run(t, `echo '`+sharePassword+`' >password
clusterctl estate source add smb://192.168.100.1/VMs --name old --user root --password-file password
clusterctl estate set old vm23 --order 1
clusterctl estate set old vm23 --memory 96MiB
clusterctl estate list old
clusterctl estate plan old | sed 's/: ""$/: br0/' | tee plan.yaml
clusterctl estate import --plan plan.yaml --start at-once --bandwidth 1MiB
clusterctl events | grep -o 'vm2[123] is online' | tail -3 | head -1 | grep vm23
clusterctl estate import --plan plan.yaml | grep 'vm21 is imported already'
for name in vm21 vm22 vm23; do clusterctl vm stop --hard $name; done`)
	b.s1.checkImported(t, vms)

	empty := make([]byte, 1<<20)
	for number := len(vms); number < 1000; number++ {
		estatetest.VM{Number: 1000 + number, Disk: empty}.Write(t, share)
	}
	began := time.Now()
	b.s1.run(t, "clusterctl estate list old | grep -c ' ready \\| imported ' | grep -x 1000")
	t.Logf("the emulated server has listed 1,000 VMs in %v", time.Since(began).Round(time.Second))
}
