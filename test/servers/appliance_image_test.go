package servers

import (
	"os"
	"testing"
)

// isoScript builds version 1.0.0 in $1 from the package in bin, with the Debian tree $2, the key $3 and the kernel arguments $4.
const isoScript = `set -e
cd ../..
cp -r bin/quorate_*.deb bin/package "$1/"
install -D -m 600 packaging/clusterd.yaml "$1/files/etc/quorate/clusterd.yaml"
echo 'profile: wan' >>"$1/files/etc/quorate/clusterd.yaml"
export LDFLAGS=-X=quorate/cluster.Version=1.0.0
DEBIAN=$2 KEY=$3 KERNEL_ARGUMENTS=$4 FILES=$1/files packaging/iso/build 1.0.0 "$1"`

// updateScript builds the update file $4 of version $2 from the image $1, with the key $3 and the kernel arguments $5.
// If $6 is set, the root file system is cut off after so many bytes.
const updateScript = `set -e
parts=$(mktemp -d "$4.XXXXXX")
cp -al "$1"/_iso/parts/* "$parts"
rm "$parts/boot.cfg"
if [ -n "$6" ]; then
	rm "$parts/root.squashfs"
	head -c "$6" "$1/_iso/parts/root.squashfs" >"$parts/root.squashfs"
fi
KERNEL_ARGUMENTS=$5 ../../packaging/iso/update-file "$parts" "$2" "$3" "$4"
rm -r "$parts"`

// applianceArguments also leave out drivers that only slow down an emulated boot.
func applianceArguments(t *testing.T) string {
	return emulationArguments(t) + ",bochs,vga16fb,drm,ahci,psmouse,pcspkr,i2c_i801,lpc_ich,intel_rapl_msr,cfg80211" +
		" cryptomgr.notests no_timer_check"
}

func signingKey(t *testing.T, owner string) string {
	return cached(t, owner, "key", func(dir string) { script(t, `openssl genpkey -algorithm ed25519 -out "$1/key"`, dir) }) + "/key"
}

func applianceImages(t *testing.T) (tree, image string) {
	const debian = "../../packaging/iso/debian"
	recipe := []string{readFile(t, debian), readFile(t, "../../packaging/iso/packages")}
	tree = cached(t, "debian", recipe, func(dir string) { local(t, debian, dir+"/tree") }) + "/tree"
	built, err := os.Stat(currentPackage(t))
	must(t, err)
	return tree, cached(t, "iso", []any{tree, built.ModTime().UnixNano()}, func(dir string) {
		script(t, isoScript, dir, tree, signingKey(t, "builder"), applianceArguments(t))
	})
}

func (b *bed) iso() string { return b.image + "/quorate-1.0.0.iso" }

// imageFault is how an update file differs from a good one.
type imageFault struct{ arguments, rootBytes string }

func (b *bed) updateFile(t *testing.T, version, signer string, fault imageFault) string {
	file := b.dir + "/share/" + version + ".update"
	script(t, updateScript, b.image, version, signingKey(t, signer), file, applianceArguments(t)+" "+fault.arguments, fault.rootBytes)
	t.Cleanup(func() { os.Remove(file) })
	return file
}
