package screen

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"

	"quorate/host/system/child"
	"quorate/ui/appliance/dialog"
	"quorate/ui/appliance/setup"
)

const drainNote = "In a cluster the server is drained first: its VMs migrate, or are saved if they cannot."

// showMenu returns an error when the screen must be locked again.
func (s *screen) showMenu(ctx context.Context) error {
	page := &dialog.Page{Title: "Menu", Text: "Everything else is in the web console.", Help: "Up/Down: move   Enter: choose   Esc: lock"}
	for {
		sshLabel, switchSSH := "Turn SSH on", s.enableSSH
		if s.isSSHOn(ctx) {
			sshLabel, switchSSH = "Turn SSH off", s.disableSSH
		}
		actions := []struct {
			label string
			run   func(context.Context) error
		}{
			{"Repair the network", s.repairNetwork},
			{"Start the previous version", s.startPrevious},
			{sshLabel, switchSSH},
			{"Open a shell", s.openShell},
			{"Change root's password", s.changePassword},
			{"Restart", func(ctx context.Context) error { return s.confirmShutdown(ctx, "Restart", "reboot") }},
			{"Switch off", func(ctx context.Context) error { return s.confirmShutdown(ctx, "Switch off", "poweroff") }},
			{"Lock", func(context.Context) error { return dialog.ErrInterrupted }},
		}
		page.Items = nil
		for i, action := range actions {
			page.Items = append(page.Items, fmt.Sprintf("%d  %s", i+1, action.label))
		}
		if err := s.terminal.Show(ctx, page); err != nil {
			return err
		}
		err := actions[page.Selected].run(ctx)
		if err == nil || errors.Is(err, dialog.ErrBack) {
			continue
		}
		if !errors.Is(err, dialog.ErrInterrupted) && ctx.Err() == nil {
			err = s.terminal.Tell(ctx, actions[page.Selected].label+": failed", dialog.Sentence(err))
		}
		if err != nil {
			return err
		}
	}
}

func (s *screen) isSSHOn(ctx context.Context) bool {
	return s.Run(ctx, "systemctl", "is-enabled", "ssh.service") == nil || s.Run(ctx, "systemctl", "is-active", "ssh.service") == nil
}

func (s *screen) enableSSH(ctx context.Context) error {
	return s.switchSSH(ctx, "enable", "SSH is on", "Root can log in with the password, also after a restart.")
}

func (s *screen) disableSSH(ctx context.Context) error {
	return s.switchSSH(ctx, "disable", "SSH is off", "Sessions that are open continue.")
}

func (s *screen) switchSSH(ctx context.Context, verb, title, text string) error {
	s.terminal.Busy("SSH", "Changing the service.")
	if err := s.Run(ctx, "systemctl", verb, "--now", "ssh.service"); err != nil {
		return err
	}
	if err := s.Run(ctx, "sync", "--file-system", "/etc/systemd/system"); err != nil {
		return err
	}
	return s.terminal.Tell(ctx, title, text)
}

func (s *screen) changePassword(ctx context.Context) error {
	hash, err := setup.AskPassword(ctx, s.terminal)
	if err != nil {
		return err
	}
	if err := s.SetPassword(hash); err != nil {
		return err
	}
	return s.terminal.Tell(ctx, "The password is changed", "The other servers keep their own passwords.")
}

func (s *screen) startPrevious(ctx context.Context) error {
	status, err := s.images.Status()
	if err != nil {
		return err
	}
	if status.Previous == nil {
		return s.terminal.Tell(ctx, "There is no previous version", "There is one after an update, until the cluster's database is upgraded.")
	}
	text := fmt.Sprintf("Running    %s\nPrevious   %s\n\nThe server restarts, and then stays at the previous version. %s",
		imageText(status.Running.Version, status.Running.BuiltMS), imageText(status.Previous.Version, status.Previous.BuiltMS), drainNote)
	if err := s.terminal.Confirm(ctx, "Start the previous version?", text, "Restart with the previous version"); err != nil {
		return err
	}
	s.terminal.Busy("Previous version", "Preparing the boot disks.")
	if err := s.images.StartPrevious(ctx); err != nil {
		return err
	}
	return s.shutDown(ctx, "reboot")
}

func (s *screen) confirmShutdown(ctx context.Context, label, verb string) error {
	if err := s.terminal.Confirm(ctx, label+" the server?", drainNote, label); err != nil {
		return err
	}
	return s.shutDown(ctx, verb)
}

func (s *screen) shutDown(ctx context.Context, verb string) error {
	s.terminal.Busy("Shutting down", drainNote)
	if err := s.Run(ctx, "systemctl", verb); err != nil {
		return err
	}
	<-ctx.Done()
	return ctx.Err()
}

// openShell locks the screen afterwards, because the shell may have ended for being idle (bash(1), TMOUT).
func (s *screen) openShell(ctx context.Context) error {
	shell := exec.CommandContext(ctx, s.Root+"/usr/bin/bash", "--login")
	shell.Dir = s.Root + "/root"
	shell.Env = []string{"HOME=/root", "USER=root", "LOGNAME=root", "SHELL=/bin/bash", "LANG=C.UTF-8", "TMOUT=900"}
	shell.Env = append(shell.Env, "TERM="+os.Getenv("TERM"))
	shell.Stdin, shell.Stdout, shell.Stderr = os.Stdin, os.Stdout, os.Stdout // the service's standard error may be the journal
	shell.Cancel = func() error { return shell.Process.Signal(syscall.SIGHUP) }
	err := s.terminal.Lend(func() error {
		fmt.Println("Type exit to return. The shell ends after 15 minutes without a command.")
		err := child.Run(shell)
		if shell.ProcessState == nil {
			return err
		}
		return nil // the exit status is that of the user's last command
	})
	if err != nil {
		return err
	}
	return dialog.ErrInterrupted
}
