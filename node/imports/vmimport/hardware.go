package vmimport

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/host/image"
	"quorate/internal/catalog"
	"quorate/internal/input/choice"
	"quorate/internal/message"
	"quorate/internal/rpcerr"
	"quorate/node/member"
	"quorate/node/provision/provisioner"
	"quorate/resources/vm"
	"quorate/resources/vm/foreign"
)

// override applies the caller's hardware to a description, and adds the NICs that bare disks do not specify.
func override(m *foreign.Machine, r *apipb.VmImportRequest) (err error) {
	h := cmp.Or(r.Hardware, &apipb.VmHardware{})
	word := func(key message.Text, text string, known []string) string {
		if text == "" || err != nil {
			return ""
		}
		if text, err = choice.Of(text, known); err != nil {
			err = catalog.WithCause.Err(key, err)
		}
		return text
	}
	m.MemoryMiB = cmp.Or(r.MemoryMib, m.MemoryMiB)
	if r.Cpus != 0 && int(r.Cpus) != m.CPUs {
		m.CPUs, m.Sockets = int(r.Cpus), 0
	}
	m.Sockets, m.Description = cmp.Or(int(h.Sockets), m.Sockets), cmp.Or(h.Description, m.Description)
	m.Boot = cmp.Or(word(catalog.NounBoot.With(), h.Boot, vm.BootOrders), m.Boot)
	m.System = cmp.Or(word(catalog.NounOs.With(), cmp.Or(h.Os, r.Os), vm.Systems), m.System)
	if clock := word(catalog.NounClock.With(), h.Clock, vm.Clocks); clock != "" {
		m.LocalClock = clock == vm.LocalClock
		m.ClockAssumed = false
	} else if m.ClockAssumed {
		m.LocalClock = m.System == foreign.Windows
	}
	if firmware := word(catalog.NounFirmware.With(), cmp.Or(h.Firmware, r.Firmware), vm.Firmwares); firmware != "" {
		m.UEFI, m.FirmwareAssumed = firmware == vm.UEFI, false
	}
	if h.SecureBoot != nil {
		m.SecureBoot = *h.SecureBoot
	}
	if h.Tpm != nil {
		m.TPM = *h.Tpm
	}
	dropDecided(m, r)
	m.Cards = slices.Clone(m.Cards)
	for _, c := range r.Networks {
		if m.Source == "" && c.From == "" {
			m.Cards = append(m.Cards, foreign.Card{Network: c.Network})
		}
	}
	if bus := word(catalog.NounDiskBus.With(), h.DiskBus, vm.DiskBuses); bus != "" {
		for i := range m.Disks {
			m.Disks[i].Bus = bus
		}
	}
	if model := word(catalog.NounCard.With(), h.CardModel, vm.CardModels); model != "" {
		for i := range m.Cards {
			m.Cards[i].VirtIO = model == vm.VirtIO
		}
	}
	return cmp.Or(err, overrideUUID(m, r.Uuid), overrideMACs(m.Cards, r.Macs))
}

// dropDecided removes the remarks that say what the VM gets by default, where the caller has decided otherwise.
func dropDecided(m *foreign.Machine, r *apipb.VmImportRequest) {
	for topic, isDecided := range map[foreign.Topic]bool{
		foreign.AboutSecureBoot: r.Hardware != nil && r.Hardware.SecureBoot != nil,
		foreign.AboutTPM:        !m.TPM,
		foreign.AboutMemory:     r.MemoryMib != 0,
		foreign.AboutCPUModel:   r.CpuModel != "",
	} {
		if isDecided {
			m.DropRemarks(topic)
		}
	}
}

