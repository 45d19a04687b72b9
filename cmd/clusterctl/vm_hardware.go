package main

import (
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
)

// hardwareFlags are the flags for the hardware of a new VM.
type hardwareFlags struct {
	req             apipb.VmHardware
	secureBoot, tpm bool
	growth          growthFlags
}

// add adds the flags to a command.
func (h *hardwareFlags) add(a *app, cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&h.req.Os, "os", "", "the guest's operating `system`, which determines the hardware defaults: linux, windows or other")
	f.StringVar(&h.req.Firmware, "firmware", "", "bios or uefi (default: bios, uefi for Windows)")
	f.BoolVar(&h.secureBoot, "secure-boot", false, "with uefi, start only signed systems (default: for Windows)")
	f.BoolVar(&h.tpm, "tpm", false, "add a TPM 2.0 (default: for Windows)")
	f.StringVar(&h.req.DiskBus, "disk-bus", "", "bus of the disk: virtio, scsi or sata (default: virtio, sata for Windows)")
	f.StringVar(&h.req.CardModel, "card", "", "`model` of the NICs: virtio or e1000e (default: virtio, e1000e for Windows)")
	f.StringVar(&h.req.Clock, "clock", "", "`time` of its hardware clock: utc or local (default: utc, local for Windows)")
	f.Int32Var(&h.req.Sockets, "sockets", 0, "`number` of sockets that the vCPUs are divided among (default: one socket)")
	f.StringVar(&h.req.Drivers, "drivers", "", "uploaded ISO image or `file` for a second CD drive, such as virtio-win.iso")
	f.StringVar(&h.req.Boot, "boot", "", "first boot device: disk, cd or network (default: disk, or the ISO image while the disk is empty)")
	f.StringVar(&h.req.OnShutdown, "on-shutdown", "", "what the cluster does when the guest shuts itself down: "+
		"restart or stay-off (default: restart)")
	f.StringVar(&h.req.Description, "description", "", "`text` that describes the VM")
	f.StringArrayVar(&h.req.Tags, "tag", nil, "`word` to find the VM by; can be repeated")
	h.growth.add(cmd)
	for _, flag := range []string{"os", "firmware", "disk-bus", "card", "clock", "boot", "on-shutdown"} {
		complete(cmd, flag, cobra.FixedCompletions(wordLists[flag].words, cobra.ShellCompDirectiveNoFileComp))
	}
	complete(cmd, "drivers", a.mediaNames(cobra.ShellCompDirectiveDefault))
}

// request returns the hardware given by the flags, or nil if no flag was given.
func (h *hardwareFlags) request(a *app, cmd *cobra.Command) (*apipb.VmHardware, error) {
	given := false
	for _, flag := range []string{
		"os", "firmware", "secure-boot", "tpm", "disk-bus", "card", "clock", "sockets", "drivers", "boot", "on-shutdown", "description", "tag",
		"max-memory", "max-cpus",
	} {
		given = given || cmd.Flags().Changed(flag)
	}
	if !given {
		return nil, nil
	}
	if cmd.Flags().Changed("secure-boot") {
		h.req.SecureBoot = &h.secureBoot
	}
	if cmd.Flags().Changed("tpm") {
		h.req.Tpm = &h.tpm
	}
	h.req.MaxMemoryMib, h.req.MaxCpus = h.growth.memoryMiB.orZero(), int32(h.growth.cpus.orZero())
	var err error
	h.req.Drivers, err = a.fileOrMedium(h.req.Drivers)
	return &h.req, err
}
