package console

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"quorate/cluster/api/apipb"
	"quorate/cluster/backupjob"
	"quorate/internal/shell"
	"quorate/protection/schedule"
)

// targetOptions offers the backup targets.
func targetOptions(a viewRequest) (out []option, err error) {
	targets, faults := a.cachedTargets()
	if len(faults) > 0 { // wait for the response that the pages do without
		res, err := readNow(a, service.BackupTargetList, &apipb.BackupTargetListRequest{})
		if err != nil {
			return nil, err
		}
		targets = res.Targets
	}
	for _, t := range targets {
		out = append(out, option{Value: t.Name, Text: t.Name})
	}
	if len(out) == 0 {
		return nil, fault("there is no backup target: root on a node adds one with `clusterctl backup target add DIRECTORY`")
	}
	return out, nil
}

// scheduleNamed returns a schedule, or nil if there is none with that name.
func scheduleNamed(a viewRequest, name string) (*apipb.BackupScheduleInfo, error) {
	res, err := readNow(a, service.BackupScheduleList, &apipb.BackupScheduleListRequest{})
	return itemNamed(res.GetSchedules(), name), err
}

// setSchedule changes the schedule that the field "schedule" names, or else adds one.
var setSchedule = wizard{
	title: "Schedule backups", intro: "The cluster backs up the VMs regularly, and deletes the restore points that are no longer kept.",
	atOnce: true, back: backTo("/backups"), fields: scheduleFields, prepare: prepareSchedule,
}

func scheduleFields(a viewRequest, in input) ([]field, error) {
	targets, err := targetOptions(a)
	if err != nil {
		return nil, err
	}
	s, err := scheduleNamed(a, cmp.Or(in.get("schedule"), "default"))
	name := subjectField(in, "schedule")
	switch {
	case err != nil:
		return nil, err
	case name.Value == "":
		if name = (field{Name: "name", Label: "Name", Kind: "text", Must: true}); s == nil {
			name.Value = "default"
		}
		s = &apipb.BackupScheduleInfo{Every: "1d", Keep: "7d,4w,12m"}
	case s == nil:
		return nil, fault("there is no schedule %q", name.Value)
	}
	tags := map[string]bool{}
	for _, tag := range s.Tags {
		tags[tag] = true
	}
	for _, g := range a.Status.Groups {
		for _, tag := range g.Tags {
			tags[tag] = true
		}
	}
	vms := vmOptions(a.Status)
	return []field{
		name, choose(field{Name: "target", Label: "Backup target", Value: s.Target}, targets...),
		{Name: "every", Label: "Every", Hint: "The time between two backups, as in 1d or 6h.", Kind: "text", Must: true, Value: s.Every},
		{
			Name: "keep", Label: "Keep", Kind: "text", Value: s.Keep, Must: true,
			Hint: "7d,4w,12m keeps a restore point of each of the last 7 days, 4 weeks and 12 months. The word all keeps every one.",
		},
		{
			Name: "window", Label: "Window", Kind: "text", Value: strings.TrimSuffix(s.Window, "always"),
			Hint: "Backups begin between these times, as in 22:00-05:00. Empty: at any time, and the first one now.",
		},
		{Name: "zone", Label: "Time zone", Hint: "Of the window, as in Europe/Berlin. Empty: UTC.", Kind: "text", Value: s.TimeZone},
		{
			Name: "machines", Label: "VMs", Kind: "several", Options: vms, Values: s.Machines,
			Hint: "If you select no VM and no tag, all VMs are backed up, also those that are added later.",
		},
		{Name: "tags", Label: "VMs with a tag", Kind: "several", Options: names(slices.Sorted(maps.Keys(tags))), Values: s.Tags},
		{
			Name: "verify-every", Label: "Verify every", Kind: "text", Value: s.VerifyEvery,
			Hint: "How often a restore point of each VM is read back and checked, as in 7d. Empty: never.",
		},
		tick(field{Name: "verify-boot", Label: "Also start a copy without networks, to see that it boots"}, s.VerifyBoot),
		{
			Name: "verify-expect", Label: "Text that shows a successful boot", Kind: "text", Value: s.VerifyExpect, Advanced: true,
			Hint: "On the serial console, as in login:. Empty: the guest agent must respond.",
		},
		{Name: "except", Label: "Except", Kind: "several", Options: vms, Values: s.Except, Advanced: true},
	}, nil
}

