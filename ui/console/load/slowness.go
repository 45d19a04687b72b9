package load

import (
	"context"
	"fmt"
	"slices"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/ui/console/i18n"
	"quorate/ui/console/kit"
)

// Slowness is the data of the template "slowness".
type Slowness struct {
	*apipb.SlownessResponse
	IsSlow bool
	isPast bool
	Causes []cause
	Checks []check
	Shares []share
}

type cause struct {
	Text string
	kit.Advice
}

type check struct{ Sign, Title, Text string }

type share struct {
	Name, Traffic string
	Percent       int64
}

// maxShares limits the users of a volume that are shown.
const maxShares = 5

var checkTitles = map[[2]string]i18n.Phrase{
	{"disks", "fine"}:     i18n.Say("The disks are fine"),
	{"disks", "slow"}:     i18n.Say("The disks are slow"),
	{"disks", "unknown"}:  i18n.Say("Disks"),
	{"cpu", "fine"}:       i18n.Say("The CPUs are fine"),
	{"cpu", "slow"}:       i18n.Say("The CPUs are slow"),
	{"cpu", "unknown"}:    i18n.Say("CPUs"),
	{"memory", "fine"}:    i18n.Say("The memory is fine"),
	{"memory", "slow"}:    i18n.Say("Memory is short"),
	{"memory", "unknown"}: i18n.Say("Memory"),
}

// Why returns what slows a VM down, now or at the time that the page's query names. It returns nil if there is no answer, of which the
// charts give the reason.
func Why(a kit.Request, name string, runs bool) *Slowness {
	atMs := selectionOf("vm", name, a.Query).atMs
	if atMs == 0 && !runs {
		return nil
	}
	res := kit.Cached(a.Server, a.User, fmt.Sprint(atMs, " ", name),
		func(ctx context.Context, _ kit.Service) (*apipb.SlownessResponse, error) {
			return kit.Message(historyClient(a.Server, a.User).Slowness(ctx, connect.NewRequest(&apipb.SlownessRequest{Vm: name, AtMs: atMs})))
		}).Value
	if res == nil {
		return nil
	}
	v := &Slowness{SlownessResponse: res, Shares: sharesOf(a.Page, res.Users), isPast: atMs != 0}
	v.IsSlow = slices.ContainsFunc(res.Checks, func(c *apipb.SlownessCheck) bool { return c.State == "slow" })
	for _, c := range res.Causes {
		text := i18n.Sentence(a.ReportedText(c.CodedText.Text(c.Text)))
		v.Causes = append(v.Causes, cause{text, a.RemedyAdvice(c.CodedRemedy.Text(c.Remedy), name)})
	}
	for _, c := range res.Checks {
		sign := map[string]string{"fine": "well", "slow": "risk", "unknown": "unknown"}[c.State]
		v.Checks = append(v.Checks, check{sign, checkTitles[[2]string{c.Resource, c.State}].In(a.Lang), a.ReportedText(c.CodedText.Text(c.Text))})
	}
	return v
}

// WarnInBanner changes a healthy banner to a warning if the VM is slow now. v may be nil.
func (v *Slowness) WarnInBanner(banner *kit.Health) {
	if v == nil || v.isPast || banner.Sign != "well" {
		return
	}
	for _, c := range v.Checks {
		if c.Sign == "risk" {
			banner.Sign = "risk"
			banner.Title += " " + c.Title + "."
		}
	}
}

func sharesOf(p *kit.Page, users []*apipb.VolumeUser) (shares []share) {
	var operations, bytes float64
	for _, u := range users {
		operations += u.OperationsPerSecond
		bytes += u.BytesPerSecond
	}
	for _, u := range users[:min(maxShares, len(users))] {
		name := u.Vm
		switch {
		case u.Kind == "backup" && u.Vm != "":
			name = p.T("Backup of %s", u.Vm)
		case u.Kind != "vm":
			name = p.T("Other work on %s", u.Node)
		case name == "":
			name = p.T("A removed VM")
		}
		traffic := p.T("%d IOPS, %s/s", int64(u.OperationsPerSecond), kit.SizeCell(int64(u.BytesPerSecond)).Text)
		part := max(u.OperationsPerSecond/max(1, operations), u.BytesPerSecond/max(1, bytes))
		shares = append(shares, share{name, traffic, int64(100 * part)})
	}
	return shares
}
