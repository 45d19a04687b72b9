package resources

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"quorate/internal/catalog"
	"quorate/internal/input/quantity"
	"quorate/internal/message"
)

// Type describes a resource type for the database, the API and clusterctl. clusterd and its adapter define
// how a resource of the type runs.
type Type struct {
	Name string
	// Says is the description shown to operators.
	Says     string
	Settings []Setting
	// Free is true if the type accepts settings that are not listed in Settings.
	Free bool
	// Since is the database format in which the type was added; 0: it is in all formats.
	Since uint32
	// Needs is a resource type that must also be present in the group, or empty.
	Needs string
	// Places is true if a remote administrator may add such a resource as long as its directory belongs to
	// the group and not to a server. Otherwise Setting.Harmless decides.
	Places bool
	// check checks all settings together; nil: there is nothing to check.
	check func(settings map[string]string) error
}

// Setting is a setting of a type.
type Setting struct {
	Name string
	Says string
	Must bool // the setting is required
	// Secret is true if the value is never shown.
	Secret bool
	// Brief is true if the setting appears in the resource's one-line description.
	Brief bool
	// Fixed is true if the setting cannot be changed after the resource was added.
	Fixed bool
	// Unique: two resources of the type cannot have the same value, also in different groups.
	Unique bool
	// AnyCase: values that differ only in case are equal.
	AnyCase bool
	// Harmless is true if a remote administrator may set the setting. Other settings could make a node run a
	// program as root, so only root on a node may set them.
	Harmless bool
	// Use says how the cluster itself uses the value.
	Use Use
	// Since is the database format that introduced the setting; 0: the same as for its type.
	Since uint32
	// read converts a value in a usual notation to the one that check expects; nil: no conversion.
	read func(value string) (string, error)
	// check checks a value; nil: any value is allowed.
	check func(value string) error
}

// Use says how the cluster uses the value of a setting, in addition to passing it to the resource.
type Use int

// The uses.
const (
	NoUse      Use = iota
	UseAddress     // an address of the group, on a network of the cluster
	UseVolume      // the volume on which the group is stored
	UseLUN         // a LUN that belongs to the group
	UseMount       // the directory at which a file system of the group is mounted
	UsePath        // a directory that may be on such a file system
	UseUnit        // a unit of systemd that only the cluster may start
)

// Names of types.
const (
	TypeAddress = "address"
	TypeDisk    = "disk"
	TypeName    = "name"
	TypeService = "service"
	TypeOCF     = "ocf"
	TypeShare   = "share"
)

// maxSetting limits the length of a setting, maxSettings the number of settings of a resource.
const (
	maxSetting  = 4096
	maxSettings = 64
)

