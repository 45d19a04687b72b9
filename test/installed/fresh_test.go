package installed

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"quorate/test/kit/skip"
)

const freshEnv = "QUORATE_FRESH"

// install installs the package in the tree $1, using the host's package mirror. The installation must not
// start any services.
const install = `set -e
cp -a /etc/apt/. "$1/etc/apt/"
cp -a /usr/share/keyrings/. "$1/usr/share/keyrings/"
cp -L /etc/ssl/certs/ca-certificates.crt "$1/etc/ssl/certs/"
cp -L /etc/resolv.conf /etc/hosts "$1/etc/"
printf '#!/bin/sh\nexit 101\n' >"$1/usr/sbin/policy-rc.d"
chmod +x "$1/usr/sbin/policy-rc.d"
mount -t proc proc "$1/proc"
export DEBIAN_FRONTEND=noninteractive
chroot "$1" apt-get update -qq || true
exec chroot "$1" apt-get install -y -qq --no-install-recommends /quorate.deb man-db tgt`

// job runs the product's main use case in the tree $1, in an isolated network.
const job = `set -e
ip link set lo up
ip link add san type veth peer name other
ip addr add 10.9.0.1/24 dev san
ip link set san up
ip link set other up
mount -t proc proc "$1/proc"
mount --rbind /sys "$1/sys"
mount --rbind /dev "$1/dev"
mount -t tmpfs tmpfs "$1/run"
exec chroot "$1" /main-job.sh`

// TestInFreshDebian builds the package from a clone of this repository, installs it in a new Debian 12, and
// runs the main use case there, outside of any checkout.
func TestInFreshDebian(t *testing.T) {
	if os.Getenv(freshEnv) == "" {
		skip.OnRequest(t, "set %s=1 (make soak SUITE=package) to install the package in a new Debian, which is downloaded", freshEnv)
	}
	dir := t.TempDir()
	checkout, root := filepath.Join(dir, "quorate"), filepath.Join(dir, "root")
	top, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	output(t, "git", "clone", "--quiet", "file://"+top, checkout)
	output(t, "make", "-C", checkout, "package", "CLIENTS=")
	output(t, "debootstrap", "--variant=minbase", "--include=ca-certificates,iproute2", "bookworm", root)
	debs, err := filepath.Glob(filepath.Join(checkout, "bin", "quorate_*.deb"))
	if err != nil || len(debs) != 1 {
		t.Fatalf("built packages = %v, %v, want one", debs, err)
	}
	output(t, "cp", debs[0], filepath.Join(root, "quorate.deb"))
	output(t, "cp", "main-job.sh", root)
	output(t, "unshare", "--mount", "--propagation=private", "sh", "-c", install, "sh", root)
	cmd := exec.CommandContext(t.Context(), "unshare", "--mount", "--propagation=private", "--net", "--pid", "--fork", "--kill-child", "sh",
		"-c", job, "sh", root)
	out, err := cmd.CombinedOutput()
	t.Log(string(out))
	if err != nil {
		t.Fatal(err)
	}
}
