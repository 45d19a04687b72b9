package main

import (
	"strings"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"quorate/cluster/api/apipb"
)

// setHardwareFlags are the flags of vm set for the virtual hardware, and for freezing.
type setHardwareFlags struct {
	firmware, clock, machineType, freeze   string
	secureBoot, tpm, devices, certificates bool
	freezeEvery                            time.Duration
}

func (h *setHardwareFlags) add(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&h.firmware, "firmware", "", "`bios` or uefi; the guest must be installed for it")
	f.BoolVar(&h.secureBoot, "secure-boot", false, "with uefi, start only signed systems; --secure-boot=false switches that off")
	f.BoolVar(&h.certificates, "update-certificates", false, "add the Secure Boot certificates that new VMs get")
	f.BoolVar(&h.tpm, "tpm", false, "add a TPM 2.0; --tpm=false removes it, and keeps its keys")
	f.StringVar(&h.clock, "clock", "", "`time` of its hardware clock: utc or local")
	f.StringVar(&h.machineType, "machine-type", "", "version of the virtual hardware: latest, or a QEMU `type` such as pc-q35-9.2")
	f.BoolVar(&h.devices, "upgrade-devices", false, "add the devices that new VMs get: a generation ID and a tablet")
	f.StringVar(&h.freeze, "freeze", "", "when backups and replicas freeze the guest's file systems: `auto`, always or never")
	f.DurationVar(&h.freezeEvery, "freeze-every", 0, "with auto, the `time` between two freezes for a replica; 0: the default, 1h")
	for _, flag := range []string{"firmware", "clock", "freeze", "machine-type"} {
		complete(cmd, flag, cobra.FixedCompletions(wordLists[flag].words, cobra.ShellCompDirectiveNoFileComp))
	}
}

// request returns the change that the flags describe, or nil if there is none.
func (h *setHardwareFlags) request(cmd *cobra.Command) *apipb.VmSetHardware {
	r := &apipb.VmSetHardware{
		Firmware: ifGiven(cmd, "firmware", h.firmware), SecureBoot: ifGiven(cmd, "secure-boot", h.secureBoot), Tpm: ifGiven(cmd, "tpm", h.tpm),
		Clock: ifGiven(cmd, "clock", h.clock), MachineType: ifGiven(cmd, "machine-type", h.machineType), Freeze: ifGiven(cmd, "freeze", h.freeze),
		FreezeEveryMs: ifGiven(cmd, "freeze-every", h.freezeEvery.Milliseconds()), UpgradeDevices: h.devices, UpdateCertificates: h.certificates,
	}
	if proto.Size(r) == 0 {
		return nil
	}
	return r
}

// ifGiven returns the value of a flag, or nil if the flag was not given.
func ifGiven[T any](cmd *cobra.Command, flag string, value T) *T {
	if !cmd.Flags().Changed(flag) {
		return nil
	}
	return &value
}

// certificateRows returns the table rows for a VM's Secure Boot certificates, which may be nil.
func certificateRows(c *apipb.SecureBootCertificates) []table.Row {
	if c.GetFault() != "" {
		return []table.Row{row("Secure Boot db", "not known: "+c.Fault)}
	} else if c == nil {
		return nil
	}
	rows := []table.Row{row("Secure Boot db", strings.Join(c.Db, ", ")), row("Secure Boot KEK", strings.Join(c.Kek, ", "))}
	if len(c.Missing) > 0 {
		rows = append(rows, row("Secure Boot lacks", strings.Join(c.Missing, ", ")+"; see \"Secure Boot certificates\" in windows.md"))
	}
	return rows
}
