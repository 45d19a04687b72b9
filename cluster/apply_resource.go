package cluster

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/shell"
	"quorate/resources"
)

// Limits of groups of resources.
const (
	maxResources = 64
	maxNeeds     = 16
	// minCheck is the shortest interval between checks, and maxSpan the longest time in a policy.
	minCheck = time.Second
	maxSpan  = 7 * 24 * time.Hour
)

// ResourceFields are the names of the fields that ResourceSet can set in addition to the settings.
var ResourceFields = []string{"needs", "looks-alive", "is-alive", "timeout", "restarts", "period", "delay", "stays"}

// requireRole refuses a group that is not a group of resources.
func (d *Database) requireRole(name string) *pb.Result {
	switch g := d.s.Groups[name]; {
	case g == nil:
		return notFound("group", name)
	case g.Type == TypeCluster:
		return refuseCluster(g)
	case g.Type != TypeRole:
		return refuse(pb.Code_CODE_REFUSED, "%s is a VM and has no resources: create a group for them with `clusterctl group create`", g.Name)
	}
	return nil
}

func (d *Database) resourceSet(c *pb.Command, k *pb.ResourceSet) *pb.Result {
	if res := d.requireRole(k.Group); res != nil {
		return res
	}
	g, want := d.s.Groups[k.Group], k.Resource
	if want == nil {
		return refuse(pb.Code_CODE_INVALID, "the command for %s names no resource", g.Name)
	}
	i := slices.IndexFunc(g.Resources, func(r *pb.Resource) bool { return r.Name == want.Name })
	next := &pb.Resource{Name: want.Name, Type: want.Type, Settings: map[string]string{}}
	switch {
	case k.Add && i >= 0:
		return refuse(pb.Code_CODE_REFUSED, "%s already has a resource %s", g.Name, want.Name)
	case !k.Add && i < 0:
		return notFound("resource of "+g.Name, want.Name)
	case k.Add && len(g.Resources) >= maxResources:
		return refuse(pb.Code_CODE_REFUSED, "%s has %d resources, which is the limit", g.Name, maxResources)
	case !k.Add:
		next = proto.Clone(g.Resources[i]).(*pb.Resource)
		if want.Type != "" && want.Type != next.Type {
			return refuse(pb.Code_CODE_REFUSED, "%s is of type %s: remove it, and add another", next.Name, next.Type)
		}
	}
	if k.Add {
		if err := checkNewResource(d.s, g, next.Name); err != nil {
			return refuse(pb.Code_CODE_INVALID, "%v", err)
		}
	}
	if err := mergeResource(next, want, k.Fields); err != nil {
		return refuse(pb.Code_CODE_INVALID, "%v", err)
	}
	all := slices.Clone(g.Resources)
	if k.Add {
		all = append(all, next)
	} else {
		all[i] = next
	}
	if err := d.checkResource(g, next, all); err != nil {
		return refuse(pb.Code_CODE_INVALID, "%s: %s", next.Name, strings.ReplaceAll(err.Error(), "\n", "; "))
	}
	if !k.Add {
		if fixed := changesFixed(g.Resources[i], next); fixed != "" {
			return refuse(pb.Code_CODE_REFUSED, "%s of %s cannot be changed after it was added: "+
				"add another resource with `clusterctl resource add %s`, and copy the data to it", fixed, next.Name, shell.Quote(g.Name))
		}
	}
	// A resource's policy may change at any time, but its settings and dependencies only while the group is
	// off.
	if !k.Add && !isSettledOff(g) && (len(want.Settings) > 0 || slices.Contains(k.Fields, "needs")) {
		return refuse(pb.Code_CODE_REFUSED, "%s is %s: stop it first with `clusterctl group stop %s`; the check and restart settings of %s can "+
			"be changed at any time", g.Name, GroupStateOf(g.Status.GetState()), shell.Quote(g.Name), next.Name)
	}
	if lun := LUNOf(d.s, next); lun != nil && k.Add {
		if res := d.checkDiskClaim(lun, k.Claim); res != nil {
			return res
		}
		lun.Role, lun.Claim = pb.DiskRole_DISK_ROLE_GROUP, nil
	}
	g.Resources, g.Volume = all, volumeOf(all)
	word := "changed"
	if k.Add {
		word = "added"
	}
	d.event(c, Info, "resource-"+word, g.Name, "%s of %s was %s: %s", next.Name, g.Name, word, DescribeResource(next))
	return ok()
}

