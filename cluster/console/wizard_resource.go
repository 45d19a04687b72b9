package console

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"quorate/cluster/api/apipb"
	"quorate/internal/shell"
	"quorate/resources"
)

// resourceForms has the texts for each type of resource, and for its settings. The forms leave the types that run
// programs to root.
var resourceForms = []resourceForm{
	{resources.TypeAddress, say("Add an address"), []field{{Name: "ip", Label: "IP address", Hint: "In one of the cluster's networks."}}},
	{resources.TypeName, say("Add a host name"), []field{
		{Name: "host", Label: "Host name", Hint: "As in shop.example.com. The resource must depend on an address."},
		{Name: "server", Label: "DNS server", Hint: "The primary server of the zone. Empty: the name is known only in the cluster."},
		{Name: "zone", Label: "DNS zone", Hint: "Empty: the name without its first label."},
		{Name: "key", Label: "TSIG key", Hint: "[ALGORITHM:]NAME:SECRET. Empty: as it is."},
	}},
	{resources.TypeDisk, say("Add a file system"), []field{
		{Name: "mount", Label: "Mount point", Hint: "As in /srv/shop."},
		{Name: "volume", Label: "Volume", Hint: "For an image with ext4."},
		{Name: "size", Label: "Size", Hint: "Of the image, as in 20GiB."},
		{Name: "lun", Label: "Disk", Hint: "An available disk of the cluster, instead of an image."},
		{Name: "format", Label: "File system", Hint: "ext4 or xfs, to format an empty disk."},
	}},
	{resources.TypeShare, say("Add an NFS export"), []field{
		{Name: "path", Label: "Directory", Hint: "On a file system of this service."},
		{Name: "clients", Label: "Clients", Hint: "As in 192.168.100.0/24,*.example.com, or * for all."},
		{Name: "options", Label: "Export options", Hint: "Empty: rw,sync,no_subtree_check."},
	}},
}

type resourceForm struct {
	kind     string
	button   phrase
	settings []field
}

// settingPrefix keeps the fields of a resource's settings apart from the other fields of the form.
const settingPrefix = "setting-"

// settingFields returns the fields for the settings that can be given to a new resource, or changed in an old one.
func settingFields(s *apipb.StatusResponse, kind string, old *apipb.ResourceInfo) (out []field) {
	i := slices.IndexFunc(resourceForms, func(f resourceForm) bool { return f.kind == kind })
	typ, err := resources.TypeNamed(kind)
	if i < 0 || err != nil {
		return nil
	}
	for _, f := range resourceForms[i].settings {
		setting := typ.Settings[slices.IndexFunc(typ.Settings, func(s resources.Setting) bool { return s.Name == f.Name })]
		if setting.Fixed && old != nil {
			continue
		}
		f.Name, f.Kind, f.Must, f.Value = settingPrefix+f.Name, "text", setting.Must, old.GetSettings()[f.Name]
		if setting.Secret {
			f.Kind = "secret"
		}
		for _, v := range s.Volumes {
			if setting.Use == resources.UseVolume {
				f.Options = append(f.Options, option{Value: v.Name})
			}
		}
		for _, d := range s.Disks {
			if setting.Use == resources.UseLUN && d.Role == "available" {
				f.Options = append(f.Options, option{Value: d.Name})
			}
		}
		out = append(out, f)
	}
	return out
}

// resourceOf returns the group in the field "name", and its resource in the field "resource" if that is given.
func resourceOf(a viewRequest, in input) (*apipb.GroupInfo, *apipb.ResourceInfo, error) {
	g, err := serviceNamed(a.Status, in.get("name"))
	r := itemNamed(g.GetResources(), in.get("resource"))
	if err == nil && r == nil && in.get("resource") != "" {
		err = fault("%s has no resource %q", g.Name, in.get("resource"))
	}
	return g, r, err
}

// resourceTimes are the durations of a resource's monitoring. The name of each field is also that of its flag.
var resourceTimes = []struct {
	field field
	get   func(*apipb.ResourceInfo) int64
	set   func(*apipb.ResourceSetRequest, *int64)
}{
	{
		field{Name: "restart-period", Label: "Period"},
		(*apipb.ResourceInfo).GetRestartPeriodMs, func(r *apipb.ResourceSetRequest, ms *int64) { r.RestartPeriodMs = ms },
	},
	{
		field{Name: "restart-delay", Label: "Delay before a restart"},
		(*apipb.ResourceInfo).GetRestartDelayMs, func(r *apipb.ResourceSetRequest, ms *int64) { r.RestartDelayMs = ms },
	},
	{
		field{Name: "looks-alive", Label: "Quick check every"},
		(*apipb.ResourceInfo).GetLooksAliveMs, func(r *apipb.ResourceSetRequest, ms *int64) { r.LooksAliveMs = ms },
	},
	{
		field{Name: "is-alive", Label: "Thorough check every"},
		(*apipb.ResourceInfo).GetIsAliveMs, func(r *apipb.ResourceSetRequest, ms *int64) { r.IsAliveMs = ms },
	},
	{
		field{Name: "timeout", Label: "Timeout"},
		(*apipb.ResourceInfo).GetTimeoutMs, func(r *apipb.ResourceSetRequest, ms *int64) { r.TimeoutMs = ms },
	},
}

