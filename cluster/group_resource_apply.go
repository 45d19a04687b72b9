package cluster

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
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
		return notFound(catalog.NoSuchGroup.With(name))
	case g.Type == TypeCluster:
		return refuseCluster(g)
	case g.Type != TypeRole:
		return refuse(pb.Code_CODE_REFUSED, catalog.VMHasNoResources.With(g.Name))
	}
	return nil
}

func (d *Database) resourceSet(c *pb.Command, k *pb.ResourceSet) *pb.Result {
	if res := d.requireRole(k.Group); res != nil {
		return res
	}
	g, want := d.s.Groups[k.Group], k.Resource
	if want == nil {
		return refuse(pb.Code_CODE_INVALID, catalog.ResourceCommandEmpty.With(g.Name))
	}
	i := slices.IndexFunc(g.Resources, func(r *pb.Resource) bool { return r.Name == want.Name })
	next := &pb.Resource{Name: want.Name, Type: want.Type, Settings: map[string]string{}}
	switch {
	case k.Add && i >= 0:
		return refuse(pb.Code_CODE_REFUSED, catalog.ResourceExists.With(g.Name, want.Name))
	case !k.Add && i < 0:
		return notFound(catalog.NoSuchResource.With(g.Name, want.Name))
	case k.Add && len(g.Resources) >= maxResources:
		return refuse(pb.Code_CODE_REFUSED, catalog.TooManyResources.With(g.Name, maxResources))
	case !k.Add:
		next = proto.Clone(g.Resources[i]).(*pb.Resource)
		if want.Type != "" && want.Type != next.Type {
			return refuse(pb.Code_CODE_REFUSED, catalog.ResourceTypeFixed.With(next.Name, next.Type))
		}
	}
	if k.Add {
		if err := checkNewResource(d.s, g, next.Name); err != nil {
			return refuse(pb.Code_CODE_INVALID, message.OfError(err))
		}
	}
	if err := mergeResource(next, want, k.Fields); err != nil {
		return refuse(pb.Code_CODE_INVALID, message.OfError(err))
	}
	all := slices.Clone(g.Resources)
	if k.Add {
		all = append(all, next)
	} else {
		all[i] = next
	}
	if err := d.checkResource(g, next, all); err != nil {
		return refuse(pb.Code_CODE_INVALID, catalog.WithCause.With(next.Name, strings.ReplaceAll(err.Error(), "\n", "; ")))
	}
	if !k.Add {
		if fixed := changesFixed(g.Resources[i], next); fixed != "" {
			return refuse(pb.Code_CODE_REFUSED, catalog.ResourceSettingFixed.With(fixed, next.Name, g.Name))
		}
	}
	// A resource's policy may change at any time, but its settings and dependencies only while the group is
	// off.
	if !k.Add && !isSettledOff(g) && (len(want.Settings) > 0 || slices.Contains(k.Fields, "needs")) {
		return refuse(pb.Code_CODE_REFUSED, catalog.ResourceChangeNeedsStop.With(g.Name, GroupStateOf(g.Status.GetState()), next.Name))
	}
	if lun := LUNOf(d.s, next); lun != nil && k.Add {
		if res := d.checkDiskClaim(lun, k.Claim); res != nil {
			return res
		}
		lun.Role, lun.Claim = pb.DiskRole_DISK_ROLE_GROUP, nil
	}
	g.Resources, g.Volume = all, volumeOf(all)
	if k.Add {
		d.event(c, g.Name, catalog.ResourceAdded.With(next.Name, g.Name, DescribeResource(next)))
	} else {
		d.event(c, g.Name, catalog.ResourceChanged.With(next.Name, g.Name, DescribeResource(next)))
	}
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
		r.Settings[name] = value
		if value == "" {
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
			return catalog.NoSuchResourceField.Err(f, message.ListOf(ResourceFields, ", "))
		}
	}
	r.Policy = to
	if proto.Equal(to, &pb.ResourcePolicy{}) {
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
		errs = append(errs, catalog.TooManyDependencies.Err(len(r.Needs), maxNeeds))
	}
	errs = append(errs, resources.CheckNeeds(parts))
	p := r.GetPolicy()
	for what, ms := range map[string]int64{
		"looks-alive": p.GetLooksAliveMs(), "is-alive": p.GetIsAliveMs(), "timeout": p.GetTimeoutMs(), "period": p.GetRestartPeriodMs(),
	} {
		if span := time.Duration(ms) * time.Millisecond; ms != 0 && (span < minCheck || span > maxSpan) {
			errs = append(errs, catalog.ResourceTimeRange.Err(what, minCheck, maxSpan, span))
		}
	}
	if ms := p.GetRestartDelayMs(); ms < 0 || ms > maxSpan.Milliseconds() {
		errs = append(errs, catalog.ResourceDelayTooLong.Err(maxSpan))
	}
	if p.GetMaxRestarts() > maxFailovers {
		errs = append(errs, catalog.TooManyRestarts.Err(maxFailovers))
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
		return catalog.DependencyMissing.Err(typ.Needs)
	}
	for _, s := range typ.Settings {
		value := r.Settings[s.Name]
		if value == "" {
			continue
		}
		if group, other := d.conflicting(g, r, s); other != "" {
			return catalog.ResourceValueTaken.Err(s.Name, value, other, group)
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
			return catalog.PathNeedsDisk.Err(path, disk.Name)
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
		return catalog.NoSuchVolume.Err(name)
	case wantsClosed(v):
		return catalog.VolumeClosedOrRemoved.Err(name)
	case volumeOf(all) != name:
		return catalog.DisksOnDifferentVolumes.Err(g.Name, volumeOf(all))
	}
	return nil
}