// isSettledOff reports whether a group is off, and its current owner has reported that.
func isSettledOff(g *pb.Group) bool { return isStopped(g) && g.Status.GetEpoch() == g.Epoch }

// mergeResource sets the settings and fields of a resource that a command names.
func mergeResource(r, want *pb.Resource, fields []string) error {
	if r.Settings == nil {
		r.Settings = map[string]string{}
	}
	for name, value := range want.Settings {
		if r.Settings[name] = value; value == "" {
			delete(r.Settings, name)
		}
	}
	p, to := want.Policy, &pb.ResourcePolicy{}
	proto.Merge(to, r.Policy)
	for _, f := range fields {
		switch f {
		case "needs":
			r.Needs = want.Needs
		case "looks-alive":
			to.LooksAliveMs = p.GetLooksAliveMs()
		case "is-alive":
			to.IsAliveMs = p.GetIsAliveMs()
		case "timeout":
			to.TimeoutMs = p.GetTimeoutMs()
		case "restarts":
			to.MaxRestarts, to.NoRestart = p.GetMaxRestarts(), p.GetNoRestart()
		case "period":
			to.RestartPeriodMs = p.GetRestartPeriodMs()
		case "delay":
			to.RestartDelayMs = p.GetRestartDelayMs()
		case "stays":
			to.Stays = p.GetStays()
		default:
			return fmt.Errorf("a resource has no field %q: it has %s", f, strings.Join(ResourceFields, ", "))
		}
	}
	if r.Policy = to; proto.Equal(to, &pb.ResourcePolicy{}) {
		r.Policy = nil
	}
	return nil
}

// checkResource validates a resource, given all resources of its group.
func (d *Database) checkResource(g *pb.Group, r *pb.Resource, all []*pb.Resource) error {
	typ, err := resources.TypeNamed(r.Type)
	if err != nil {
		return err
	}
	if err := Has(d.s, typ.Format(r.Settings)); err != nil {
		return err
	}
	errs := []error{typ.CheckSettings(r.Settings)}
	var parts []resources.Resource
	for _, other := range all {
		parts = append(parts, ResourceOf(other))
	}
	if len(r.Needs) > maxNeeds {
		errs = append(errs, fmt.Errorf("it needs %d resources, and the limit is %d", len(r.Needs), maxNeeds))
	}
	errs = append(errs, resources.CheckNeeds(parts))
	p := r.GetPolicy()
	for what, ms := range map[string]int64{
		"looks-alive": p.GetLooksAliveMs(), "is-alive": p.GetIsAliveMs(), "timeout": p.GetTimeoutMs(), "period": p.GetRestartPeriodMs(),
	} {
		if span := time.Duration(ms) * time.Millisecond; ms != 0 && (span < minCheck || span > maxSpan) {
			errs = append(errs, fmt.Errorf("%s is %v at least and %v at most, not %v", what, minCheck, maxSpan, span))
		}
	}
	if ms := p.GetRestartDelayMs(); ms < 0 || ms > maxSpan.Milliseconds() {
		errs = append(errs, fmt.Errorf("delay is %v at most", maxSpan))
	}
	if p.GetMaxRestarts() > maxFailovers {
		errs = append(errs, fmt.Errorf("at most %d restarts can be counted", maxFailovers))
	}
	if errors.Join(errs...) == nil {
		errs = append(errs, d.checkUses(g, r, all, typ))
	}
	return errors.Join(errs...)
}

