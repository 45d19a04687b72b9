package boot

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"

	"quorate/host/boot/osimage"
)

var (
	errInTrial   = errors.New("this server is trying an image: wait until the update has ended")
	errNoWayBack = errors.New("this server has no previous version: install an update file")
)

// Status reads only small files.
func (s System) Status() (Status, error) {
	l, now, err := s.load()
	if err != nil {
		return Status{}, err
	}
	return l.status(now), nil
}

// Try writes an update file beside the kept image, and has the next boot start it once. The file "" is the previous image.
// The server resets itself unless Keep is called within the limit after that boot.
func (s System) Try(ctx context.Context, name, file string, limit time.Duration) error {
	return s.change(func(l *ledger, now thisBoot) error {
		switch {
		case name == "" || limit < time.Second:
			return fmt.Errorf("a trial needs a name and a time limit, and has %q and %v", name, limit)
		case l.stage(now) == Trying:
			return errInTrial
		case file == "" && !l.WayBack:
			return errNoWayBack
		case file != "":
			if err := s.fillSpare(ctx, l, now, file); err != nil {
				return err
			}
		}
		l.Trial = trial{Name: name, ArmedIn: now.id, LimitSeconds: int(limit.Seconds())}
		return s.commit(ctx, l, now)
	})
}

func (s System) fillSpare(ctx context.Context, l *ledger, now thisBoot, file string) error {
	image, err := s.verify(file)
	if err != nil {
		return err
	}
	if image.ID == l.Images[l.Kept].ID {
		return fmt.Errorf("this server already has the image %s: restart it if it runs another", image.ID)
	}
	delete(l.Images, l.spare())
	l.WayBack = false
	l.Trial = trial{}
	if err := s.commit(ctx, l, now); err != nil {
		return err
	}
	l.Images[l.spare()] = image
	return s.onEachDisk(func(d drive) error { return s.writeSlot(ctx, d.partitions[l.spare()], file, image) })
}

func (s System) verify(file string) (osimage.Manifest, error) {
	keys, err := s.Keys()
	if err != nil {
		return osimage.Manifest{}, err
	}
	f, err := os.Open(file)
	if err != nil {
		return osimage.Manifest{}, err
	}
	defer f.Close()
	return osimage.Verify(f, keys)
}

// Annotate stores a text that the kept image can read after the trial.
func (s System) Annotate(name, note string) error {
	return s.change(func(l *ledger, _ thisBoot) error {
		if l.Trial.Name != name {
			return fmt.Errorf("%q is not the latest trial of an image", name)
		}
		l.Trial.Note = note
		return s.save(l)
	})
}

// Keep makes the image in trial the one that boots. It can be repeated.
func (s System) Keep(ctx context.Context, name string) error {
	return s.change(func(l *ledger, now thisBoot) error {
		stage := l.stage(now)
		if l.Trial.Name != name || stage != Trying && stage != Kept {
			return fmt.Errorf("the trial %q of an image is not running", name)
		}
		if stage == Trying {
			l.Kept = l.spare()
			l.WayBack = true
			l.Trial.Outcome = Kept
		}
		// The deadline ends first: once the ledger says Kept, the node may get VMs.
		if err := s.endDeadline(); err != nil {
			return err
		}
		return s.commit(ctx, l, now)
	})
}

func (s System) endDeadline() error {
	pipe, err := os.OpenFile(s.Root+deadlinePipe, os.O_WRONLY|syscall.O_NONBLOCK, 0)
	if errors.Is(err, syscall.ENXIO) || errors.Is(err, os.ErrNotExist) { // no process reads it: fifo(7)
		return nil
	} else if err != nil {
		return err
	}
	_, err = pipe.WriteString("kept\n")
	return errors.Join(err, pipe.Close())
}

// Disarm ends a trial whose boot has not begun.
func (s System) Disarm(ctx context.Context) error {
	return s.change(func(l *ledger, now thisBoot) error {
		if l.stage(now) != Armed {
			return nil
		}
		l.Trial.Outcome = FellBack
		return s.commit(ctx, l, now)
	})
}

// StartPrevious has the server boot its previous image from now on, without a trial.
func (s System) StartPrevious(ctx context.Context) error {
	return s.change(func(l *ledger, now thisBoot) error {
		stage := l.stage(now)
		if stage != Trying && !l.WayBack {
			return errNoWayBack
		}
		if stage == Armed || stage == Trying {
			l.Trial.Outcome = FellBack
		}
		if now.image == l.Images[l.Kept] {
			l.Kept = l.spare()
		}
		if previous := l.Images[l.Kept]; !s.hasIntactCopy(l.Kept, previous) {
			return fmt.Errorf("no boot disk has an intact copy of version %s: install its update file instead", previous.Version)
		}
		return s.commit(ctx, l, now)
	})
}

// CloseWayBack forgets the previous image if it cannot read a database format.
func (s System) CloseWayBack(ctx context.Context, format uint32) error {
	return s.change(func(l *ledger, now thisBoot) error {
		if !l.WayBack || l.Images[l.spare()].Format >= format {
			return nil
		}
		l.WayBack = false
		return s.commit(ctx, l, now)
	})
}

// Start runs at each boot, before the cluster's daemons. mustReboot means that an outdated disk has started the wrong image.
func (s System) Start(ctx context.Context) (mustReboot bool, err error) {
	err = s.change(func(l *ledger, now thisBoot) error {
		l.recordBoot(now)
		saveErr := s.save(l)
		repaired, err := s.updateDisks(ctx, l, now)
		// Without a repair, the next boot would be the same as this one.
		mustReboot = now.image != l.Images[l.Kept] && l.stage(now) != Trying && (repaired || now.isTrial)
		return errors.Join(saveErr, err)
	})
	return mustReboot, err
}
