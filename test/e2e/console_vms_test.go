package e2e

import (
	"fmt"
	"strings"
	"testing"

	"quorate/test/browser"
	"quorate/test/kit/skip"
	"quorate/test/stage"
)

// TestWebConsoleChangesVMs sends each form for VMs to a real cluster, and checks the commands that the forms show.
func TestWebConsoleChangesVMs(t *testing.T) {
	skip.Slow(t)
	t.Parallel()
	s := stage.Raise(t, 2)
	s.Create()
	s.Furnish()
	b := browser.Start(t, browser.Options{Hosts: []string{s1Address, stage.Address}, Dial: s.Lab.Dial})
	signIn(s, b, "s1", nil, "")
	c := webConsole{s, b}
	c.uploadISO("setup.iso")
	c.vmForm("machine", "Name=shop;Memory=128 MiB;CPUs=1;Disk=1 GiB;ISO image=setup.iso;Network=br0;Tags=sales;Start it=;Host name=shop",
		"shop is highly available")
	c.changeStoppedVM()
	c.changeRunningVM(stage.Machine)
	selection := "&vm=shop&vm=" + stage.Machine
	c.vmForm("vms-tag"+selection, "Tags to add=eu", "Succeeded: 2 of 2.")
	c.vmForm("vms-start"+selection, "", "Succeeded: 1 of 1.")
	c.vmForm("vms-migrate"+selection, "", "Succeeded: 2 of 2.")
	c.vmForm("vms-stop"+selection, "Cut the power=yes", "Succeeded: 2 of 2.")
	s.Must("s1", "backup", "target", "add", t.TempDir())
	c.vmForm("vms-backup&vm=shop", "", "the backup is queued")
	c.openPath("/machines?find=eu+ledger")
	b.Sees("1 of 2 VMs")
	c.openPath("/media")
	b.Press("Delete")
	c.commandsWork("Delete an image")
	b.Press("Do it")
	b.Sees("setup.iso was deleted.")
}

func (c webConsole) openPath(path string) { c.b.Open(c.b.Run("location.origin") + path) }

// uploadISO uploads a file that has the signature of ISO 9660 at its first volume descriptor.
func (c webConsole) uploadISO(name string) {
	c.openPath("/media")
	c.b.Run(fmt.Sprintf(`(() => {
  const files = new DataTransfer(), data = new Uint8Array(5 << 20)
  data.set(new TextEncoder().encode("\x01CD001"), 32768)
  files.items.add(new File([data], %q))
  document.querySelector("[type=file]").files = files.files
  return ""
})()`, name))
	c.b.Run(`document.querySelector("#upload button").click(); ""`)
	c.b.Sees("The upload is complete.")
}

// vmForm completes a wizard. The answers are "label=value", separated by semicolons.
func (c webConsole) vmForm(query, answers, result string) {
	c.openPath("/wizard?do=" + query)
	for answer := range strings.SplitSeq(answers, ";") {
		if label, value, is := strings.Cut(answer, "="); is {
			c.b.Fill(label, value)
		}
	}
	name, _, _ := strings.Cut(query, "&")
	c.b.Shots("form-" + name + "-1")
	c.b.Run(`document.querySelector("button[value=check]")?.click(); ""`)
	c.b.Until("see the plan of "+query, `document.querySelector("pre") || document.querySelector(".fault")`)
	if fault := c.b.Run(`document.querySelector(".fault")?.textContent ?? ""`); fault != "" {
		c.s.Fatalf("%s with %s is refused: %s", query, answers, fault)
	}
	c.commandsWork(query)
	c.b.Press("Do it")
	c.b.Sees(result)
}