// setResource changes the resource that the field "resource" names, or else adds one of the type in the field "type".
var setResource = wizard{
	title: "Resource", intro: "The cluster starts, monitors and restarts it with its service. An empty field means the default.",
	atOnce: true, back: backToNamed("/group"), prepare: prepareResource,
	fields: func(a viewRequest, in input) ([]field, error) {
		_, old, err := resourceOf(a, in)
		fields, restarts := []field{subjectField(in, "name"), subjectField(in, "resource"), carried(in, "type")}, ""
		settings := settingFields(a.Status, cmp.Or(old.GetType(), in.get("type")), old)
		switch {
		case err != nil:
			return nil, err
		case old != nil:
			restarts = fmt.Sprint(old.Restarts)
		case settings == nil:
			return nil, fault("only root on a node can add a resource of the type %q, with `clusterctl resource add`", in.get("type"))
		default:
			fields = append(fields, field{Name: "as", Label: "Name", Kind: "text", Must: true, Value: in.get("type")})
		}
		fields = append(append(fields, settings...),
			field{
				Name: "needs", Label: "Depends on", Hint: "Other resources, as in ip,db1|db2. Of those joined by |, one is enough.", Kind: "text",
				Value: strings.Join(old.GetNeeds(), ","),
			},
			tick(field{Name: "stays", Label: "If it keeps failing, do not move the service to another node", Advanced: true}, old.GetStays()),
			field{Name: "restarts", Label: "Restarts in a period", Kind: "number", Value: restarts, Advanced: true})
		for _, t := range resourceTimes {
			t.field.Advanced = true
			fields = append(fields, durationField(t.field, t.get(old)))
		}
		return fields, nil
	},
}

// prepareResource sends only what the user has changed, so that defaults stay defaults.
func prepareResource(a viewRequest, in input) (plan, error) {
	g, old, err := resourceOf(a, in)
	if err != nil {
		return plan{}, err
	}
	r := &apipb.ResourceSetRequest{
		Group: g.Name, Name: cmp.Or(old.GetName(), in.get("as")), Add: old == nil, Wait: true, Settings: map[string]string{},
	}
	line, flags := clusterctl("resource set", g.Name, r.Name), commandLine{}
	if r.Add {
		r.Type = in.get("type")
		line, flags = clusterctl("resource add", g.Name, r.Name), flags.with("--type", r.Type)
	}
	for _, f := range settingFields(a.Status, cmp.Or(old.GetType(), r.Type), old) {
		name, value := strings.TrimPrefix(f.Name, settingPrefix), in.get(f.Name)
		if f.isSecret() && value != "" {
			r.Settings[name], flags = value, append(flags, name+"=VALUE")
		} else if !f.isSecret() && value != f.Value {
			r.Settings[name], flags = value, append(flags, shell.Quote(name+"="+value))
		}
	}
	var needs []string
	for need := range strings.SplitSeq(in.get("needs"), ",") {
		if need = strings.TrimSpace(need); need != "" {
			needs = append(needs, need)
		}
	}
	if !slices.Equal(needs, old.GetNeeds()) {
		r.Needs, flags = &apipb.Needs{All: needs}, flags.withList("--needs", needs, "none")
	}
	if stays := in.ticked("stays"); stays != old.GetStays() {
		r.Stays, flags = &stays, flags.when(stays, "--on-failure stay").when(!stays, "--on-failure move")
	}
	switch n := int32(in.number("restarts")); {
	case in.get("restarts") == "" && !r.Add:
		r.Restarts, flags = new(int32(-1)), flags.with("--restarts", "default")
	case in.get("restarts") != "" && (r.Add || uint32(n) != old.Restarts):
		r.Restarts, flags = &n, flags.with("--restarts", fmt.Sprint(n))
	}
	for _, t := range resourceTimes {
		if ms := in.millis(t.field.Name); ms != t.get(old) {
			t.set(r, &ms)
			flags = flags.with("--"+t.field.Name, durationValue(ms))
		}
	}
	if len(flags) == 0 {
		return plan{}, errNoChange
	}
	return plan{
		Title: a.T("Save the resource %s?", r.Name), Command: line.when(true, flags...).String(),
		run: reporting(service.ResourceSet, r, func(res *apipb.ResourceSetResponse) outcome {
			end := outcome{Text: say("The resource %s was saved.", r.Name)}
			for _, note := range res.Notes {
				end.Facts = append(end.Facts, fact{a.T("Warning"), a.reportedText(note)})
			}
			return end
		}),
	}, nil
}

var removeResource = wizard{
	title: "Remove a resource", intro: "Its service must be off.", back: backToNamed("/group"), fields: carrying("name", "resource"),
	prepare: func(a viewRequest, in input) (plan, error) {
		g, r, err := resourceOf(a, in)
		if r == nil {
			return plan{}, cmp.Or(err, fault("%s has no resource %q", g.GetName(), ""))
		}
		return plan{
			Title: a.T("Remove %s from %s?", r.Name, g.Name), Command: clusterctl("resource remove", g.Name, r.Name).String(),
			run: calling(service.ResourceRemove, &apipb.ResourceRemoveRequest{Group: g.Name, Name: r.Name}, say("%s was removed.", r.Name)),
		}, nil
	},
}
