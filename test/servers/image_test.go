package servers

import (
	"crypto/sha256"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// previousRelease is the commit of the package from which the upgrade starts.
const previousRelease = "1325a0ea"

// treeScript builds a Debian 13 root file system in $1 from the host's package mirror. It includes the
// dependencies of Quorate's package, since the servers cannot download anything.
const treeScript = `set -e
root=$1
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Origin: Debian' 'Label: Debian' | head -n1)
debootstrap --variant=minbase --include=ca-certificates,iproute2 trixie "$root" "$mirror"
apt-config dump | grep -E '^Acquire::(Check|https?::)' >"$root/etc/apt/apt.conf.d/99servers" || true
cp -L /etc/resolv.conf /etc/hosts "$root/etc/"
printf '#!/bin/sh\nexit 101\n' >"$root/usr/sbin/policy-rc.d"
chmod +x "$root/usr/sbin/policy-rc.d"
echo force-unsafe-io >"$root/etc/dpkg/dpkg.cfg.d/servers"
mount -t proc proc "$root/proc"
export DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1
chroot "$root" apt-get update -q
chroot "$root" apt-get install -y -q --no-install-recommends systemd-sysv udev dbus libpam-systemd apparmor openssh-server \
	kmod procps iputils-ping e2fsprogs xfsprogs ifupdown ifenslave bridge-utils needrestart open-iscsi multipath-tools \
	sg3-utils qemu-system-x86 qemu-utils ovmf swtpm fuse3 libibverbs1 librdmacm1 initramfs-tools \
	systemd-timesyncd ipmitool smartmontools

# An initrd with only these modules is unpacked many times faster.
echo MODULES=list >"$root/etc/initramfs-tools/conf.d/servers"
printf '%s\n' virtio_pci virtio_blk ext4 crc32c >>"$root/etc/initramfs-tools/modules"
rm -f "$root"/usr/share/initramfs-tools/hooks/iscsi "$root"/usr/share/initramfs-tools/scripts/*/iscsi
chroot "$root" apt-get install -y -q --no-install-recommends linux-image-amd64
chroot "$root" apt-get clean
rm -rf "$root/usr/sbin/policy-rc.d" "$root/var/lib/apt/lists/"* "$root/etc/apt/sources.list"`

// imageScript builds the disk $3/disk.raw from the tree $1 and the files in $2. It omits services that only
// slow down the boot. The files are linked, not copied, so a file must be replaced rather than modified.
const imageScript = `set -e
root=$3/root
cp -al "$1" "$root"
cp -r --remove-destination "$2/." "$root/"
rm -f "$root/etc/hostname" "$root/var/lib/dbus/machine-id"
find "$root/etc/apparmor.d" -maxdepth 1 -type f -delete
systemctl --root "$root" enable systemd-networkd systemd-networkd-wait-online
systemctl --root "$root" disable open-iscsi iscsid.service iscsid.socket multipathd.service multipathd.socket \
	systemd-timesyncd smartmontools
systemctl --root "$root" mask apt-daily.timer apt-daily-upgrade.timer dpkg-db-backup.timer e2scrub_all.timer e2scrub_reap.service \
	xfs_scrub_all.timer fstrim.timer getty@tty1.service getty-static.service ldconfig.service systemd-hwdb-update.service \
	systemd-journal-catalog-update.service systemd-firstboot.service modprobe@drm.service modprobe@efi_pstore.service user@0.service
ssh-keygen -q -t ed25519 -N '' -C servers -f "$3/key"
install -D -m 600 "$3/key.pub" "$root/root/.ssh/authorized_keys"
cp "$root/etc/ssh/ssh_host_ed25519_key.pub" "$3/host.pub"
cp -L "$root/vmlinuz" "$root/initrd.img" "$3/"
mke2fs -q -t ext4 -E lazy_itable_init=0 -d "$root" "$3/disk.raw" 6G
rm -rf "$root"`

// releaseScript builds the package of the commit $2 of the repository $1, as $3/previous.deb.
const releaseScript = `set -e
git clone --quiet --no-checkout "$1" "$3/source"
git -C "$3/source" checkout --quiet "$2"
make -C "$3/source" package CLIENTS=
mv "$3"/source/bin/quorate_*.deb "$3/previous.deb"
rm -rf "$3/source"`

// guestScript builds testdata/guest as the raw disk $1, with CALLS_OTHERS=$2.
const guestScript = `set -e
cd testdata/guest
gcc -m16 -Os -Wall -Werror -Wno-main -ffreestanding -nostdlib -static -fno-pic -no-pie -fno-stack-protector -fcf-protection=none \
	-mgeneral-regs-only -DCALLS_OTHERS="$2" -Wl,-T,guest.ld,--oformat,binary,--build-id=none -o "$1" boot.S main.c nic.c
truncate -s 40M "$1"`

// local runs a program on this computer.
func local(t *testing.T, argv ...string) string {
	t.Helper()
	out, err := exec.Command(argv[0], argv[1:]...).CombinedOutput()
	if err != nil {
		t.Fatalf("%q: %v\n%s", argv, err, out[max(len(out)-4000, 0):])
	}
	return string(out)
}

func script(t *testing.T, text string, args ...string) {
	t.Helper()
	local(t, append([]string{"unshare", "--mount", "--propagation=private", "sh", "-c", text, "sh"}, args...)...)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	must(t, err)
	return string(text)
}

func cacheDir(t *testing.T) string {
	dir, err := os.UserCacheDir()
	must(t, err)
	return filepath.Join(dir, "quorate", "servers")
}

// cached returns a directory that build has filled from these inputs. One from other inputs is removed.
func cached(t *testing.T, kind string, inputs any, build func(dir string)) string {
	sum := sha256.Sum256(fmt.Append(nil, inputs))
	dir := filepath.Join(cacheDir(t), fmt.Sprintf("%s-%x", kind, sum[:6]))
	if _, err := os.Stat(dir); err == nil {
		return dir
	}
	outdated, err := filepath.Glob(filepath.Join(cacheDir(t), kind+"-*"))
	must(t, err)
	for _, old := range outdated {
		must(t, os.RemoveAll(old))
	}
	t.Logf("building %s", dir)
	must(t, os.MkdirAll(dir+".partial", 0o755))
	build(dir + ".partial")
	must(t, os.Rename(dir+".partial", dir))
	return dir
}

func debianTree(t *testing.T) string {
	return cached(t, "tree", treeScript, func(dir string) { script(t, treeScript, dir) })
}

// serverImage returns the directory with the system disk, the kernel and the SSH keys of both servers.
func serverImage(t *testing.T) string {
	tree, files := debianTree(t), serverFiles(t)
	return cached(t, "image", []any{tree, imageScript, files}, func(dir string) {
		overlay := t.TempDir()
		for name, text := range files {
			must(t, os.MkdirAll(filepath.Dir(overlay+name), 0o755))
			must(t, os.WriteFile(overlay+name, []byte(text), 0o644))
		}
		script(t, imageScript, tree, overlay, dir)
	})
}

// serverFiles returns the configuration files by their paths. The host name, which the kernel's command line
// has, selects the network manager, and with it the addresses.
func serverFiles(t *testing.T) map[string]string {
	const (
		onS1 = "[Unit]\nConditionHost=|s1\nConditionKernelCommandLine=|" + oneAddress + "\n"
		onS2 = "[Unit]\nConditionHost=s2\nConditionKernelCommandLine=!" + oneAddress + "\n"
	)
	files := map[string]string{
		"/etc/machine-id":  "",
		"/etc/resolv.conf": "",
		"/etc/hosts":       "127.0.0.1 localhost\n192.168.100.11 s1\n192.168.100.12 s2\n",
		"/etc/fstab":       "/dev/vda / ext4 defaults 0 0\nshare " + sharePath + " 9p trans=virtio,msize=512000 0 0\n",

		"/etc/systemd/system/systemd-networkd.service.d/host.conf":             onS1,
		"/etc/systemd/system/systemd-networkd.socket.d/host.conf":              onS1,
		"/etc/systemd/system/systemd-networkd-wait-online.service.d/host.conf": onS1,
		"/etc/systemd/system/networking.service.d/host.conf":                   onS2,

		// As on Ubuntu 24.04, needrestart restarts services without asking.
		"/etc/needrestart/conf.d/automatic.conf": "$nrconf{restart} = 'a';\n$nrconf{kernelhints} = 0;\n$nrconf{ucodehints} = 0;\n",
	}
	for i, nic := range nics {
		files["/etc/systemd/network/05-"+nic.name+".link"] = fmt.Sprintf("[Match]\nPath=pci-0000:00:%02x.0\n[Link]\nName=%s\n",
			firstNICSlot+i, nic.name)
		subnet := switches[nic.network]
		if nic.network != "clients" {
			files["/etc/systemd/network/30-"+nic.name+".network"] = fmt.Sprintf("[Match]\nName=%s\n[Network]\nAddress=%s.11/24\n"+
				"LinkLocalAddressing=no\n", nic.name, subnet)
			files["/etc/network/interfaces.d/"+nic.name] = fmt.Sprintf("auto %[1]s\niface %[1]s inet static\n  address %[2]s.12/24\n",
				nic.name, subnet)
		}
	}
	maps.Copy(files, networkRecipes(t))
	for name := range files {
		if strings.HasSuffix(name, ".network") || strings.HasSuffix(name, ".netdev") {
			files[name] += "[Match]\nKernelCommandLine=!" + oneAddress + "\n"
		}
	}
	for _, number := range []string{"1", "2"} {
		files["/etc/systemd/network/40-s"+number+".network"] = "[Match]\nName=eno1\nHost=s" + number + "\n" +
			"[Network]\nAddress=192.168.100.1" + number + "/24\nGateway=192.168.100.1\n"
	}
	return files
}

// networkRecipes returns the files that docs/start/install.md tells the administrator to write.
func networkRecipes(t *testing.T) map[string]string {
	files, name := map[string]string{}, ""
	for line := range strings.Lines(readFile(t, "../../docs/start/install.md")) {
		switch {
		case regexp.MustCompile(`^# /etc/\S+\n`).MatchString(line):
			name = strings.TrimSpace(line[2:])
		case strings.HasPrefix(line, "```"):
			name = ""
		case strings.HasPrefix(name, "/etc/network/"):
			files[name] += strings.ReplaceAll(line, "192.168.100.11", "192.168.100.12")
		case name != "":
			files[name] += line
		}
	}
	if len(files) != 6 {
		t.Fatalf("docs/start/install.md has the files %q, want five for systemd-networkd and one for ifupdown",
			slices.Sorted(maps.Keys(files)))
	}
	return files
}

func currentPackage(t *testing.T) string {
	current, err := filepath.Glob("../../bin/quorate_*.deb")
	if err != nil || len(current) != 1 {
		t.Fatalf("bin has the packages %q (%v), want one: run `make package`", current, err)
	}
	return current[0]
}

// fillShare puts the packages and the guests' disks where both servers can read them.
func fillShare(t *testing.T, share string) {
	top, err := filepath.Abs("../..")
	must(t, err)
	must(t, os.MkdirAll(share, 0o755))
	local(t, "cp", currentPackage(t), share+"/current.deb")
	local(t, "cp", "testdata/usr.bin.swtpm", share)
	_, selected, _ := strings.Cut(flag.Lookup("test.run").Value.String(), "/")
	if t.Name() == "TestServers" && regexp.MustCompile(selected).MatchString("upgrade") {
		previous := cached(t, "release", previousRelease, func(dir string) { script(t, releaseScript, top, previousRelease, dir) })
		local(t, "cp", previous+"/previous.deb", share)
	}
	script(t, guestScript, share+"/guest.raw", "0")
	script(t, guestScript, share+"/caller.raw", "1")
}
