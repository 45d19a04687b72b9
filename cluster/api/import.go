package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/agent"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/member"
	"quorate/cluster/names"
	"quorate/cluster/names/namespb"
	"quorate/internal/rpcerr"
	"quorate/internal/shell"
	"quorate/resources"
	"quorate/resources/vm"
	"quorate/resources/vm/appliance"
)

// VmImport implements the service.
func (h *API) VmImport(ctx context.Context, r *connect.Request[apipb.VmImportRequest]) (*connect.Response[apipb.VmImportResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	files := importer{agent: m.Agent, root: agent.ByRoot(ctx, false)}
	defer files.end()
	if err := files.read(r.Msg.Files); err != nil {
		return nil, err
	}
	res := &apipb.VmImportResponse{}
	if len(files.machines) > 1 {
		res.ApplianceVms = files.names()
	}
	var s vm.Settings
	var images []vm.Image
	if res.ApplianceVms != nil && r.Msg.Vm == "" {
		res.Needs = []string{fmt.Sprintf("the appliance has the VMs %q: import all with `clusterctl vm import`, or one with --vm", files.names())}
	} else if s, images, err = planImport(ctx, m, &files, r.Msg, res); err != nil {
		return nil, err
	}
	if len(res.Needs) > 0 && !r.Msg.Check {
		return nil, connect.NewError(connect.CodeInvalidArgument, errors.New(strings.Join(res.Needs, "\n")))
	}
	if len(res.Needs) > 0 {
		return connect.NewResponse(res), nil
	}
	if err := s.CheckNew(); err != nil {
		return nil, connect.NewError(connect.CodeInvalidArgument, err)
	}
	var sums []checksum
	if !r.Msg.SkipManifest {
		if sums, err = files.checksums(res); err != nil {
			return nil, err
		}
	}
	if res.Started = r.Msg.Start != nil; res.Started {
		if err := cmp.Or(checkEarlyImport(ctx, m, r.Msg, images), m.CheckEarlyStart(s.Name, s, r.Msg.Place)); err != nil {
			return nil, err
		}
	}
	if r.Msg.Check {
		return connect.NewResponse(res), verify(ctx, sums, func(int64, int64) {})
	}
	task := &pb.TaskBegin{Operation: pb.Operation_OPERATION_IMPORT, Machine: s.Name, Detail: "to " + res.Volume}
	err = m.Claims.Run(ctx, task, func(ctx context.Context) error {
		copied, over := h.copies.beginTask(ctx, s.Name)
		defer over()
		if err := verify(ctx, sums, copied); err != nil {
			return err
		}
		if res.Started {
			return h.stageImport(ctx, m, r.Msg, m.WithNewDevices(s), images, res.Volume)
		}
		if _, err := vm.Import(ctx, filepath.Join(h.Opt.StorageDir, res.Volume), m.WithNewDevices(s), images, copied); err != nil {
			return creationFailed(m, s.Name, res.Volume, err)
		}
		return nil
	})
	if err == nil && res.Started {
		err = h.startImported(ctx, m, s.Name, r.Msg, res)
	}
	return connect.NewResponse(res), err
}

// planImport returns the settings of the VM and an image for each of its disks, and describes them in res.
func planImport(ctx context.Context, m *member.Member, files *importer, r *apipb.VmImportRequest, res *apipb.VmImportResponse) (
	s vm.Settings, images []vm.Image, err error,
) {
	was, err := files.choose(r.Vm)
	if err != nil {
		return s, nil, err
	}
	if err := override(&was, r); err != nil {
		return s, nil, connect.NewError(connect.CodeInvalidArgument, err)
	}
	if images, err = files.images(&was); err != nil {
		return s, nil, err
	}
	if err := cmp.Or(chooseBootDisk(ctx, &was, images, r.BootDisk), chooseFirmware(ctx, &was, images)); err != nil {
		return s, nil, agent.Unfit(err)
	}
	s, res.Left = vm.Adopt(was)
	if err := overrideSettings(m, &s, files, r); err != nil {
		return s, nil, err
	}
	s.MachineType = m.MachineTypeForNew(ctx)
	if res.Volume, err = placeFor(m, &s, r); err != nil {
		return s, nil, err
	}
	m.DB.View(func(st *pb.State) { err = checkEmulated(st, s.Emulated()) })
	if err != nil {
		return s, nil, err
	}
	describeImport(res, was, s, r)
	res.Folder = m.Folder(res.Volume, s.Name)
	for i, img := range images {
		if img.File != nil {
			if s.Disks[i].Size, err = img.Measure(ctx); err != nil {
				return s, nil, agent.Unfit(err)
			}
		}
		d := &apipb.ImportedDisk{File: img.Name, Size: s.Disks[i].Size, Bus: s.Disks[i].Bus, FormerController: was.Disks[i].Controller}
		if err := m.DiskSizeCheck(res.Volume)(d.Size); err != nil {
			return s, nil, err
		}
		if strings.EqualFold(d.FormerController, d.Bus) {
			d.FormerController = ""
		}
		if stated := was.Disks[i].Size; stated-d.Size >= 1<<20 {
			res.Left = append(res.Left, fmt.Sprintf("the capacity of %d bytes that the description gives %s: the disk has the %d of its image",
				stated, img.Name, d.Size))
		}
		res.Disks = append(res.Disks, d)
	}
	return s, images, connectCards(m, &s, r.Networks, files.machines, res)
}

// describeImport writes the hardware of an imported VM to res, with what the caller has yet to decide.
func describeImport(res *apipb.VmImportResponse, was appliance.Machine, s vm.Settings, r *apipb.VmImportRequest) {
	res.Name, res.Source, res.MemoryMib, res.Cpus, res.Sockets = s.Name, was.Source, s.MemoryMiB, int32(s.CPUs), int32(max(1, s.Sockets))
	res.Os, res.Firmware, res.SecureBoot, res.Tpm = s.OS, cmp.Or(s.Firmware, vm.BIOS), s.SecureBoot, s.TPM
	res.Clock, res.Boot = cmp.Or(s.Clock, vm.Clocks[0]), cmp.Or(s.Boot, vm.BootOrders[0])
	if s.UUID == was.UUID {
		res.Uuid = s.UUID
	}
	if s.MemoryMiB == 0 {
		res.Needs = append(res.Needs, "the files do not specify the VM's memory: set it with --memory and --cpus, as in --memory 4GiB --cpus 2")
	}
	if was.SavedState != "" && r.DiscardState {
		res.Left = append(res.Left, fmt.Sprintf("the memory of the suspended VM (%q): the guest starts as after a power failure", was.SavedState))
	} else if was.SavedState != "" {
		res.Needs = append(res.Needs, fmt.Sprintf("the VM is suspended, so its disks lack what is still in its memory (%q): resume it and "+
			"shut it down, or add --discard-state to start it as after a power failure", was.SavedState))
	}
}

// creationFailed converts the failure to create a VM into the error for the caller.
func creationFailed(m *member.Member, name, on string, err error) error {
	switch {
	case errors.Is(err, vm.ErrExists):
		if _, bad := m.Find(name, on); bad == nil {
			err = fmt.Errorf("%w, or make the existing VM highly available with `clusterctl vm add %s`", err, shell.Quote(name))
		}
		return connect.NewError(connect.CodeFailedPrecondition, err)
	case errors.Is(err, vm.ErrSpec):
		return connect.NewError(connect.CodeInvalidArgument, err)
	}
	return agent.Unfit(err)
}

// placeFor determines the volume and the name of an imported VM.
func placeFor(m *member.Member, s *vm.Settings, r *apipb.VmImportRequest) (on string, err error) {
	s.Name = cmp.Or(r.Name, names.Clean(s.Name))
	if err := vm.CheckName(s.Name); err != nil {
		return "", rpcerr.Invalidf("%w. Choose another one with --name", err)
	}
	m.DB.View(func(st *pb.State) {
		if on, err = member.VolumeFor(st, r.Volume); err != nil {
			return
		}
		if err = agent.NotDirect(on, st.Volumes[on].Status[m.ID.NodeID].GetState()); err != nil {
			return
		}
		if err = cluster.Has(st, cluster.MachineFormat); err != nil {
			err = connect.NewError(connect.CodeFailedPrecondition, err)
			return
		}
		if same, bad := names.Find(st, namespb.Kind_GROUP, s.Name); bad != nil || st.Groups[same] != nil {
			err = rpcerr.Refusedf("there is already a VM %s: choose another name with --name", same)
		}
	})
	if err != nil {
		return "", err
	}
	if _, err := os.Lstat(m.Folder(on, s.Name)); err == nil {
		return "", creationFailed(m, s.Name, on, fmt.Errorf("%w: %s; choose another one with --name", vm.ErrExists, m.Folder(on, s.Name)))
	}
	return on, nil
}

// connectCards assigns a cluster network to each NIC: the caller's choice for its former network or for all
// NICs, or else the network with the same name. The choices are for all VMs of the appliance.
func connectCards(m *member.Member, s *vm.Settings, chosen []*apipb.ImportNetwork, all []appliance.Machine,
	res *apipb.VmImportResponse,
) error {
	var cards []appliance.Card
	for _, one := range all {
		cards = append(cards, one.Cards...)
	}
	for _, c := range chosen {
		if c.From != "" && !slices.ContainsFunc(cards, func(n appliance.Card) bool { return resources.SameLabel(n.Network, c.From) }) {
			return rpcerr.Invalidf("the VM has no NIC on %q", c.From)
		}
	}
	for i := range s.Networks {
		card := &s.Networks[i]
		out := &apipb.ImportedCard{From: card.Name, Mac: card.MAC, Model: card.Model}
		res.Cards = append(res.Cards, out)
		to := cmp.Or(chosenFor(card.Name, chosen, res.Source != ""), card.Name)
		network, err := m.NetworkFor(to)
		switch {
		case err == nil:
			out.Network, card.Name = network, network
		case to != card.Name || res.Source == "":
			return err
		default:
			need := fmt.Sprintf("the cluster has no network %q: choose one for its NIC, as in --network %s",
				card.Name, shell.Quote(card.Name+"=br0"))
			if !slices.Contains(res.Needs, need) {
				res.Needs = append(res.Needs, need)
			}
		}
	}
	return nil
}

// chosenFor returns the network that the caller chose for the NICs on a former network, if any.
func chosenFor(from string, chosen []*apipb.ImportNetwork, described bool) (to string) {
	for _, c := range chosen {
		switch {
		case c.From != "" && resources.SameLabel(c.From, from):
			return c.Network
		case c.From == "" && described:
			to = c.Network
		}
	}
	return to
}
