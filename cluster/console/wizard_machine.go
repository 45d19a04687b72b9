package console

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/internal/quantity"
	"quorate/internal/shell"
)

var newMachine = wizard{
	title: "New VM", intro: "The VM gets a disk on a shared volume. If it is highly available, the cluster keeps it running.",
	fields: func(a viewRequest, _ input) ([]field, error) {
		volumes := volumesOf(a)
		if len(volumes) == 0 {
			return nil, errNoVolume
		}
		isos, err := mediaOf(a, "iso")
		if err != nil {
			return nil, err
		}
		images, err := mediaOf(a, "qcow2", "raw", "vmdk", "vhdx")
		none := option{Text: a.T("none")}
		return []field{
			{Name: "name", Label: "Name", Kind: "text", Must: true},
			choose(field{Name: "os", Label: "System", Hint: "Determines the hardware defaults."}, option{Value: "linux", Text: "Linux"},
				option{Value: "windows", Text: "Windows"}, option{Value: "other", Text: a.T("another one")}),
			choose(field{Name: "volume", Label: "Volume"}, volumes...),
			{Name: "memory", Label: "Memory", Kind: "text", Value: "4 GiB", Must: true},
			{Name: "cpus", Label: "CPUs", Kind: "text", Value: "2", Must: true},
			{Name: "disk", Label: "Disk", Hint: "The disk is thin provisioned.", Kind: "text", Value: "40 GiB", Must: true},
			choose(field{Name: "iso", Label: "ISO image", Hint: "Add media with `clusterctl media add`."}, append([]option{none}, isos...)...),
			choose(field{Name: "image", Label: "Image for the disk"}, append([]option{none}, images...)...),
			choose(field{Name: "network", Label: "Network"}, networksOf(a)...),
			{Name: "protect", Label: "Make it highly available", Kind: "tick", Value: "yes"},
			{Name: "start", Label: "Start it", Kind: "tick", Value: "yes"},
		}, err
	},
	check: func(a viewRequest, in input) (plan, error) {
		r, err := machineOf(in)
		if err != nil {
			return plan{}, err
		}
		for _, g := range a.Status.Groups {
			if strings.EqualFold(g.Name, r.Name) {
				return plan{}, fault("there is a VM or group %s already: choose another name", g.Name)
			}
		}
		words := []string{
			"vm create", shell.Quote(r.Name), "--os", r.Hardware.Os, "--volume", shell.Quote(r.Volume), "--memory", exactSize(r.MemoryMib << 20),
			"--cpus", strconv.Itoa(int(r.Cpus)), "--disk-size", exactSize(r.DiskSize),
		}
		facts := []fact{
			{a.T("Memory"), quantity.Text(r.MemoryMib << 20)},
			{a.T("CPUs"), strconv.Itoa(int(r.Cpus))},
			{a.T("Disk"), quantity.Text(r.DiskSize) + ", " + r.Volume},
		}
		for _, x := range []struct{ label, flag, value string }{
			{"ISO image", "--iso", r.Iso}, {"Image for the disk", "--image", r.Image}, {"Network", "--network", in.get("network")},
		} {
			if x.value != "" {
				words = append(words, x.flag, shell.Quote(x.value))
				facts = append(facts, fact{a.T(x.label), x.value})
			}
		}
		text := command(words...)
		if in.get("protect") != "" {
			text += "\n" + protectCommands(r.Name, r.Volume, in.get("start") != "")
		} else if in.get("start") != "" {
			return plan{}, fault("the cluster starts only VMs that are highly available: choose both, or do not start it")
		}
		facts = append(facts, fact{a.T("Make it highly available"), a.yesOrNo(in.get("protect"))},
			fact{a.T("Start it"), a.yesOrNo(in.get("start"))})
		return plan{Title: a.T("Create %s?", r.Name), Facts: facts, Command: text}, nil
	},
	do: func(ctx context.Context, api service, in input, tell func(phrase)) (outcome, error) {
		r, err := machineOf(in)
		if err != nil {
			return outcome{}, err
		}
		tell(say("%s is being created.", r.Name))
		if _, err := api.VmCreate(ctx, connect.NewRequest(r)); err != nil {
			return outcome{}, err
		}
		if in.get("protect") == "" {
			return outcome{
				Text: say("%s was created on %s.", r.Name, r.Volume),
				Next: []link{{"/wizard?do=protect&name=" + escape(r.Name), "Make a VM highly available"}},
			}, nil
		}
		return protect(ctx, api, r.Name, r.Volume, in.get("start") != "", tell)
	},
}

// exactSize formats a size for a command, in the largest unit that is exact.
func exactSize(bytes int64) string {
	for _, unit := range []struct {
		name  string
		bytes int64
	}{{"GiB", 1 << 30}, {"MiB", 1 << 20}} {
		if bytes%unit.bytes == 0 {
			return fmt.Sprint(bytes/unit.bytes, unit.name)
		}
	}
	return fmt.Sprint(bytes, "B")
}

// machineOf builds the request for a new VM from the form.
func machineOf(in input) (*apipb.VmCreateRequest, error) {
	memory, cpus, err := sizeOf(in.get("memory"), in.get("cpus"))
	if err != nil {
		return nil, err
	}
	disk, err := quantity.Size(in.get("disk"), quantity.Disk)
	if err != nil {
		return nil, err
	}
	r := &apipb.VmCreateRequest{
		Name: in.get("name"), Volume: in.get("volume"), MemoryMib: memory, Cpus: cpus, DiskSize: disk,
		Iso: in.get("iso"), Image: in.get("image"), Hardware: &apipb.VmHardware{Os: in.get("os")},
	}
	if network := in.get("network"); network != "" {
		r.Networks = []string{network}
	}
	return r, nil
}

// sizeOf parses a VM's memory, in MiB, and its number of vCPUs.
func sizeOf(memory, cpus string) (memoryMiB int64, count int32, err error) {
	size, err := quantity.Size(memory, quantity.Memory)
	if err == nil && size < 1<<20 {
		err = fault("%q is less than 1 MiB of memory", memory)
	}
	if err != nil {
		return 0, 0, err
	}
	n, err := strconv.ParseInt(cpus, 10, 32)
	if err != nil || n < 1 {
		return 0, 0, fault("%q is not a number of CPUs: enter 1 or more", cpus)
	}
	return size >> 20, int32(n), nil
}
