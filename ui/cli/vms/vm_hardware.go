package vms

import (
	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"quorate/cluster/api/apipb"
	"quorate/resources/vm/vmsetting"
	"quorate/ui/cli/kit"
)

// hardwareFlags are the flags for a new VM: its settings, and the kinds of its devices.
type hardwareFlags struct {
	settings           settingFlags
	diskBus, cardModel string
}

// add adds the flags to a command that sends such a request.
func (h *hardwareFlags) add(a *kit.App, cmd *cobra.Command, request proto.Message, help func(vmsetting.Setting) string) {
	h.settings.add(a, cmd, request, help)
	cmd.Flags().StringVar(&h.diskBus, "disk-bus", "", "bus of the disk: virtio, scsi or sata (default: virtio, sata for Windows)")
	cmd.Flags().StringVar(&h.cardModel, "card", "", "`model` of the NICs: virtio or e1000e (default: virtio, e1000e for Windows)")
	for _, flag := range []string{"disk-bus", "card"} {
		kit.CompleteFlag(cmd, flag, cobra.FixedCompletions(kit.WordLists[flag].Words, cobra.ShellCompDirectiveNoFileComp))
	}
}

// devices returns the hardware with the kinds of the devices, or nil if none was given.
func (h *hardwareFlags) devices() *apipb.VmHardware {
	if h.diskBus == "" && h.cardModel == "" {
		return nil
	}
	return &apipb.VmHardware{DiskBus: h.diskBus, CardModel: h.cardModel}
}
