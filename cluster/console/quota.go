package console

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	"quorate/internal/quantity"
	"quorate/resources"
)

func (a viewRequest) quotaClient() apipbconnect.QuotaServiceClient {
	return apipbconnect.NewQuotaServiceClient(a.console.transportOf(a.User), "http://clusterd")
}

func (a viewRequest) listQuotas() ([]*apipb.QuotaInfo, error) {
	ctx, cancel := context.WithTimeout(a.ctx, panelTime)
	defer cancel()
	res, err := message(a.quotaClient().QuotaList(ctx, connect.NewRequest(&apipb.QuotaListRequest{})))
	return res.GetQuotas(), err
}

func (a viewRequest) quotasPanel() panel {
	p := panel{
		ID: "quotas", Title: a.T("Quotas"), Columns: a.headings("Tag", "VMs", "Memory", "vCPUs", "Disk space", "Highest priority"),
		Buttons: []form{a.opener("quota", a.T("Add a quota"))}, Empty: a.T("A quota limits what the users of a tag can give their VMs."),
	}
	quotas, err := a.listQuotas()
	if err != nil {
		p.Faults = append(p.Faults, a.T("This cannot be read: %s", err))
	}
	for _, q := range quotas {
		cpus := numberCell(q.UsedCpus)
		if q.Cpus > 0 {
			cpus.Text = fmt.Sprint(q.UsedCpus, " / ", q.Cpus)
		}
		p.Rows = append(p.Rows, panelRow{
			ID: q.Tag,
			Cells: []panelCell{
				textCell(q.Tag), numberCell(q.Vms), quotaCell(q.UsedMemoryMib<<20, q.MemoryMib<<20), cpus, quotaCell(q.UsedDisk, q.Disk),
				textCell(a.Word(q.Priority)),
			},
			Buttons: []form{a.opener("quota", a.T("Change"), "quota", q.Tag), a.opener("quota-remove", a.T("Remove"), "quota", q.Tag)},
		})
	}
	return p
}

func quotaCell(used, limit int64) panelCell {
	if limit == 0 {
		return textCell(unbroken(quantity.Text(used)))
	}
	return usageCell(used, limit)
}

// quotaOf returns the quota of a tag, or nil.
func (a viewRequest) quotaOf(tag string) (*apipb.QuotaInfo, error) {
	quotas, err := a.listQuotas()
	if i := slices.IndexFunc(quotas, func(q *apipb.QuotaInfo) bool { return resources.SameLabel(q.Tag, tag) }); i >= 0 {
		return quotas[i], nil
	}
	return nil, err
}

// setQuota changes the quota of the tag in the field "quota", or else adds one.
var setQuota = wizard{
	title: "Quota", intro: "The limits are for all VMs with the tag together. Administrators of the cluster can exceed them.",
	atOnce: true, back: backTo("/placement"), fields: quotaFields,
	prepare: func(a viewRequest, in input) (plan, error) {
		r := &apipb.QuotaSetRequest{Tag: cmp.Or(in.get("quota"), in.get("tag")), Priority: new(cmp.Or(in.get("priority"), "high"))}
		if old, _ := a.quotaOf(r.Tag); old != nil && in.get("quota") == "" {
			return plan{}, fault("the tag %q has a quota already: change that", r.Tag)
		}
		memory, memoryText, err := sizeLimit(in.get("memory"), quantity.Memory)
		if err != nil {
			return plan{}, err
		}
		disk, diskText, err := sizeLimit(in.get("disk"), quantity.Disk)
		if err != nil {
			return plan{}, err
		}
		r.MemoryMib = new(memory >> 20)
		r.Cpus = new(in.number("cpus"))
		r.Disk = &disk
		cpusText := "unlimited"
		if *r.Cpus > 0 {
			cpusText = fmt.Sprint(*r.Cpus)
		}
		quotas := a.quotaClient()
		return plan{
			Title: a.T("Save the quota of the tag %s?", r.Tag),
			Command: clusterctl("quota set", r.Tag).with("--memory", memoryText).with("--cpus", cpusText).with("--disk", diskText).
				with("--priority", *r.Priority).String(),
			run: func(ctx context.Context, _ service, _ func(phrase)) (outcome, error) {
				_, err := quotas.QuotaSet(ctx, connect.NewRequest(r))
				return outcome{Text: settingsChanged}, err
			},
		}, nil
	},
}

func quotaFields(a viewRequest, in input) ([]field, error) {
	tag := subjectField(in, "quota")
	old, err := a.quotaOf(tag.Value)
	if tag.Value == "" {
		tag = field{Name: "tag", Label: "Tag", Kind: "text", Must: true}
	} else if old == nil {
		return nil, cmp.Or(err, fault("the tag %q has no quota", tag.Value))
	}
	memory := field{Name: "memory", Label: "Memory", Hint: "Empty: no limit.", Kind: "text"}
	cpus := field{Name: "cpus", Label: "vCPUs", Hint: "Empty: no limit.", Kind: "number"}
	disk := field{Name: "disk", Label: "Disk space", Hint: "Disks count once more for each checkpoint. Empty: no limit.", Kind: "text"}
	if old.GetMemoryMib() > 0 {
		memory.Value = exactSize(old.MemoryMib << 20)
	}
	if old.GetCpus() > 0 {
		cpus.Value = fmt.Sprint(old.Cpus)
	}
	if old.GetDisk() > 0 {
		disk.Value = exactSize(old.Disk)
	}
	var priorities []option
	for _, name := range []string{"high", "medium", "low", "no-auto-start"} {
		priorities = append(priorities, option{Value: name, Text: a.Word(name)})
	}
	priority := choose(field{Name: "priority", Label: "Highest priority", Value: old.GetPriority()}, priorities...)
	return []field{tag, memory, cpus, disk, priority}, nil
}

// sizeLimit reads a limit in bytes, which is 0 if the text is empty. It also returns the limit as clusterctl takes it.
func sizeLimit(text string, kind quantity.Kind) (bytes int64, typed string, err error) {
	if strings.TrimSpace(text) == "" {
		return 0, "unlimited", nil
	}
	bytes, err = quantity.Size(text, kind)
	if err == nil && bytes < 1<<20 {
		err = fault("%q would allow no VM: type a larger limit, or leave it empty", text)
	}
	return bytes, exactSize(bytes), err
}

var removeQuota = wizard{
	title: "Remove a quota", intro: "No VM is changed.", back: backTo("/placement"), fields: carrying("quota"),
	prepare: func(a viewRequest, in input) (plan, error) {
		q, err := a.quotaOf(in.get("quota"))
		if q == nil {
			return plan{}, cmp.Or(err, fault("the tag %q has no quota", in.get("quota")))
		}
		quotas := a.quotaClient()
		return plan{
			Title: a.T("Remove the quota of the tag %s?", q.Tag), Command: clusterctl("quota remove", q.Tag).String(),
			run: func(ctx context.Context, _ service, _ func(phrase)) (outcome, error) {
				_, err := quotas.QuotaRemove(ctx, connect.NewRequest(&apipb.QuotaRemoveRequest{Tag: q.Tag}))
				return outcome{Text: settingsChanged}, err
			},
		}, nil
	},
}