func prepareSchedule(a viewRequest, in input) (plan, error) {
	r := &apipb.BackupScheduleSetRequest{
		Name: cmp.Or(in.get("schedule"), in.get("name")), Target: in.get("target"),
		Machines: in.all("machines"), Tags: in.all("tags"), Except: in.all("except"), Every: new(in.get("every")), Keep: new(in.get("keep")),
		Window: new(cmp.Or(in.get("window"), "always")), TimeZone: new(cmp.Or(in.get("zone"), "UTC")),
	}
	r.All = len(r.Machines)+len(r.Tags) == 0
	_, badEvery := schedule.ParseEvery(*r.Every)
	_, badKeep := schedule.ParseKeep(*r.Keep)
	_, badWindow := schedule.ParseWindow(*r.Window)
	old, err := scheduleNamed(a, r.Name)
	switch err = cmp.Or(badEvery, badKeep, badWindow, err); {
	case err != nil:
		return plan{}, err
	case old != nil && in.get("schedule") == "":
		return plan{}, fault("there is a schedule %q already: choose another name", r.Name)
	case len(r.Machines) > 0 && len(r.Except) > 0:
		return plan{}, fault("select either VMs or exceptions, not both")
	case !strings.EqualFold(*r.TimeZone, "UTC") && backupjob.Zone(*r.TimeZone) == nil:
		return plan{}, fault("%q is not a time zone: write it as in Europe/Berlin or UTC", *r.TimeZone)
	}
	verification, err := readVerification(in, r, old)
	return plan{
		Title: a.T("Save the schedule %s?", r.Name), Facts: []fact{{a.T("VMs"), a.coverage(r.Machines, r.Tags, r.Except)}},
		Command: clusterctl("backup schedule").with("--name", r.Name).with("--target", r.Target).with("--every", *r.Every).
			with("--keep", *r.Keep).with("--window", *r.Window).with("--time-zone", *r.TimeZone).when(r.All, "--all").
			withList("--machines", r.Machines, "").withEach("--tag", r.Tags).withList("--except", r.Except, "").String() + verification,
		run: calling(service.BackupScheduleSet, r, say("The schedule %s was saved.", r.Name)),
	}, err
}

// readVerification adds to a request how the schedule verifies, and returns the flags for that.
func readVerification(in input, r *apipb.BackupScheduleSetRequest, old *apipb.BackupScheduleInfo) (flags string, err error) {
	every, boot := in.get("verify-every"), in.ticked("verify-boot")
	switch {
	case every == "" && boot:
		return "", fault("say how often the restore points are verified, as in 7d")
	case every == "" && old.GetVerifyEvery() == "":
		return "", nil
	case every == "":
		r.VerifyEvery = new("never")
		return " --verify-every never", nil
	}
	r.VerifyEvery, r.VerifyBoot, r.VerifyExpect = &every, &boot, new("")
	flags = fmt.Sprintf(" --verify-every %s --verify-boot=%t", shell.Quote(every), boot)
	if expect := in.get("verify-expect"); boot && expect != old.GetVerifyExpect() {
		flags += " --verify-expect " + shell.Quote(expect)
	}
	if boot {
		*r.VerifyExpect = in.get("verify-expect")
	}
	_, err = schedule.ParseEvery(every)
	return flags, err
}

var removeSchedule = wizard{
	title: "Remove a schedule", intro: "Its restore points are kept until you delete them.",
	back: backTo("/backups"), fields: carrying("schedule"),
	prepare: func(a viewRequest, in input) (plan, error) {
		s, err := scheduleNamed(a, in.get("schedule"))
		if s == nil {
			return plan{}, cmp.Or(err, fault("there is no schedule %q", in.get("schedule")))
		}
		return plan{
			Title: a.T("Remove the schedule %s?", s.Name), Facts: []fact{{a.T("VMs"), a.coverage(s.Machines, s.Tags, s.Except)}},
			Command: clusterctl("backup schedule remove", s.Name).String(),
			run:     calling(service.BackupScheduleRemove, &apipb.BackupScheduleRemoveRequest{Name: s.Name}, say("%s was removed.", s.Name)),
		}, nil
	},
}

func targetNamed(a viewRequest, name string) (*apipb.BackupTargetInfo, error) {
	res, err := readNow(a, service.BackupTargetList, &apipb.BackupTargetListRequest{})
	if t := itemNamed(res.GetTargets(), name); t != nil {
		return t, nil
	}
	return nil, cmp.Or(err, fault("there is no backup target %q", name))
}