func (c webConsole) changeStoppedVM() {
	const changed, mac = "shop was changed", "52:54:00:aa:bb:cc"
	for _, step := range [][3]string{
		{"vm-notes", "Description=The ledger;Tags=sales, web", changed},
		{"vm-size", "Memory=192 MiB;Maximum memory=1 GiB;Maximum CPUs=2", changed},
		{"vm-boot", "Boot from=CD;Shutdown timeout=90 s;Freeze for backups=never", changed},
		{"vm-firmware", "Hardware clock=local;Machine type=latest;Add the devices=yes", changed},
		{"vm-failover", "Priority=high;Preferred nodes=s2, s1;Failover limit=;Failback=22-6;Starts after=" + stage.Machine, changed},
		{"vm-failover", "Preferred nodes=;Failover limit=3;Period of the limit=2 h;Starts after=", changed},
		{"vm-watch", "Check=QEMU and the disks;On failure=reset", changed},
		{"vm-watch", "Check=none", changed},
		{"vm-disk-add", "Size=64 MiB;Throughput limit=10 MiB/s", changed},
		{"vm-disk-grow&disk=disk1.raw", "Size=128 MiB", changed},
		{"vm-disk-set&disk=disk1.raw", "IOPS limit=100;Throughput limit=;Bus=scsi", changed},
		{"vm-disk-remove&disk=disk1.raw", "Delete its file=yes", changed},
		{"vm-nic-add", "MAC address=" + mac + ";VLAN=7", changed},
		{"vm-nic-set&nic=" + mac, "VLAN=;NIC model=e1000e", changed},
		{"vm-nic-remove&nic=" + mac, "", changed},
		{"vm-cd", "ISO image=", "is empty"},
		{"vm-owner", "", "The owner of shop is"},
		{"vm-clone", "Name of the new VM=copy", "copy is highly available"},
		{"checkpoint", "", "has the checkpoint"},
		{"vm-revert", "Leave the VM off=yes", "was reverted"},
		{"vm-checkpoints-delete", "checkpoint-1=yes", "were deleted"},
	} {
		c.vmForm(step[0]+"&name=shop", step[1], step[2])
	}
	c.openPath("/machine?name=shop&tab=settings")
	for _, text := range []string{"192 MiB", "sales, web", "1 min 30 s", "local time", "3 in 2 h", "22-6"} {
		c.b.Sees(text)
	}
	c.vmForm("vm-rename&name=copy", "New name=base", "copy is now named base")
	c.vmForm("vm-remove&name=base", "", "base is not highly available")
	c.vmForm("vm-template&name=base", "", "base is a template")
	c.openPath("/machines")
	c.b.Until("see the template", `document.querySelector("[data-name=unmanaged] td")?.textContent === "Template"`)
	c.vmForm("vm-template&name=base", "", "base is a VM again")
}

func (c webConsole) changeRunningVM(name string) {
	b := c.b
	c.vmForm("vm-size&name="+name, "Memory=320 MiB", "gets the change at its next start")
	c.openPath("/machine?name=" + name)
	b.Sees("Memory: 256 MiB → 320 MiB")
	b.Until("see the screen", `document.querySelector(".vm-screen img")?.naturalWidth > 0`)
	b.Until("see that the VM writes", `/writing [1-9]/.test(document.body.innerText)`)
	b.Shots("vm-running")
	b.Press("More actions")
	b.Press("Pause the VM")
	b.Sees(name + " is paused.")
	b.Press("Resume the VM")
	b.Sees(name + " runs on")
	c.vmForm("vm-keys&name="+name, "Key combinations=shift", "The keys were sent")
	c.vmForm("vm-migrate&name="+name, "Estimate=yes;Bandwidth limit=500 MiB/s", name+" runs on")
	c.vmForm("vm-migrate&name="+name, "Method=quick", name+" runs on")
	c.openPath("/machine?name=" + name)
	b.Press("More actions")
	b.Press("Restart")
	b.Press("Do it")
	b.Until("see the change applied", `document.querySelector("h1").textContent.includes("runs on") && !document.body.innerText.includes("→")`)
	c.openPath("/machine?tab=history&log=1&name=" + name)
	b.Sees("tick")
}
