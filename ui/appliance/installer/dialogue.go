package installer

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"quorate/cluster"
	"quorate/host/boot"
	"quorate/host/boot/drives"
	"quorate/ui/appliance/answers"
	"quorate/ui/appliance/dialog"
	"quorate/ui/appliance/setup"
)

// Run holds the installer's dialogue on the controlling terminal, until ctx ends.
func Run(ctx context.Context) error {
	terminal, err := dialog.Open()
	if err != nil {
		return err
	}
	defer terminal.Close()
	return newInstaller().runDialogue(ctx, terminal)
}

// dialogue remembers the answers, so that none must be typed again after a step back or a failure.
type dialogue struct {
	*installer
	terminal *dialog.Terminal
	plan     plan
	url      string
	allDisks []drives.Drive
	// dismissed is the number of the last attempt whose result the user has seen.
	dismissed int
	work      sync.WaitGroup
}

func (in *installer) runDialogue(ctx context.Context, terminal *dialog.Terminal) error {
	d := &dialogue{installer: in, terminal: terminal}
	defer d.work.Wait() // an installation outlasts the failure of its terminal
	terminal.Heading = "Quorate " + cluster.Version + " installer"
	terminal.Busy("Starting", "Looking for disks and NICs.")
	in.prepare(ctx)
	hasNews := func(time.Duration) bool { return d.savedProgress().Number != d.dismissed }
	for {
		next := d.welcome
		if hasNews(0) {
			next = d.watch
		}
		terminal.Interrupt = hasNews
		switch err := next(ctx); {
		case ctx.Err() != nil:
			return nil
		case err != nil && !errors.Is(err, dialog.ErrBack) && !errors.Is(err, dialog.ErrInterrupted) && !errors.Is(err, errBusy):
			return err
		}
	}
}

func (d *dialogue) welcome(ctx context.Context) error {
	if err := d.scan(ctx); err != nil {
		return err
	}
	page := &dialog.Page{
		Title: "Welcome",
		Text: "This installs Quorate on this server. It asks for the keyboard, the boot disks, a name, an address and a password. " +
			"No disk is changed until you confirm the summary.",
		Items: []string{"Install", "Use an answer file from a URL", "Restart", "Switch off"},
		Help:  "Up/Down: move   Enter: choose",
	}
	for _, warning := range d.warnings() {
		page.Text += "\n\n! " + warning
	}
	if err := d.terminal.Show(ctx, page); err != nil {
		return err
	}
	switch page.Selected {
	case 0:
		return dialog.Steps(ctx, d.askKeyboard, d.askDisks, d.askIdentity, d.askName, d.askNIC, d.askAddress, d.askPassword, d.confirm)
	case 1:
		return dialog.Steps(ctx, d.askKeyboard, d.askURL)
	case 2:
		return d.shutDown(ctx, "reboot")
	}
	return d.shutDown(ctx, "poweroff")
}

func (d *dialogue) warnings() (all []string) {
	if warning := d.VirtualizationWarning(); warning != "" {
		all = append(all, warning)
	}
	if !slices.ContainsFunc(d.allDisks, func(disk drives.Drive) bool { return disk.Refusal() == nil && !disk.SAN }) {
		all = append(all, "The server's own disks are missing, too small or unusable. A boot disk needs "+
			drives.SizeText(boot.MinDiskSize)+". With a RAID controller, first create a virtual disk.")
	}
	if d.NICs() == nil {
		all = append(all, "No NIC was found. Enable one in the firmware's setup.")
	}
	return all
}

func (d *dialogue) askKeyboard(ctx context.Context) error {
	page := &dialog.Page{Title: "Keyboard", Text: "Choose the layout of the server's keyboard. Type a letter to jump."}
	for i, k := range setup.Keyboards {
		page.Items = append(page.Items, k.Name)
		if k.Code == d.plan.keyboard {
			page.Selected = i
		}
	}
	page.Check = func() error {
		d.plan.keyboard = setup.Keyboards[page.Selected].Code
		err := d.LoadKeyboard(ctx, d.plan.keyboard)
		if page.Selected != 0 {
			return err
		}
		return nil // the default is the kernel's own layout, so a server without a virtual console can continue
	}
	return d.terminal.Show(ctx, page)
}

func (d *dialogue) askName(ctx context.Context) error {
	if d.plan.keep != "" {
		return dialog.ErrSkipped
	}
	return d.terminal.Show(ctx, &dialog.Page{
		Title:  "Server name",
		Text:   "This becomes the node's name in the cluster. Each server needs its own.",
		Fields: []*dialog.Field{{Label: "Name", Value: &d.plan.name, Hint: "for example node1"}},
		Check: func() error {
			d.plan.name = strings.TrimSpace(d.plan.name)
			return setup.CheckName(d.plan.name)
		},
	})
}

func (d *dialogue) askNIC(ctx context.Context) error {
	if d.plan.keep != "" {
		return dialog.ErrSkipped
	}
	return d.AskNIC(ctx, d.terminal, &d.plan.network)
}

func (d *dialogue) askAddress(ctx context.Context) error {
	if d.plan.keep != "" {
		return dialog.ErrSkipped
	}
	return setup.AskAddress(ctx, d.terminal, &d.plan.network)
}

func (d *dialogue) askPassword(ctx context.Context) (err error) {
	d.plan.passwordHash, err = setup.AskPassword(ctx, d.terminal)
	return err
}

func (d *dialogue) confirm(ctx context.Context) error {
	const title = "Ready to install"
	p := d.plan
	text := p.summary() + d.leftoverWarning()
	isRisky := func(disk drives.Drive) bool {
		return (disk.SAN || disk.Contents != nil) && (p.keep == "" || disk.Installation != p.keep)
	}
	var err error
	if slices.ContainsFunc(p.disks, isRisky) {
		err = d.confirmByTyping(ctx, title, text+"\nAll data on an erased disk is lost. This cannot be undone.")
	} else {
		err = d.terminal.Confirm(ctx, title, text, "Install")
	}
	if err != nil {
		return err
	}
	a, err := d.begin("")
	if err == nil {
		d.work.Go(func() { a.finish(d.install(ctx, p, a)) })
	}
	return err
}

func (d *dialogue) confirmByTyping(ctx context.Context, title, text string) error {
	var word string
	return d.terminal.Show(ctx, &dialog.Page{
		Title: title, Text: text, Help: "Enter: erase and install   Esc: back",
		Fields: []*dialog.Field{{Label: `Type "erase" to install`, Value: &word}},
		Check: func() error {
			if !strings.EqualFold(strings.TrimSpace(word), "erase") {
				return errors.New("type the word erase, or press Esc to go back")
			}
			return nil
		},
	})
}

func (d *dialogue) askURL(ctx context.Context) error {
	err := d.terminal.Show(ctx, &dialog.Page{
		Title: "Answer file",
		Text: "The server gets an address by DHCP, downloads the file, and installs without further questions. " +
			"In the URL, {mac} stands for a NIC's MAC address, and {serial} for the server's serial number.",
		Fields: []*dialog.Field{{Label: "URL", Value: &d.url}},
		Check: func() error {
			d.url = strings.TrimSpace(d.url)
			return answers.CheckURL(d.url)
		},
	})
	if err != nil {
		return err
	}
	from := urlSource(d.url)
	a, err := d.begin(from.name)
	if err == nil {
		d.work.Go(func() { _ = d.installAndRestart(ctx, from, a) }) // the progress has the error
	}
	return err
}
