package installer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"quorate/host/boot/drives"
	"quorate/ui/appliance/answers"
	"quorate/ui/appliance/dialog"
)

// scan lists the server's own disks first, and refused ones last. A choice survives only if no disk has changed.
func (d *dialogue) scan(ctx context.Context) error {
	d.terminal.Busy("Scanning", "Reading the disks.")
	all, err := d.listDisks(ctx)
	if err != nil {
		return err
	}
	slices.SortStableFunc(all, func(a, b drives.Drive) int { return listRank(a) - listRank(b) })
	if !reflect.DeepEqual(all, d.allDisks) {
		d.allDisks, d.plan.disks = all, nil
		if installationsOn(all) == nil { // otherwise the user probably wants those disks
			d.plan.disks = answers.DefaultDisks(all)
		}
	}
	return nil
}

func listRank(d drives.Drive) int {
	switch {
	case d.Refusal() != nil:
		return 2
	case d.SAN || d.Removable:
		return 1
	}
	return 0
}

func (p plan) indexOf(disk drives.Drive) int {
	return slices.IndexFunc(p.disks, func(d drives.Drive) bool { return d.Path == disk.Path })
}

func (p *plan) toggle(disk drives.Drive) error {
	switch at := p.indexOf(disk); {
	case disk.Refusal() != nil:
		return fmt.Errorf("%s cannot be a boot disk, because %w", disk.Path, disk.Refusal())
	case at >= 0:
		p.disks = slices.Concat(p.disks[:at], p.disks[at+1:])
	case len(p.disks) == 2:
		return errors.New("two disks are marked already: first unmark one with Space")
	default:
		p.disks = append(p.disks, disk)
	}
	return nil
}

func (d *dialogue) askDisks(ctx context.Context) error {
	page := &dialog.Page{
		Title: "Boot disks",
		Text:  "Mark one disk, or two for a mirror. They hold the system, not the VMs.",
		Help:  "Space: mark   Enter: continue   R: rescan   Esc: back",
	}
	page.Refresh = func() {
		page.Items, page.Details = nil, nil
		for _, disk := range d.allDisks {
			page.Items = append(page.Items, d.diskItem(disk))
			page.Details = append(page.Details, "    "+diskStatus(disk))
		}
	}
	page.Keys = map[rune]func() error{
		'r': func() error { return d.scan(ctx) },
		' ': func() error {
			if len(d.allDisks) == 0 {
				return page.Check()
			}
			return d.plan.toggle(d.allDisks[page.Selected])
		},
	}
	page.Check = func() error {
		switch {
		case len(d.allDisks) == 0:
			return errors.New("no disk was found: attach one, and press R")
		case len(d.plan.disks) == 0:
			return errors.New("no disk is marked: move to one with Up and Down, and press Space")
		}
		return nil
	}
	return d.terminal.Show(ctx, page)
}

func (d *dialogue) diskItem(disk drives.Drive) string {
	const serialWidth = 22
	box := "[ ]"
	if disk.Refusal() != nil {
		box = " - "
	} else if d.plan.indexOf(disk) >= 0 {
		box = "[x]"
	}
	serial := disk.Serial
	if len(serial) > serialWidth { // the LUNs of an array differ at the end
		serial = "..." + serial[len(serial)-serialWidth+3:]
	}
	name := strings.TrimPrefix(disk.Path, "/dev/")
	return fmt.Sprintf("%s %-8s %8s  %-25.25s  %s", box, name, drives.SizeText(disk.Size), cmp.Or(disk.Model, "unknown model"), serial)
}

func (d *dialogue) askIdentity(ctx context.Context) error {
	d.plan.keep = ""
	found := installationsOn(d.plan.disks)
	if found == nil {
		return dialog.ErrSkipped
	}
	d.terminal.Busy("Scanning", "Reading the old installation.")
	page := &dialog.Page{Title: "Existing installation", Text: "The disks have an installation of Quorate. If you keep its identity, " +
		"the server stays in its cluster, with its name, networks, settings and history. The system and root's password are replaced. " +
		"If the logs are damaged beyond repair, they are erased, along with /root, /usr/local and this server's history."}
	var ids, names []string
	for _, id := range found {
		old, err := d.readOld(ctx, id)
		if err == nil && old.name == "" {
			err = errors.New("it was never completed")
		}
		if err != nil {
			page.Text += "\n\n! An installation cannot be kept: " + err.Error()
			continue
		}
		ids = append(ids, id)
		names = append(names, old.name)
		page.Items = append(page.Items, "Keep the identity of "+old.name)
	}
	page.Items = append(page.Items, "Erase everything, and install a new server")
	page.Check = func() error {
		if page.Selected == len(ids) {
			return nil
		}
		return d.plan.checkKeepable(ids[page.Selected], d.allDisks)
	}
	err := d.terminal.Show(ctx, page)
	if err == nil && page.Selected < len(ids) {
		d.plan.keep, d.plan.name = ids[page.Selected], names[page.Selected]
	}
	return err
}

// leftoverWarning returns "" unless an old installation stays on a local disk.
func (d *dialogue) leftoverWarning() (text string) {
	for _, disk := range d.allDisks {
		if disk.Installation != "" && !disk.SAN && d.plan.indexOf(disk) < 0 {
			text += "! " + disk.Path + " keeps an old installation, which may boot instead: remove it.\n"
		}
	}
	return text
}
