package installer

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"quorate/ui/appliance/dialog"
)

// watch shows the latest attempt until its stage changes, or the user responds.
func (d *dialogue) watch(ctx context.Context) error {
	p := d.currentProgress()
	d.terminal.Interrupt = func(time.Duration) bool {
		now := d.currentProgress()
		return now.Number != p.Number || now.Stage != p.Stage
	}
	switch p.Stage {
	case working:
		page := &dialog.Page{Title: "Installing", Help: "Please wait"}
		page.Refresh = func() { page.Text = d.currentProgress().workingText() }
		return d.terminal.Show(ctx, page)
	case installed:
		return d.offerRestart(ctx, p)
	case repeated:
		page := &dialog.Page{
			Title: "Already installed",
			Text: "The answer file (" + p.Source + ") has installed this server before. No disk was changed.\n\n" +
				"Remove the installation medium and restart. To install again, for example after a power cut during the installation, " +
				"give the file a new line such as `revision: 2`.",
			Items: []string{"Restart", "Open the installer"},
		}
		if err := d.terminal.Show(ctx, page); err != nil {
			return err
		} else if page.Selected == 0 {
			return d.shutDown(ctx, "reboot")
		}
	default:
		if err := d.terminal.Tell(ctx, "The installation has failed", p.failureText()); err != nil {
			return err
		}
	}
	d.dismissed = p.Number
	return nil
}

func (p progress) workingText() string {
	const barWidth = 64
	text := p.Summary
	if p.Source != "" {
		text = "Answers   " + p.Source + "\n" + text
	}
	done := p.Percent * barWidth / 100
	text += fmt.Sprintf("\n[%s%s] %d%%\n\n", strings.Repeat("#", done), strings.Repeat(".", barWidth-done), p.Percent)
	if p.Step != "" {
		text += dialog.Sentence(errors.New(p.Step))
	}
	return text
}

func (p progress) failureText() string {
	text := "No disk was changed."
	if p.HasWritten {
		text = "The chosen disks may have been changed, and may not boot."
	}
	if p.Source != "" {
		text += " To retry the answer file (" + p.Source + "), insert its medium or enter its URL again."
	}
	return text + "\n\n- " + strings.ReplaceAll(p.Faults, "\n", "\n- ") + "\n\n" + p.Inventory
}

func (d *dialogue) offerRestart(ctx context.Context, p progress) error {
	text := "Remove the installation medium, and press Enter to restart."
	if p.Source != "" {
		text = "The server restarts in a few seconds. Remove the installation medium."
	}
	text += "\n\nThis screen then shows the address of the web console, and the claim code with which you set up the cluster there."
	if err := d.terminal.Show(ctx, &dialog.Page{Title: "Quorate is installed", Text: text, Help: "Enter: restart"}); err != nil {
		return err
	}
	return d.shutDown(ctx, "reboot")
}

func (d *dialogue) shutDown(ctx context.Context, verb string) error {
	d.terminal.Busy("Shutting down", "")
	if err := d.Run(ctx, "systemctl", verb); err != nil {
		return d.terminal.Tell(ctx, "The server does not shut down", dialog.Sentence(err))
	}
	<-ctx.Done()
	return ctx.Err()
}
