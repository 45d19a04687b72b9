package servers

import (
	"regexp"
	"strings"
	"testing"
	"time"
)

func migration(t *testing.T, b *bed) {
	app := b.needApp(t, b.s1)
	if got := app.awaitWrites(t).Hypervisor; !strings.HasPrefix(string(got[:]), "KVMKVMKVM") {
		t.Fatalf("the guest's hypervisor is %q, want KVM", got)
	}
	if out := b.s1.run(t, "clusterctl live-migrate app --to s2 --check"); strings.Contains(out, " 0 B/s") {
		t.Errorf("the migration forecast uses a rate of 0: %s", out)
	}
	for _, to := range []*server{b.s2, b.s1} {
		b.s1.run(t, "clusterctl live-migrate app --to "+to.name)
		app.check(t, b.other(to), 1)
		to.checkFastDisks(t, "app")
		if taps := to.run(t, "ip -brief link show master br0 | grep -v ^bond0"); !regexp.MustCompile(`^\S+ +\S+ +fe:`).MatchString(taps) {
			t.Errorf("the tap's MAC address could become the bridge's: %s", taps)
		}
		to.await(t, "udevadm info /sys/class/net/q* | grep ID_NET_LINK_FILE=.*quorate") // or udev may replace the address
	}
	// The guest sends nothing by itself, so without an announcement the switch would keep its old port for minutes.
	if silence := app.longestSilence(); silence > 3*time.Second {
		t.Errorf("the guest did not respond for %v, want at most 3s", silence)
	}
}

// scopes checks that a VM has its own control group, environment and limits, and that its OOM kill affects
// nothing else.
func scopes(t *testing.T, b *bed) {
	app := b.needApp(t, b.s1)
	proc := "/proc/" + b.s1.qemuPID(t, "app")
	for command, want := range map[string]string{
		"cat " + proc + "/cgroup":                                        `^0::/machine\.slice/quorate-vm-app-.*\.scope$`,
		"cat " + proc + "/oom_score_adj":                                 `^0$`,
		"grep 'open files' " + proc + "/limits":                          `files +\d{5,} `,
		"grep -zc -e NOTIFY_ -e WATCHDOG_ <" + proc + "/environ || true": `^0$`,
		"cat /proc/$(pidof clusterd)/oom_score_adj":                      `^-999$`,
	} {
		if got := b.s1.run(t, command); !regexp.MustCompile(want).MatchString(got) {
			t.Errorf("%s printed %q, want %s", command, got, want)
		}
	}
	const daemons = "systemctl show --property=InvocationID clusterd noded"
	before := b.s1.run(t, daemons)
	b.s1.run(t, "echo 1M >/sys/fs/cgroup$(cut -d: -f3 "+proc+"/cgroup)/memory.max")
	b.s1.await(t, "test ! -e "+proc+" && dmesg | grep 'Killed process.*qemu'")
	app.check(t, b.s1, 2)
	if after := b.s1.run(t, daemons); after != before {
		t.Errorf("the OOM kill of a VM restarted a daemon: %s, before %s", after, before)
	}
}

// moveWithTPM migrates a VM with the hardware of Windows, while AppArmor confines swtpm as on Ubuntu 24.04.
func moveWithTPM(t *testing.T, b *bed) {
	b.needCluster(t)
	const configure = "/usr/share/quorate/apparmor/configure"
	b.runOnBoth(t, configure+" remove\ncp "+sharePath+"/usr.bin.swtpm /etc/apparmor.d/\n"+
		"touch /etc/apparmor.d/local/usr.bin.swtpm\napparmor_parser -r /etc/apparmor.d/usr.bin.swtpm")
	swtpmFault := regexp.MustCompile(`swtpm.*does not work`)
	if out, _ := b.s1.try("clusterctl validate"); !swtpmFault.MatchString(out) {
		t.Errorf("without the package's rules for AppArmor, validate finds no fault of swtpm:\n%s", out)
	}
	b.runOnBoth(t, "NEEDRESTART_SUSPEND=1 /var/lib/dpkg/info/quorate.postinst configure")

	b.createVM(t, "windows", "guest.raw", "--network br0 --os windows --firmware bios --secure-boot=false --card virtio")
	b.deleteAfterwards(t, "windows")
	b.startOn(t, "windows", b.s1)
	windows := b.listen(t, "windows")
	windows.queryTPM.Store(true)
	before := windows.awaitWrites(t)
	if string(before.Hypervisor[:]) != "Microsoft Hv" || before.PCR == [32]byte{} {
		t.Fatalf("the guest sees the hypervisor %q and PCR %x, want Hyper-V and the BIOS's measurement", before.Hypervisor, before.PCR)
	}
	b.s1.run(t, "clusterctl live-migrate windows --to s2")
	if after := windows.awaitWrites(t); after.PCR != before.PCR {
		t.Errorf("after the migration the PCR is %x, want %x", after.PCR, before.PCR)
	}
	windows.check(t, b.s1, 1)
	b.s2.run(t, "grep -F 'swtpm (enforce)' /proc/$(pidof -s swtpm)/attr/current && grep machine.slice /proc/$(pidof -s swtpm)/cgroup")
}

// lateKVM checks that a node whose clusterd started without KVM gets no VM until KVM is available, and
// detects that automatically.
func lateKVM(t *testing.T, b *bed) {
	app := b.needApp(t, b.s1)
	t.Cleanup(func() { b.s2.try("modprobe kvm_amd") })
	b.s2.run(t, "modprobe -r kvm_amd && systemctl restart clusterd")
	b.s1.awaitStatus(t, "a warning about KVM", func(st status) bool { return st.healthy() && st.hasProblem("KVM") })
	b.createVM(t, "second", "guest.raw", "")
	b.deleteAfterwards(t, "second")
	b.s1.run(t, "clusterctl vm start second")
	if st, err := b.s1.status(); err != nil || st.runsOn("second") != "s1" {
		t.Errorf("a new VM runs on %q (%v), want s1, which has KVM", st.runsOn("second"), err)
	}
	b.s2.run(t, "modprobe kvm_amd")
	b.s1.awaitStatus(t, "the end of the warning about KVM", func(st status) bool { return !st.hasProblem("KVM") })
	b.s1.run(t, "clusterctl live-migrate app --to s2")
	app.check(t, b.s1, 1)
}