// Types are all types of resources, by their names.
var Types = []Type{
	{Name: TypeAddress, Says: "an IPv4 or IPv6 address in one of the cluster's networks", Settings: []Setting{
		{Name: "ip", Use: UseAddress, Unique: true, Brief: true, Harmless: true, Says: "the address", Must: true, read: readIP, check: checkIP},
	}},
	{
		Name: TypeDisk, Places: true, Says: "a file system that is checked and mounted on the group's node: an image on a shared volume, " +
			"or a LUN of its own", check: checkDisk, Settings: []Setting{
			{
				Name: "mount", Use: UseMount, Unique: true, Brief: true, Says: "the mount point", Must: true, check: func(value string) error {
					return checkDirectory("mount", value)
				},
			},
			{
				Name: "volume", Use: UseVolume, Fixed: true, Brief: true,
				Says: "the volume for the image; all disks of a group that are on volumes must be on the same one",
			},
			{
				Name: "size", Fixed: true, Says: "size of the image, as in 20GiB; it is formatted with ext4", read: readDiskSize,
				check: func(value string) error { _, err := DiskSize(value); return err },
			},
			{
				Name: "lun", Use: UseLUN, Fixed: true, Unique: true, Brief: true,
				Says: "an available disk from clusterctl disk list, instead of a volume. An existing ext4 or XFS file system is used as it is",
			},
			{
				Name: "format", Fixed: true, Says: "ext4 or xfs: the file system to create on an empty LUN", read: func(value string) (string, error) {
					return strings.ToLower(value), nil
				}, check: checkFormat,
			},
		},
	},
	{
		Name: TypeName, Needs: TypeAddress, Says: "a host name for the addresses that it needs: " +
			"in DNS, with signed dynamic updates (RFC 2136), or only within the cluster", check: checkName, Settings: []Setting{
			{
				Name: "host", Unique: true, AnyCase: true, Brief: true, Harmless: true, Says: "the full name, as in shop.example.com", Must: true,
				check: checkHost,
			},
			{
				Name: "server", Harmless: true, Says: "address of the zone's primary DNS server, with or without a port; " +
					"without it the name is known only in the cluster (clusterctl group names)",
			},
			{Name: "zone", Harmless: true, Says: "the zone; by default the name without its first label"},
			{Name: "key", Harmless: true, Says: "[ALGORITHM:]NAME:SECRET, as created by tsig-keygen", Secret: true},
		},
	},
	{
		Name: TypeOCF, Says: "an OCF resource agent (Debian's resource-agents); all other settings are parameters of the agent", Free: true,
		Settings: []Setting{
			{Name: "agent", Brief: true, Says: "PROVIDER:NAME, as in heartbeat:pgsql", Must: true, check: checkAgent},
			{
				Name: "OCF_CHECK_LEVEL",
				Says: "level of the agent's thorough check, as in 10; by default 0, because many agents need parameters for higher levels",
			},
		},
	},
	{Name: TypeService, Says: "a systemd unit, or commands that start and stop a service", check: checkService, Settings: []Setting{
		{
			Name: "unit", Use: UseUnit, Unique: true, Brief: true,
			Says: "a systemd service, as in nginx.service; from then on only the cluster starts it", check: checkUnit,
		},
		{Name: "start", Says: "a command for /bin/sh that starts the service and returns when it runs, instead of a unit"},
		{Name: "stop", Says: "a command that stops the service and returns when it has ended; by default its processes get SIGTERM"},
		{
			Name: "check",
			Says: "a command that fails if the service does not work; by default the state of the unit, or whether a process is running",
		},
	}},
	{Name: TypeShare, Places: true, Says: "a directory that the node's NFS server exports (Debian's nfs-kernel-server)", Settings: []Setting{
		{
			Name: "path", Use: UsePath, Unique: true, Brief: true, Says: "the directory, usually on a disk of the group", Must: true,
			check: func(value string) error { return checkDirectory("path", value) },
		},
		{
			Name: "clients", Says: "clients that may mount it, as in 192.168.100.0/24,*.example.com, or * for all", Must: true,
			check: func(value string) error { _, err := ShareClients(value); return err },
		},
		{Name: "options", Says: "options of exports(5); by default " + ShareOptions, check: checkShareOptions},
	}},
}

// TypeNamed finds a type of resources.
func TypeNamed(name string) (Type, error) {
	if i := slices.IndexFunc(Types, func(t Type) bool { return t.Name == name }); i >= 0 {
		return Types[i], nil
	}
	var names []string
	for _, t := range Types {
		names = append(names, t.Name)
	}
	return Type{}, catalog.NoSuchResourceType.Err(name, message.ListOf(names, ", "))
}

// ValueOf returns the value of the resource's setting that has the given use, or an empty string.
func ValueOf(typ string, settings map[string]string, use Use) string {
	for i := range Types {
		if Types[i].Name != typ {
			continue
		}
		for j := range Types[i].Settings {
			if s := &Types[i].Settings[j]; s.Use == use {
				return settings[s.Name]
			}
		}
	}
	return ""
}

// ReadSettings normalizes settings to the form that CheckSettings expects. Call it before proposing a
// command, because the database accepts no other form.
func (t Type) ReadSettings(settings map[string]string) (map[string]string, error) {
	out := maps.Clone(settings)
	for _, s := range t.Settings {
		if value := out[s.Name]; value != "" && s.read != nil {
			read, err := s.read(strings.TrimSpace(value))
			if err != nil {
				return nil, catalog.KeyAndValue.Err(s.Name, err)
			}
			out[s.Name] = read
		}
	}
	return out, nil
}

// CheckSettings returns all errors in the settings of a resource of this type.
func (t Type) CheckSettings(settings map[string]string) error {
	var errs []error
	known := map[string]bool{}
	for _, s := range t.Settings {
		known[s.Name] = true
		switch value := settings[s.Name]; {
		case value == "" && s.Must:
			errs = append(errs, catalog.ResourceSettingMissing.Err(s.Name, s.Says))
		case value != "" && s.check != nil:
			errs = append(errs, s.check(value))
		}
	}
	if len(settings) > maxSettings {
		errs = append(errs, catalog.TooManyResourceSettings.Err(len(settings), maxSettings))
	}
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		switch {
		case !known[name] && !t.Free:
			errs = append(errs, catalog.NoSuchResourceSetting.Err(t.Name, name, t.names()))
		case !settingName.MatchString(name):
			errs = append(errs, catalog.ResourceSettingName.Err(name))
		case len(settings[name]) > maxSetting || strings.ContainsAny(settings[name], "\x00"):
			errs = append(errs, catalog.ResourceSettingTooLong.Err(name, maxSetting))
		}
	}
	if t.check != nil && errors.Join(errs...) == nil {
		errs = append(errs, t.check(settings))
	}
	return errors.Join(errs...)
}

