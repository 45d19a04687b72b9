package servers

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/internal/message"
	"quorate/ui/console/i18n"
	"quorate/ui/console/kit"
)

// serverPanels describe the computer on which a node runs.
func serverPanels(a kit.Request, n *apipb.NodeInfo) []kit.Panel {
	system := kit.Panel{ID: "system", Title: a.T("System")}
	if n.State == "down" || n.State == "fencing" {
		return nil
	}
	server, user := a.Server, a.User
	found := kit.Cached(server, user, n.Name, func(ctx context.Context, _ kit.Service) (*apipb.ServerInfo, error) {
		return kit.Message(server.ServerClient(user).ServerShow(ctx, connect.NewRequest(&apipb.ServerShowRequest{Node: n.Name})))
	})
	s := found.Value
	if found.Err != nil {
		system.Faults = []string{a.T("This cannot be read: %s", found.Err)}
	}
	if s == nil {
		system.Empty = a.T("%s has not responded yet.", n.Name)
		return []kit.Panel{system}
	}
	system.Buttons = []kit.Opener{a.Opener("node-log", a.T("Log"), "node", n.Name)}
	system.Facts = []kit.PanelFact{
		{Name: a.T("Running for"), Value: kit.TextCell(a.SpanText(s.UptimeMs - s.UptimeMs%time.Minute.Milliseconds()))},
		{Name: a.T("Model"), Value: kit.PanelCell{Text: strings.TrimSpace(s.Vendor + " " + s.Model), Detail: s.Serial}},
		{Name: a.T("Firmware"), Value: kit.TextCell(s.Firmware)},
		{Name: a.T("Operating system"), Value: kit.PanelCell{Text: s.Os, Detail: s.Kernel}},
		{Name: a.T("System image"), Value: ImageCell(s.Image)},
		{Name: "QEMU", Value: kit.TextCell(s.QemuVersion)},
		{Name: a.T("iSCSI name"), Value: kit.TextCell(s.Initiator)},
		{Name: "WWPN", Value: kit.TextCell(strings.Join(s.Wwpns, ", "))},
	}
	nics := kit.Panel{ID: "nics", Title: a.T("NICs"), Columns: a.Headings("NIC", "Link", "MTU", "Part of"), Empty: a.T("There are none.")}
	for _, nic := range s.Nics {
		link := kit.TextCell(a.T("no link"))
		if nic.Up {
			link = kit.TextCell(a.T("connected"))
		}
		if nic.Up && nic.SpeedMbit > 0 {
			link.Detail = fmt.Sprintf("%d Mbit/s", nic.SpeedMbit)
		}
		nics.Rows = append(nics.Rows, kit.PanelRow{ID: nic.Name, Cells: []kit.PanelCell{
			{Text: nic.Name, Detail: kit.JoinNonEmpty(nic.Mac, nic.Driver)}, link, kit.NumberCell(nic.Mtu), kit.TextCell(nic.Master),
		}})
	}
	disks := kit.Panel{
		ID: "local-disks", Title: a.T("Local disks"), Columns: a.Headings("Disk", "Model", "Size"), Empty: a.T("There are none."),
	}
	for _, d := range s.Disks {
		disks.Rows = append(disks.Rows, kit.PanelRow{
			ID: d.Name, Cells: []kit.PanelCell{kit.TextCell(d.Name), {Text: d.Model, Reason: message.Plain(d.Serial)}, kit.SizeCell(d.Size)},
		})
	}
	if len(s.BootDisks) > 0 {
		return []kit.Panel{system, nics, bootDisksPanel(a, n.Name, s.BootDisks), disks}
	}
	return []kit.Panel{system, nics, disks}
}

// maxShownLog limits the end of each daemon's log on a page, in bytes.
const maxShownLog = 64 << 10

var showLog = kit.Wizard{
	Title: "The log of a node", Intro: "Passwords and keys are left out.", Back: kit.BackTo("/nodes"), AsRoot: true,
	Fields: func(_ kit.Request, in kit.Input) ([]kit.Field, error) {
		return []kit.Field{
			kit.SubjectField(in, "node"), kit.DurationField(kit.Field{Name: "since", Label: "Of the last", Must: true}, time.Hour.Milliseconds()),
		}, nil
	},
	Prepare: func(a kit.Request, in kit.Input) (kit.Plan, error) {
		n, err := nodeOf(a, in)
		if err != nil {
			return kit.Plan{}, err
		}
		span := in.Millis("since")
		return kit.Plan{
			Title: a.T("Show the log of %s?", n.Name), Command: kit.Clusterctl("log collect", "FILE").With("--since", kit.DurationValue(span)),
			Run: func(ctx context.Context, api kit.Service, _ func(i18n.Phrase)) (kit.Outcome, error) {
				now := time.Now().UnixMilli()
				listing, err := readLog(ctx, api, &apipb.LogCollectRequest{Node: n.Name, SinceMs: now - span, UntilMs: now})
				return kit.Outcome{Text: i18n.Say("The log of %s", n.Name), Listing: listing, Node: n.Name}, err
			},
		}, nil
	},
}

// readLog returns the ends of the daemons' logs, each below its name.
func readLog(ctx context.Context, api kit.Service, r *apipb.LogCollectRequest) (string, error) {
	stream, err := api.LogCollect(ctx, connect.NewRequest(r))
	if err != nil {
		return "", err
	}
	defer stream.Close()
	logs := map[string][]byte{}
	for stream.Receive() {
		piece := stream.Msg()
		text := append(append(logs[piece.File], piece.Data...), piece.Fault...)
		if len(text) > maxShownLog {
			_, whole, _ := bytes.Cut(text[len(text)-maxShownLog:], []byte("\n"))
			text = bytes.Clone(whole)
		}
		logs[piece.File] = text
	}
	var listing strings.Builder
	for _, file := range []string{"clusterd.log", "noded.log"} {
		fmt.Fprintf(&listing, "%s\n%s\n\n", file, bytes.ToValidUTF8(bytes.TrimSpace(logs[file]), []byte("?")))
	}
	return listing.String(), stream.Err()
}
