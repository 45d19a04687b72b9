package answer

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/shell"
	"quorate/migration"
)

// addHardwareInfo adds a VM's machine type and the devices that it lacks to out.
func addHardwareInfo(s *pb.State, g *pb.Group, out *apipb.GroupInfo) {
	if cluster.FormatOf(s) < cluster.DevicesFormat { // the commands that help do not work yet
		return
	}
	now := g.Status.GetSize()
	next := cmp.Or(g.Status.GetNext(), now)
	out.MachineType, out.MissingDevices = next.GetMachineType(), next.GetMissingDevices()
	out.MachineTypeFault = cluster.MachineTypeFault(s, out.MachineType)
	if len(out.MissingDevices) == 0 && len(now.GetMissingDevices()) > 0 {
		out.MissingDevices, out.DevicesPending = now.MissingDevices, true
	}
}

// hardwareProblems warns of Windows VMs without the devices that they need, and of outdated machine types.
func hardwareProblems(groups []*apipb.GroupInfo, add problemAdder) {
	outdated := map[string][]string{}
	for _, g := range groups {
		if g.MachineTypeFault != "" {
			outdated[g.MachineTypeFault] = append(outdated[g.MachineTypeFault], g.Name)
		}
		if len(g.MissingDevices) == 0 {
			continue
		}
		means := "Without a generation ID, a revert or restore can damage Active Directory. Without a tablet, the mouse is hard to use."
		remedy := "Add the devices, then stop and start the VM: clusterctl vm set " + shell.Quote(g.Name) + " --upgrade-devices"
		if g.DevicesPending {
			remedy = "Its settings have them already. Stop and start it: clusterctl vm stop " + shell.Quote(g.Name)
		}
		add(Weak, "devices", g.Name, "the Windows VM "+g.Name+" has no "+strings.Join(g.MissingDevices, " and no "), means, remedy)
	}
	for _, fault := range slices.Sorted(maps.Keys(outdated)) {
		names, subject := outdated[fault], ""
		if len(names) == 1 {
			subject = names[0]
		}
		add(Weak, "machine-type", subject, fault+", used by "+migration.Some(names),
			"A VM cannot run on a QEMU that lacks its type, and later versions of QEMU remove deprecated types.",
			"Raise the type of each VM, then stop and start it: clusterctl vm set "+shell.Quote(names[0])+" --machine-type latest")
	}
}
