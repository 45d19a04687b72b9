package boot

import (
	"fmt"

	"quorate/host/boot/osimage"
)

// Stage is how far a trial has come.
type Stage int

// The stages of a trial. The zero value means that there has been none.
const (
	// Armed means that the next boot tries the image.
	Armed Stage = iota + 1
	// Trying means that the image runs, and that the next boot returns to the kept one.
	Trying
	// Kept means that the server boots the image from now on.
	Kept
	// FellBack means that the image was not kept.
	FellBack
)

// Status describes the images of a server.
type Status struct {
	Running osimage.Manifest
	// Previous is the image to which the server can go back, or nil.
	Previous *osimage.Manifest
	// Trial is the name of the latest trial, which the other fields describe.
	Trial string
	Stage Stage
	// Started means that the image came as far as starting its services.
	Started bool
	// Note is the latest text of Annotate.
	Note string
}

// ledger is what the boot disks should have. The previous image reads it too, so fields can only be added.
type ledger struct {
	// Images has the image of each slot. A slot that is being written has none.
	Images map[role]osimage.Manifest
	// Kept is the slot that boots.
	Kept role
	// WayBack means that the other slot has an image that was kept before.
	WayBack bool
	Trial   trial
}

// trial is one boot of the slot that is not the kept one.
type trial struct {
	Name string
	// ArmedIn is the ID of the boot that precedes it.
	ArmedIn      string
	LimitSeconds int
	Started      bool
	Note         string
	// Outcome is Kept or FellBack, once that is known.
	Outcome Stage
}

// thisBoot is what GRUB has started.
type thisBoot struct {
	id      string
	image   osimage.Manifest
	isTrial bool
	// isChosen means that someone has chosen the previous version in GRUB's menu.
	isChosen bool
}

func (l *ledger) spare() role {
	if l.Kept == slotA {
		return slotB
	}
	return slotA
}

// stage needs nothing that this boot has written, so it is right on a full disk too.
func (l *ledger) stage(now thisBoot) Stage {
	switch {
	case l.Trial.Name == "" || l.Trial.Outcome != 0:
		return l.Trial.Outcome
	case now.id == l.Trial.ArmedIn:
		return Armed
	case now.isTrial && now.image == l.Images[l.spare()]:
		return Trying
	}
	return FellBack
}

func (l *ledger) status(now thisBoot) Status {
	status := Status{Running: now.image, Trial: l.Trial.Name, Stage: l.stage(now), Started: l.Trial.Started, Note: l.Trial.Note}
	if status.Stage == Trying {
		status.Previous = new(l.Images[l.Kept])
	} else if l.WayBack {
		status.Previous = new(l.Images[l.spare()])
	}
	return status
}

// recordBoot notes what has become of the trial, or that the previous version was chosen.
func (l *ledger) recordBoot(now thisBoot) {
	if stage := l.stage(now); stage == Trying {
		l.Trial.Started = true
	} else if stage == FellBack {
		l.Trial.Outcome = FellBack
	}
	if now.isChosen && l.WayBack && now.image == l.Images[l.spare()] {
		l.Kept = l.spare()
	}
}

// variables returns what grub.cfg reads.
func (l *ledger) variables(now thisBoot) []byte {
	lines := fmt.Sprintf("kept=%d\n", l.Kept.number())
	if l.WayBack {
		lines += fmt.Sprintf("previous=%d\n", l.spare().number())
	}
	if l.stage(now) == Armed {
		lines += fmt.Sprintf("trial=%d\nlimit=%d\n", l.spare().number(), l.Trial.LimitSeconds)
	}
	return environmentBlock(lines)
}