// checkLUN returns why a group of resources cannot have a LUN.
func (d *Database) checkLUN(r *pb.Resource) error {
	lun := LUNOf(d.s, r)
	if lun == nil {
		return catalog.NoSuchDisk.Err(settingFor(r, resources.UseLUN))
	}
	if lun.Role != pb.DiskRole_DISK_ROLE_AVAILABLE && lun.Role != pb.DiskRole_DISK_ROLE_GROUP {
		return catalog.GroupDiskInUse.Err(lun.Name, RoleOf(lun.Role))
	}
	return nil
}

// checkAddress returns why a group of resources cannot have an address.
func (d *Database) checkAddress(ip string) error {
	if ip == d.s.Cluster.Address {
		return catalog.AddressOfCluster.Err(ip)
	}
	if _, res := d.networkFor(ip); res != nil {
		return res.CodedMessage.Text(res.Message).Err()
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
		return notFound(catalog.NoSuchResource.With(g.Name, k.Name))
	case !isSettledOff(g):
		return refuse(pb.Code_CODE_REFUSED, catalog.GroupMustBeStopped.With(g.Name, GroupStateOf(g.Status.GetState())))
	}
	for _, r := range g.Resources {
		if needs(r, k.Name) {
			return refuse(pb.Code_CODE_REFUSED, catalog.ResourceNeeded.With(r.Name, k.Name, g.Name))
		}
	}
	d.freeLUNs(g.Resources[i])
	g.Resources = slices.Delete(slices.Clone(g.Resources), i, i+1)
	g.Volume = volumeOf(g.Resources)
	if g.Status != nil {
		g.Status.Resources = slices.DeleteFunc(g.Status.Resources, func(r *pb.ResourceStatus) bool { return r.Name == k.Name })
	}
	d.event(c, g.Name, catalog.ResourceRemoved.With(k.Name, g.Name))
	return ok()
}

// DescribeResource returns a resource in one line, without secrets.
func DescribeResource(r *pb.Resource) message.Text {
	out := message.Plain(r.Type)
	typ, _ := resources.TypeNamed(r.Type) // a type from a later version is described by its name only
	for _, s := range typ.Settings {
		if value := r.Settings[s.Name]; s.Brief && value != "" {
			out = message.Concat(out, catalog.AfterSpace.With(value))
		}
	}
	if needs := NeedsOf(r); needs != "" {
		out = message.Concat(out, catalog.ResourceNeeds.With(needs))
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