var setTarget = wizard{
	title: "Change a backup target", intro: "The limits protect the network and the target's disks.",
	atOnce: true, back: backTo("/backups"),
	fields: func(a viewRequest, in input) ([]field, error) {
		t, err := targetNamed(a, in.get("target"))
		return []field{
			subjectField(in, "target"),
			rateField(field{Name: "bandwidth", Label: "Bandwidth of each backup"}, t.GetBandwidth()),
			{Name: "at-once", Label: "Backups at once on a node", Kind: "number", Min: 1, Must: true, Value: fmt.Sprint(t.GetAtOnce())},
			tick(field{Name: "compress", Label: "Compress new restore points", Hint: "Not for storage that deduplicates."}, t.GetCompress()),
		}, err
	},
	prepare: func(a viewRequest, in input) (plan, error) {
		name := in.get("target")
		set := &apipb.BackupTargetSettings{Bandwidth: new(in.rate("bandwidth")), AtOnce: new(uint32(in.number("at-once")))}
		t, err := targetNamed(a, name)
		if on := in.ticked("compress"); on != t.GetCompress() {
			set.Compress = &on
		}
		return plan{
			Title: a.T("Change %s?", name),
			Command: clusterctl("backup target set", name).with("--bandwidth", rateValue(*set.Bandwidth)).
				with("--at-once", fmt.Sprint(*set.AtOnce)).when(set.Compress != nil, fmt.Sprint("--compress=", set.GetCompress())).String(),
			run: calling(service.BackupTargetSet, &apipb.BackupTargetSetRequest{Name: name, Settings: set}, say("%s was changed.", name)),
		}, err
	},
}

var removeTarget = wizard{
	title: "Remove a backup target", intro: "Its restore points stay in its directory. Only root on a node can add the target again.",
	back: backTo("/backups"), fields: carrying("target"),
	prepare: func(a viewRequest, in input) (plan, error) {
		t, err := targetNamed(a, in.get("target"))
		if err != nil {
			return plan{}, err
		}
		return plan{
			Title: a.T("Remove the backup target %s?", t.Name), Facts: []fact{{a.T("Directory"), t.Directory}},
			Command: clusterctl("backup target remove", t.Name).String(),
			run:     calling(service.BackupTargetRemove, &apipb.BackupTargetRemoveRequest{Name: t.Name}, say("%s was removed.", t.Name)),
		}, nil
	},
}

var runBackups = wizard{
	title: "Back up now", intro: "No schedule deletes these restore points.",
	operators: true, byTag: true, atOnce: true, back: backTo("/backups"),
	fields: func(a viewRequest, in input) ([]field, error) {
		targets, err := targetOptions(a)
		fields := []field{choose(field{Name: "target", Label: "Backup target"}, targets...)}
		if a.Operates() {
			fields = append(fields, field{Name: "all", Label: "All VMs", Kind: "tick"})
		}
		return append(fields, field{Name: "name", Label: "VMs", Kind: "several", Options: vmOptions(a.Status)}), err
	},
	prepare: func(a viewRequest, in input) (plan, error) {
		r := &apipb.BackupRunRequest{Target: in.get("target"), All: in.ticked("all")}
		if !r.All {
			if r.Machines = in.all("name"); len(r.Machines) == 0 {
				return plan{}, fault("select at least one VM")
			}
		}
		return plan{
			Title:   a.T("Back up %s?", a.coverage(r.Machines, nil, nil)),
			Command: clusterctl("backup run", r.Machines...).when(r.All, "--all").with("--target", r.Target).String(),
			run: reporting(service.BackupRun, r, func(res *apipb.BackupJobsResponse) outcome {
				return outcome{Text: say("Backups queued: %d.", len(res.Jobs))}
			}),
		}, nil
	},
}

var cancelBackups = wizard{
	title: "Cancel all backups", intro: "The running and the waiting backups end without a restore point.",
	operators: true, back: backTo("/backups"),
	prepare: func(a viewRequest, _ input) (plan, error) {
		return plan{
			Title: a.T("Stop all backups?"), Command: command("backup cancel --all"),
			run: reporting(service.BackupCancel, &apipb.BackupCancelRequest{All: true}, func(res *apipb.BackupCancelResponse) outcome {
				return outcome{Text: say("Backups cancelled: %d.", res.Cancelled)}
			}),
		}, nil
	},
}