// overrideSettings applies the caller's settings of which no description says anything.
func overrideSettings(m *member.Member, s *vm.Settings, files *importer, r *apipb.VmImportRequest) (err error) {
	h := r.Hardware
	var checked vm.Hardware
	m.DB.View(func(st *pb.State) { checked, err = provisioner.HardwareOf(h, st) })
	if err != nil {
		return err
	}
	if h.GetSecureBoot() && s.Firmware != vm.UEFI {
		return rpcerr.Invalid(catalog.SecureBootNeedsUEFI.Err())
	}
	if len(s.Disks) == 0 {
		return rpcerr.Invalid(catalog.NothingToBoot.Err(files.from.name))
	}
	s.CPUModel = provisioner.CPUModelFor(r.CpuModel)
	s.Tags = checked.Tags
	s.MaxMemoryMiB = checked.MaxMemoryMiB
	s.MaxCPUs = checked.MaxCPUs
	if err := checked.AddOtherSettings(s); err != nil {
		return rpcerr.Invalid(err)
	}
	if h.GetOnShutdown() != "" {
		if s.OnShutdown, err = choice.Of(h.GetOnShutdown(), vm.ShutdownActs); err != nil {
			return rpcerr.Invalid(catalog.OnShutdownInvalid.Err(err))
		}
	}
	if h.GetDrivers() != "" {
		s.Drivers, err = files.agent.MediumFor(h.GetDrivers(), files.root)
	}
	return err
}

// chooseBootDisk moves the disk from which the VM boots to the front, because a BIOS tries no other. That is the one with the file that
// the caller names. If the description has no boot order either, it is the first disk with a boot loader.
func chooseBootDisk(ctx context.Context, m *foreign.Machine, images []vm.Image, named string) error {
	at := 0
	switch {
	case named != "":
		var err error
		if at, err = findDisk(m.Disks, images, named); err != nil {
			return err
		}
	case m.BootDiskAssumed:
		for i, img := range images {
			if img.File == nil {
				continue
			}
			head, err := img.Head(ctx)
			if err != nil {
				return err
			}
			if head == nil && i == 0 {
				break // nothing is known against the first disk
			}
			if image.Bootable(head) {
				at = i
				break
			}
		}
		differs := func(d foreign.Disk) bool { return d.Bus != m.Disks[0].Bus || d.Controller != m.Disks[0].Controller }
		if at > 0 || slices.ContainsFunc(m.Disks, differs) {
			m.Left = append(m.Left, fmt.Sprintf("the boot order, which the files do not state: the VM boots from %s, unless --boot-disk names "+
				"another disk", cmp.Or(images[at].Name, "its first disk")))
		}
	}
	if at > 0 {
		moveToFront(m.Disks, at)
		moveToFront(images, at)
	}
	return nil
}

func moveToFront[T any](list []T, at int) {
	first := list[at]
	copy(list[1:], list[:at])
	list[0] = first
}

// findDisk returns the index of the only disk whose path, now or in the description, ends with name.
func findDisk(disks []foreign.Disk, images []vm.Image, name string) (int, error) {
	var found []int
	var files []string
	end := "/" + strings.TrimPrefix(name, "/")
	for i, d := range disks {
		if strings.HasSuffix("/"+d.File, end) || strings.HasSuffix("/"+images[i].Name, end) {
			found = append(found, i)
		}
		files = append(files, d.File)
	}
	if len(found) != 1 {
		return 0, rpcerr.Invalid(catalog.BootDiskAmbiguous.Err(name, len(found), fmt.Sprintf("%q", files)))
	}
	return found[0], nil
}

// chooseFirmware gives UEFI to a VM whose firmware is not stated, if its boot disk cannot start with a BIOS.
func chooseFirmware(ctx context.Context, m *foreign.Machine, images []vm.Image) error {
	if !m.FirmwareAssumed || len(images) == 0 || images[0].File == nil {
		return nil
	}
	head, err := images[0].Head(ctx)
	m.UEFI = image.NeedsUEFI(head)
	if head == nil {
		m.Left = append(m.Left, "the firmware, which neither the description nor the packed disk tells: the VM has a BIOS, unless you add "+
			"--firmware uefi")
	}
	return err
}

// chooseSystem recognises Windows by its boot disk, because Hyper-V does not record the guest's system.
func chooseSystem(ctx context.Context, m *foreign.Machine, images []vm.Image) error {
	if m.Source != foreign.HyperV || m.System != "" || len(images) == 0 || images[0].File == nil {
		return nil
	}
	head, err := images[0].Head(ctx)
	if image.LooksLikeWindows(head) {
		m.System = foreign.Windows
		m.LocalClock = m.LocalClock || m.ClockAssumed
	} else {
		m.Left = append(m.Left, "the guest's system, which Hyper-V does not record: for Windows add --os windows, or its clock is wrong")
	}
	return err
}
