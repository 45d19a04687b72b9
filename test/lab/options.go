package lab

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// SAN kinds.
const (
	SANTgt = "tgt" // Debian's tgt: quick
	SANLIO = "lio" // Linux's own target in a QEMU guest: slower, and strict
)

// Networks of a lab, in the order in which nodes are connected to them.
const (
	Clients   = "clients"
	Storage   = "storage"
	Migration = "migration"
)

// Networks lists the networks that every lab has.
func Networks() []string { return []string{Clients, Storage, Migration} }

// Storage2 is the second storage network of a lab with TwoPaths, and Portal2 the SAN's portal there.
const (
	Storage2    = "storage2"
	Portal2     = sanAddress2 + ":3260"
	sanAddress2 = "192.168.1.1"
)

// SANBox is the SAN's name for Cut and Heal.
const SANBox = sanBox

// networks returns the networks of a lab with these options.
func (l *Lab) networks() []string {
	if l.o.TwoPaths {
		return append(Networks(), Storage2)
	}
	return Networks()
}

// Portal is the SAN's iSCSI portal, as the nodes see it.
const Portal = SANAddress + ":3260"

// SANAddress is the SAN's address on the storage network.
const SANAddress = "192.168.0.1"

// TargetIQN is the SAN's target.
const TargetIQN = "iqn.2026-11.lab.quorate:san"

// Options configures a lab.
type Options struct {
	// Name identifies the lab, and determines its directory unless Dir is set.
	Name string `json:"name"`
	// Dir is the lab's directory. The path may have up to 60 bytes.
	Dir string `json:"dir"`
	// Nodes is the number of nodes, from 1 to 32.
	Nodes int `json:"nodes"`
	// SAN is SANTgt or SANLIO.
	SAN string `json:"san"`
	// TwoPaths adds a second storage network with a second portal. It needs SANTgt.
	TwoPaths bool `json:"two_paths,omitempty"`
	// BlockSize is the size of the LUNs' logical blocks in bytes: 0 for 512, or 4096, which needs SANTgt.
	BlockSize int `json:"block_size,omitempty"`
	// Bin is the directory of clusterd, noded and clusterctl, by default that of the running program. It is added to the
	// nodes' PATH.
	Bin string `json:"bin"`
	// NoDaemons starts nodes without clusterd and noded.
	NoDaemons bool `json:"no_daemons"`
	// Cache is the directory for downloads (for SANLIO).
	Cache string `json:"cache"`
}

// DefaultDir returns the default directory of the named lab.
func DefaultDir(name string) string {
	if name == "" || name == "default" {
		return "/var/tmp/quorate-lab"
	}
	return "/var/tmp/quorate-lab-" + name
}

// EnsureDefaults sets unset options to their defaults.
func (o *Options) EnsureDefaults() {
	if o.Dir == "" {
		o.Dir = DefaultDir(o.Name)
	}
	if abs, err := filepath.Abs(o.Dir); err == nil {
		o.Dir = abs
	}
	if o.Nodes == 0 {
		o.Nodes = 2
	}
	if o.SAN == "" {
		o.SAN = SANTgt
	}
	if o.Bin == "" {
		if exe, err := os.Executable(); err == nil {
			o.Bin = filepath.Dir(exe)
		}
	}
	if abs, err := filepath.Abs(o.Bin); err == nil {
		o.Bin = abs
	}
	if o.Cache == "" {
		if c, err := os.UserCacheDir(); err == nil {
			o.Cache = filepath.Join(c, "quorate")
		} else {
			o.Cache = "/var/cache/quorate"
		}
	}
}

const maxDir = 60 // bytes, so that the boxes' socket paths fit

// Validate returns an error that lists all invalid options.
func (o *Options) Validate() error {
	var faults []error
	fault := func(format string, a ...any) { faults = append(faults, fmt.Errorf(format, a...)) }
	if o.Nodes < 1 || o.Nodes > 32 {
		fault("%d nodes: from 1 to 32 are possible", o.Nodes)
	}
	if o.SAN != SANTgt && o.SAN != SANLIO {
		fault("SAN %q is neither %s nor %s", o.SAN, SANTgt, SANLIO)
	}
	if o.TwoPaths && o.SAN != SANTgt {
		fault("two paths need the SAN %s", SANTgt)
	}
	if o.BlockSize != 0 && (o.BlockSize != 4096 || o.SAN != SANTgt) {
		fault("blocks of %d bytes: besides the default, only 4096 is possible, and only with the SAN %s", o.BlockSize, SANTgt)
	}
	if len(o.Dir) > maxDir {
		fault("the directory path %s has more than %d bytes, which is too long for the sockets in it", o.Dir, maxDir)
	}
	if strings.ContainsAny(o.Name, "/ \x00") {
		fault("the name %q contains a slash, a space or a zero byte", o.Name)
	}
	return errors.Join(faults...)
}

// daemons lists the daemons of every node, in start order.
var daemons = []string{"noded", "clusterd"}

// Missing returns an error that lists the missing prerequisites for a lab with these options.
func Missing(o Options) error {
	var faults []error
	if os.Geteuid() != 0 {
		faults = append(faults, errors.New("a lab makes namespaces, mounts and network interfaces: run it as root"))
	}
	need := map[string]string{"tgtd": "tgt", "tgtadm": "tgt"}
	if o.SAN == SANLIO {
		need = map[string]string{
			"qemu-system-x86_64": "qemu-system-x86", "cpio": "cpio", "busybox": "busybox-static", "apt-get": "apt", "dpkg-deb": "dpkg",
		}
	}
	for program, pkg := range need {
		if !installed(program) {
			faults = append(faults, fmt.Errorf("%s is not installed: apt-get install %s", program, pkg))
		}
	}
	if _, err := os.Stat("/dev/fuse"); err != nil && !o.NoDaemons {
		faults = append(faults, errors.New("there is no /dev/fuse: load the kernel's module fuse"))
	}
	for _, d := range daemons {
		if o.NoDaemons {
			break
		}
		if _, err := os.Stat(filepath.Join(o.Bin, d)); err != nil {
			faults = append(faults,
				fmt.Errorf("%s is not in %s: build it (make build), name its directory with --bin, or raise the lab with --no-daemons", d, o.Bin))
		}
	}
	return errors.Join(faults...)
}

func installed(program string) bool {
	if _, err := exec.LookPath(program); err == nil {
		return true
	}
	for _, dir := range []string{"/usr/sbin", "/sbin"} {
		if _, err := exec.LookPath(filepath.Join(dir, program)); err == nil {
			return true
		}
	}
	return false
}
