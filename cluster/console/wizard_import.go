package console

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/internal/quantity"
	"quorate/internal/shell"
)

var importMachine = wizard{
	title: "Import a VM",
	intro: "From VMware, Hyper-V, VirtualBox or KVM: an OVA, or the disks. First copy the files to a volume with `clusterctl media add`.",
	fields: func(a viewRequest, _ input) ([]field, error) {
		files, err := mediaOf(a, "ova", "tar", "vmdk", "vhdx", "vpc", "vhd", "qcow2", "raw", "vdi", "ovf")
		if err == nil && len(files) == 0 {
			err = fault("there is nothing to import: copy the files to a volume with `clusterctl media add FILE`")
		}
		volumes := volumesOf(a)
		if err == nil && len(volumes) == 0 {
			err = errNoVolume
		}
		return []field{
			{Name: "files", Label: "Files", Hint: "All selected disks become part of one VM.", Kind: "several", Options: files, Must: true},
			{Name: "name", Label: "Name", Hint: "Empty: as in the files.", Kind: "text"},
			choose(field{Name: "volume", Label: "Volume"}, volumes...),
			{Name: "memory", Label: "Memory", Hint: "Empty: as in the files.", Kind: "text"},
			{Name: "cpus", Label: "CPUs", Hint: "Empty: as in the files.", Kind: "text"},
			choose(field{Name: "network", Label: "Network"}, networksOf(a)...),
			choose(field{Name: "os", Label: "System"}, option{Text: a.T("as the files say")}, option{Value: "linux", Text: "Linux"},
				option{Value: "windows", Text: "Windows"}, option{Value: "other", Text: a.T("another one")}),
		}, err
	},
	check: func(a viewRequest, in input) (plan, error) {
		r, err := importOf(in)
		if err != nil {
			return plan{}, err
		}
		r.Check, r.SkipManifest = true, true // reading all disks takes long, and the import does it
		res, err := a.api.VmImport(a.ctx, connect.NewRequest(r))
		if err != nil {
			return plan{}, err
		}
		m := res.Msg
		if len(m.Needs) > 0 {
			return plan{}, errors.New(strings.Join(m.Needs, "; "))
		}
		p := plan{Title: a.T("Import %s?", m.Name), Warning: strings.Join(m.Left, "; "), Facts: []fact{
			{a.T("Memory"), quantity.Text(m.MemoryMib << 20)},
			{a.T("CPUs"), strconv.Itoa(int(m.Cpus))},
			{a.T("System"), m.Os},
			{a.T("Directory"), m.Folder},
		}}
		words := []string{"vm import"}
		for _, f := range r.Files {
			words = append(words, shell.Quote(f))
		}
		words = append(words, "--name", shell.Quote(m.Name), "--volume", shell.Quote(m.Volume))
		if r.MemoryMib > 0 {
			words = append(words, "--memory", exactSize(r.MemoryMib<<20))
		}
		if r.Cpus > 0 {
			words = append(words, "--cpus", strconv.Itoa(int(r.Cpus)))
		}
		words = append(words, flagged("--network", in.get("network"), "--os", r.Os)...)
		p.Command = command(words...) + "\n" + protectCommands(m.Name, m.Volume, false)
		return p, nil
	},
	do: func(ctx context.Context, api service, in input, tell func(phrase)) (outcome, error) {
		r, err := importOf(in)
		if err != nil {
			return outcome{}, err
		}
		tell(say("The disks are being copied."))
		res, err := api.VmImport(ctx, connect.NewRequest(r))
		if err != nil {
			return outcome{}, err
		}
		return protect(ctx, api, res.Msg.Name, res.Msg.Volume, false, tell)
	},
}

func importOf(in input) (*apipb.VmImportRequest, error) {
	r := &apipb.VmImportRequest{Name: in.get("name"), Volume: in.get("volume"), Files: in.all("files"), Os: in.get("os")}
	if network := in.get("network"); network != "" {
		r.Networks = []*apipb.ImportNetwork{{Network: network}}
	}
	if in.get("memory") == "" && in.get("cpus") == "" {
		return r, nil
	}
	memory, cpus, err := sizeOf(cmp.Or(in.get("memory"), "1 MiB"), cmp.Or(in.get("cpus"), "1"))
	if in.get("memory") != "" {
		r.MemoryMib = memory
	}
	if in.get("cpus") != "" {
		r.Cpus = cpus
	}
	return r, err
}
