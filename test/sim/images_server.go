package sim

import (
	"context"
	"errors"
	"strconv"
	"time"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/host/boot"
	"quorate/host/boot/osimage"
)

// bootDisks model package boot. The fields of the trial are those of boot.Status.
type bootDisks struct {
	kept, previous, tried *osimage.Manifest
	trial, note           string
	stage                 boot.Stage
	limit, bootedAt       time.Duration
}

func newImage(id, version string) *osimage.Manifest {
	return &osimage.Manifest{ID: id, Version: version, Format: cluster.Format, BuiltMS: epoch.UnixMilli()}
}

func describeImage(m *osimage.Manifest) *pb.NodeImage {
	return &pb.NodeImage{Id: m.ID, Version: m.Version, Format: m.Format, BuiltMs: m.BuiltMS}
}

func (b *bootDisks) running() *osimage.Manifest {
	if b.stage == boot.Trying {
		return b.tried
	}
	return b.kept
}

func (n *node) runsImage(version string) bool { return n.images.running().Version == version }

// withImage adds the facts that only the runs with images report.
func (n *node) withImage(facts *pb.NodeFacts) *pb.NodeFacts {
	if n.w.changesImages() {
		facts.BootId, facts.Image = strconv.Itoa(n.boots), describeImage(n.images.running())
	}
	return facts
}

// bootImage does what GRUB and the initrd do.
func (n *node) bootImage() {
	b, boots := &n.images, n.boots
	b.bootedAt = n.mono()
	switch {
	case b.stage == boot.Trying, b.stage == boot.Armed && b.tried.Version == damagedImage:
		b.stage = boot.FellBack
		n.w.done.ImagesUndone++
	case b.stage == boot.Armed:
		b.stage = boot.Trying
		n.w.e.after(n.real(b.limit), nil, func() {
			if b.stage == boot.Trying {
				n.resetBoot(boots)
			}
		})
	}
}

// resetBoot restarts the server, unless that boot has ended already.
func (n *node) resetBoot(boots int) {
	if n.powered && n.boots == boots {
		n.powerOff()
		n.w.e.after(n.w.e.between(time.Second, 10*time.Second), nil, n.powerOn)
	}
}

// serverImages is agent.World.Images.
type serverImages struct{ *node }

func (s serverImages) Status() (boot.Status, error) {
	b := &s.images
	return boot.Status{Running: *b.running(), Previous: b.previous, Trial: b.trial, Stage: b.stage, Note: b.note}, nil
}

// write changes the boot disks, with time for a fault before and after.
func (s serverImages) write(change func(*bootDisks)) error {
	s.w.e.sleep(s.w.e.between(time.Millisecond, 2*time.Second))
	if s.disk.full {
		return errors.New("the disk is full")
	}
	change(&s.images)
	s.w.e.sleep(s.w.e.between(time.Millisecond, time.Second))
	return nil
}

func (s serverImages) Arm(_ context.Context, trial string, change *pb.ImageChange, limit time.Duration) error {
	if change.Upload != "" {
		s.images.previous = nil
	} else if s.images.previous == nil || s.images.previous.ID != change.Target.Id {
		return errors.New("the image is not the previous one")
	}
	return s.write(func(b *bootDisks) {
		b.tried, b.limit = newImage(change.Target.Id, change.Target.Version), limit
		b.trial, b.note, b.stage = trial, "", boot.Armed
	})
}

func (s serverImages) Annotate(_, note string) error {
	s.images.note = note
	return nil
}

func (s serverImages) Keep(context.Context, string) error {
	return s.write(func(b *bootDisks) {
		if b.stage == boot.Trying {
			b.kept, b.previous, b.stage = b.tried, b.kept, boot.Kept
			s.w.done.ImagesKept++
		}
	})
}

func (s serverImages) Disarm(context.Context) error {
	return s.write(func(b *bootDisks) { b.stage = boot.FellBack })
}

func (s serverImages) Reboot(context.Context) error {
	boots := s.boots
	s.w.e.after(s.w.e.between(0, time.Second), nil, func() { s.resetBoot(boots) })
	return nil
}

func (serverImages) CloseWayBack(context.Context, uint32) error { return nil }

func (s serverImages) Uptime() time.Duration { return s.mono() - s.images.bootedAt }

// KernelPaths is empty, because the simulated LUNs are not devices of a kernel.
func (serverImages) KernelPaths() map[string]uint32 { return nil }

func (s serverImages) NICs() (uint32, map[string]uint32) {
	if s.runsImage(imageWithoutNIC) {
		return 1, nil
	}
	return 2, nil
}

func (s serverImages) PassingVLANs(context.Context, []*pb.BridgeVlans) ([]*pb.BridgeVlans, error) {
	s.w.e.sleep(time.Second)
	if s.runsImage(imageWithoutVLAN) {
		return nil, nil
	}
	return []*pb.BridgeVlans{{Bridge: "br0", Ids: []uint32{20}}}, nil
}

func (s serverImages) MigrateProbe(context.Context) error {
	s.w.e.sleep(time.Second)
	if s.runsImage(imageWithOtherQEMU) {
		return errors.New("QEMU refuses the stream")
	}
	return nil
}