// Harmless reports whether a remote administrator may set these settings. Only root may use a type that has
// no harmless setting.
func (t Type) Harmless(settings map[string]string) bool {
	harmless := map[string]bool{}
	for _, s := range t.Settings {
		if s.Harmless {
			harmless[s.Name] = true
		}
	}
	for name := range settings {
		if !harmless[name] {
			return false
		}
	}
	return len(harmless) > 0
}

// Format returns the database format that a resource of this type with these settings
// needs: nodes of older versions do not know it.
func (t Type) Format(settings map[string]string) uint32 {
	format := t.Since
	for _, s := range t.Settings {
		if settings[s.Name] != "" {
			format = max(format, s.Since)
		}
	}
	return format
}

var settingName = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9_]{0,62}$`)

func (t Type) names() string {
	var out []string
	for _, s := range t.Settings {
		out = append(out, s.Name)
	}
	return strings.Join(out, ", ")
}

func readIP(value string) (string, error) {
	if ip, err := netip.ParseAddr(value); err == nil {
		return ip.Unmap().String(), nil
	}
	return value, nil
}

func checkIP(value string) error {
	ip, err := netip.ParseAddr(value)
	if err != nil || ip.Zone() != "" || !ip.IsValid() || ip.IsUnspecified() || ip.IsLoopback() || ip.IsMulticast() {
		return catalog.ResourceIPInvalid.Err(value)
	}
	if ip.Unmap().String() != value {
		return catalog.AddressNotCanonical.Err(value, fmt.Sprintf("%q", ip.Unmap()))
	}
	return nil
}

var hostName = regexp.MustCompile(`^([A-Za-z0-9]([A-Za-z0-9-]{0,61}[A-Za-z0-9])?\.)+[A-Za-z0-9-]{1,63}$`)

func checkHost(value string) error {
	if len(value) > 253 || !hostName.MatchString(value) {
		return catalog.ResourceHostInvalid.Err(value)
	}
	return nil
}

func checkName(settings map[string]string) error {
	if settings["server"] == "" && (settings["zone"] != "" || settings["key"] != "") {
		return catalog.ResourceServerMissing.Err()
	}
	return nil
}

// minDisk is the smallest disk, in bytes.
const minDisk = 16 << 20

// DiskSize reads the size of a disk, in bytes.
func DiskSize(value string) (int64, error) {
	for unit, bytes := range map[string]int64{"MiB": 1 << 20, "GiB": 1 << 30, "TiB": 1 << 40} {
		number, is := strings.CutSuffix(value, unit)
		if n, err := strconv.ParseInt(number, 10, 32); is && err == nil && n*bytes >= minDisk {
			return n * bytes, nil
		}
	}
	return 0, catalog.ResourceSizeInvalid.Err(value)
}

// readDiskSize converts a size to whole MiB, rounded up, in the largest unit without a fraction.
func readDiskSize(value string) (string, error) {
	bytes, err := quantity.Size(value, quantity.Disk)
	// DiskSize wraps around at 8 EiB. It must stay so, because it decides which commands the database accepts.
	if _, invalid := DiskSize(value); invalid == nil && (err == nil || !strings.HasSuffix(value, "TiB")) {
		return value, nil
	}
	if err != nil {
		return "", err
	}
	units, n := []string{"MiB", "GiB", "TiB"}, (bytes+1<<20-1)>>20
	for len(units) > 1 && n > 0 && n%1024 == 0 {
		units, n = units[1:], n/1024
	}
	return strconv.FormatInt(n, 10) + units[0], nil
}

func checkFormat(value string) error {
	if value != "ext4" && value != "xfs" {
		return catalog.ResourceFormatInvalid.Err(value)
	}
	return nil
}

func checkDisk(settings map[string]string) error {
	volume := settings["volume"] != ""
	size := settings["size"] != ""
	lun := settings["lun"] != ""
	format := settings["format"] != ""
	switch {
	case volume == lun:
		return catalog.ResourceVolumeOrLUN.Err()
	case volume && !size:
		return catalog.ResourceSizeMissing.Err()
	case lun && size:
		return catalog.ResourceSizeWithLUN.Err()
	case volume && format:
		return catalog.ResourceFormatWithVolume.Err()
	}
	return nil
}

func checkDirectory(setting, value string) error {
	if !path.IsAbs(value) || path.Clean(value) != value || value == "/" || strings.ContainsAny(value, " \t\n\\\"") {
		return catalog.ResourceDirectoryInvalid.Err(setting, value)
	}
	return nil
}

// ShareOptions are the default options of a share.
const ShareOptions = "rw,sync,no_subtree_check"

// shareClient is a name, a pattern of names, a netgroup, or an IPv4 network with its mask.
var shareClient = regexp.MustCompile(`^[A-Za-z0-9*?@][A-Za-z0-9*?._-]*(/[0-9.]+)?$`)

// ShareClients parses the clients of a share.
func ShareClients(value string) ([]string, error) {
	all := strings.Split(value, ",")
	for i, client := range all {
		address, length, _ := strings.Cut(client, "/")
		ip, err := netip.ParseAddr(address)
		if bits, bad := strconv.Atoi(cmp.Or(length, "0")); !shareClient.MatchString(client) &&
			(err != nil || ip.Zone() != "" || bad != nil || bits < 0 || bits > ip.BitLen()) {
			return nil, catalog.ResourceClientInvalid.Err(value, client)
		}
		if slices.Contains(all[:i], client) {
			return nil, catalog.ResourceClientTwice.Err(value, client)
		}
	}
	return all, nil
}

var shareOptions = regexp.MustCompile(`^[a-z0-9_]+(=[A-Za-z0-9_.:/@-]+)?(,[a-z0-9_]+(=[A-Za-z0-9_.:/@-]+)?)*$`)

func checkShareOptions(value string) error {
	switch {
	case !shareOptions.MatchString(value):
		return catalog.ResourceOptionsInvalid.Err(value)
	case strings.Contains(","+value, ",fsid="):
		return catalog.ResourceOptionsFsid.Err()
	}
	return nil
}

var agentName = regexp.MustCompile(`^(ocf:)?[A-Za-z0-9][A-Za-z0-9_.-]*:[A-Za-z0-9][A-Za-z0-9_.-]*$`)

func checkAgent(value string) error {
	if !agentName.MatchString(value) {
		return catalog.ResourceAgentInvalid.Err(value)
	}
	if name := value[strings.LastIndex(value, ":")+1:]; slices.Contains(unfenceableAgents, name) {
		return catalog.ResourceAgentUnsupported.Err(value)
	}
	return nil
}

// unfenceableAgents are the agents of Debian's resource-agents that change kernel state or start something
// through a system daemon. Killing their processes does not stop the resource.
//
//nolint:misspell // these are the agents' names
var unfenceableAgents = []string{
	"AoEtarget", "CTDB", "Filesystem", "IPaddr", "IPaddr2", "IPsrcaddr", "IPv6addr", "LVM", "LVM-activate", "LinuxSCSI", "ManageVE", "Raid1",
	"Route", "VIPArip", "VirtualDomain", "Xen", "ZFS",
	"clvm", "crypt", "docker", "docker-compose", "exportfs", "iSCSILogicalUnit", "iSCSITarget", "iface-bridge", "iface-macvlan", "iface-vlan",
	"ipsec", "lxc", "mdraid", "nfsserver",
	"nvmet-namespace", "nvmet-port", "nvmet-subsystem", "podman", "portblock", "rkt", "scsi2reservation", "sg_persist", "vdo-vol",
}

// checkService refuses a start command that makes systemd run the service, because the service would not be
// stopped in time when the node loses its lease.
func checkService(settings map[string]string) error {
	switch unit, start := settings["unit"], settings["start"]; {
	case unit == "" && start == "":
		return catalog.ResourceUnitMissing.Err()
	case unit != "" && (start != "" || settings["stop"] != ""):
		return catalog.ResourceUnitWithCommands.Err(unit)
	case slices.Contains(strings.Fields(start), "systemctl"):
		return catalog.ResourceStartUsesSystemd.Err()
	}
	return nil
}

// unitName matches the name of a systemd service (systemd.unit(5)).
var unitName = regexp.MustCompile(`^[A-Za-z0-9:_.\\-]+(@[A-Za-z0-9:_.\\-]*)?\.service$`)

// ownUnits are the units of the cluster itself.
var ownUnits = []string{"clusterd.service", "noded.service", "quorate-drain.service"}

func checkUnit(value string) error {
	switch {
	case len(value) > 255 || !unitName.MatchString(value):
		return catalog.ResourceUnitInvalid.Err(value)
	case strings.HasSuffix(value, "@.service"):
		return catalog.ResourceUnitTemplate.Err(value, strings.Replace(value, "@.", "@main.", 1))
	case slices.Contains(ownUnits, value):
		return catalog.ResourceUnitReserved.Err(value)
	}
	return nil
}