// checkUses returns an error if a resource's settings refer to a volume, LUN or address that does not exist
// or belongs to another resource.
func (d *Database) checkUses(g *pb.Group, r *pb.Resource, all []*pb.Resource, typ resources.Type) error {
	if typ.Needs != "" && !slices.ContainsFunc(all, func(o *pb.Resource) bool { return o.Type == typ.Needs && needs(r, o.Name) }) {
		return fmt.Errorf("it needs a resource of type %s in its group: name one with --needs", typ.Needs)
	}
	for _, s := range typ.Settings {
		value := r.Settings[s.Name]
		if value == "" {
			continue
		}
		if group, other := d.conflicting(g, r, s); other != "" {
			return fmt.Errorf("%s=%s belongs to the resource %s of %s: change that one with `clusterctl resource set %s %s`, or choose another %s",
				s.Name, value, other, group, shell.Quote(group), shell.Quote(other), s.Name)
		}
		var err error
		switch s.Use {
		case resources.UseAddress:
			err = d.checkAddress(value)
		case resources.UseVolume:
			err = d.checkVolume(g, value, all)
		case resources.UseLUN:
			err = d.checkLUN(r)
		case resources.UsePath:
			err = checkPath(r, value, all)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// conflicting finds a resource of the same type, in any group, that has the same value for a setting that
// must be unique.
func (d *Database) conflicting(g *pb.Group, r *pb.Resource, s resources.Setting) (group, name string) {
	if !s.Unique {
		return "", ""
	}
	same := func(a, b string) bool { return a == b || s.AnyCase && strings.EqualFold(a, b) }
	for _, group := range slices.Sorted(maps.Keys(d.s.Groups)) {
		for _, other := range d.s.Groups[group].Resources {
			if other.Type == r.Type && same(other.Settings[s.Name], r.Settings[s.Name]) && (group != g.Name || other.Name != r.Name) {
				return group, other.Name
			}
		}
	}
	return "", ""
}

// checkPath refuses a directory on one of the group's disks unless the resource depends on that disk.
func checkPath(r *pb.Resource, path string, all []*pb.Resource) error {
	for _, disk := range all {
		mount := settingFor(disk, resources.UseMount)
		if mount != "" && strings.HasPrefix(path+"/", mount+"/") && !needs(r, disk.Name) {
			return fmt.Errorf("%s is on the disk %s: name that with --needs", path, disk.Name)
		}
	}
	return nil
}

// settingFor returns the value of the resource's setting that has the given use, or an empty string.
func settingFor(r *pb.Resource, use resources.Use) string {
	return resources.ValueOf(r.Type, r.Settings, use)
}

// needs reports whether a resource depends directly on another resource.
func needs(r *pb.Resource, name string) bool {
	return slices.ContainsFunc(r.Needs, func(any *pb.AnyOf) bool { return slices.Contains(any.Resources, name) })
}

// AddressesOf returns the addresses that a resource needs, given all resources of its group.
func AddressesOf(r *pb.Resource, all []*pb.Resource) (out []string) {
	for _, other := range all {
		if ip := settingFor(other, resources.UseAddress); ip != "" && needs(r, other.Name) {
			out = append(out, ip)
		}
	}
	return out
}

// volumeOf returns the volume that has the disks of a group of resources, or an empty string.
func volumeOf(all []*pb.Resource) string {
	for _, r := range all {
		if volume := settingFor(r, resources.UseVolume); volume != "" {
			return volume
		}
	}
	return ""
}

// changesFixed returns the name of a setting that differs though it cannot be changed, or an empty
// string.
func changesFixed(before, next *pb.Resource) string {
	typ, _ := resources.TypeNamed(next.Type) // the type was validated earlier
	for _, s := range typ.Settings {
		if s.Fixed && before.Settings[s.Name] != next.Settings[s.Name] {
			return s.Name
		}
	}
	return ""
}

// LUNOf returns the LUN that a resource uses, or nil.
func LUNOf(s *pb.State, r *pb.Resource) *pb.Disk {
	name := settingFor(r, resources.UseLUN)
	if name == "" {
		return nil
	}
	for _, d := range s.Disks {
		if d.Name == name {
			return d
		}
	}
	return nil
}

// GroupOfLUN returns the group that has a LUN, or an empty string.
func GroupOfLUN(s *pb.State, lun *pb.Disk) string {
	for name, g := range s.Groups {
		if slices.ContainsFunc(g.Resources, func(r *pb.Resource) bool { return LUNOf(s, r) == lun }) {
			return name
		}
	}
	return ""
}

// freeLUNs makes the LUNs of removed resources available again. Their data stays.
func (d *Database) freeLUNs(gone ...*pb.Resource) {
	for _, r := range gone {
		if lun := LUNOf(d.s, r); lun != nil {
			lun.Role = pb.DiskRole_DISK_ROLE_AVAILABLE
		}
	}
}

// checkVolume returns why a group of resources cannot be on a volume.
func (d *Database) checkVolume(g *pb.Group, name string, all []*pb.Resource) error {
	switch v := d.s.Volumes[name]; {
	case v == nil:
		return fmt.Errorf("there is no volume %q: see %s", name, lists["volume"])
	case wantsClosed(v):
		return fmt.Errorf("%s is in maintenance, or being removed", name)
	case volumeOf(all) != name:
		return fmt.Errorf("the other disks of %s are on %s: all disks of a group must be on the same volume", g.Name, volumeOf(all))
	}
	return nil
}

// checkLUN returns why a group of resources cannot have a LUN.
func (d *Database) checkLUN(r *pb.Resource) error {
	lun := LUNOf(d.s, r)
	if lun == nil {
		return fmt.Errorf("there is no disk %q: see `clusterctl disk list`", settingFor(r, resources.UseLUN))
	}
	if lun.Role != pb.DiskRole_DISK_ROLE_AVAILABLE && lun.Role != pb.DiskRole_DISK_ROLE_GROUP {
		return fmt.Errorf("%s is already in use, as %s: choose an available disk (`clusterctl disk list`)", lun.Name, RoleOf(lun.Role))
	}
	return nil
}

// checkAddress returns why a group of resources cannot have an address.
func (d *Database) checkAddress(ip string) error {
	if ip == d.s.Cluster.Address {
		return fmt.Errorf("%s is the address of the cluster: choose another", ip)
	}
	if _, res := d.networkFor(ip); res != nil {
		return errors.New(res.Message)
	}
	return nil
}

func (d *Database) resourceRemove(c *pb.Command, k *pb.ResourceRemove) *pb.Result {
	if res := d.requireRole(k.Group); res != nil {
		return res
	}
	g := d.s.Groups[k.Group]
	i := slices.IndexFunc(g.Resources, func(r *pb.Resource) bool { return r.Name == k.Name })
	switch {
	case i < 0:
		return notFound("resource of "+g.Name, k.Name)
	case !isSettledOff(g):
		return refuse(pb.Code_CODE_REFUSED, "%s is %s: stop it first with `clusterctl group stop %s`",
			g.Name, GroupStateOf(g.Status.GetState()), shell.Quote(g.Name))
	}
	for _, r := range g.Resources {
		if needs(r, k.Name) {
			return refuse(pb.Code_CODE_REFUSED, "%s needs %s: change that first with `clusterctl resource set %s %s --needs`",
				r.Name, k.Name, shell.Quote(g.Name), shell.Quote(r.Name))
		}
	}
	d.freeLUNs(g.Resources[i])
	g.Resources = slices.Delete(slices.Clone(g.Resources), i, i+1)
	g.Volume = volumeOf(g.Resources)
	if g.Status != nil {
		g.Status.Resources = slices.DeleteFunc(g.Status.Resources, func(r *pb.ResourceStatus) bool { return r.Name == k.Name })
	}
	d.event(c, Info, "resource-removed", g.Name, "%s of %s was removed", k.Name, g.Name)
	return ok()
}

// DescribeResource returns a resource in one line, without secrets.
func DescribeResource(r *pb.Resource) string {
	out := r.Type
	typ, _ := resources.TypeNamed(r.Type) // a type from a later version is described by its name only
	for _, s := range typ.Settings {
		if value := r.Settings[s.Name]; s.Brief && value != "" {
			out += " " + value
		}
	}
	if needs := NeedsOf(r); needs != "" {
		out += ", needs " + needs
	}
	return out
}

// NeedsOf formats a resource's dependencies as operators write them: "ip,disk|share".
func NeedsOf(r *pb.Resource) string {
	var out []string
	for _, any := range r.Needs {
		out = append(out, strings.Join(any.Resources, "|"))
	}
	return strings.Join(out, ",")
}
