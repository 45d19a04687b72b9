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
	"quorate/internal/choice"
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
	was, images, err := files.read(r.Msg.Files)
	if err != nil {
		return nil, err
	}
	if was.Source == "" && r.Msg.Firmware == "" {
		if was.UEFI, err = images[0].NeedsUEFI(ctx); err != nil {
			return nil, agent.Unfit(err)
		}
	}
	if err := override(&was, r.Msg); err != nil {
		return nil, connect.NewError(connect.CodeInvalidArgument, err)
	}
	s, left := vm.Adopt(was)
	s.MachineType = m.MachineTypeForNew(ctx)
	on, err := placeFor(m, &s, r.Msg)
	if err != nil {
		return nil, err
	}
	m.DB.View(func(st *pb.State) { err = checkEmulated(st, s.Emulated()) })
	if err != nil {
		return nil, err
	}
	res := &apipb.VmImportResponse{
		Name: s.Name, Volume: on, Folder: m.Folder(on, s.Name), Source: was.Source, MemoryMib: s.MemoryMiB, Cpus: int32(s.CPUs),
		Os: s.OS, Firmware: cmp.Or(s.Firmware, vm.BIOS), SecureBoot: s.SecureBoot, Tpm: s.TPM, Left: left,
	}
	if s.MemoryMiB == 0 {
		res.Needs = append(res.Needs, "the files do not specify the VM's memory: set it with --memory and --cpus, as in --memory 4GiB --cpus 2")
	}
	for i, img := range images {
		if img.File != nil {
			if s.Disks[i].Size, err = img.Measure(ctx); err != nil {
				return nil, agent.Unfit(err)
			}
		}
		if err := m.DiskSizeCheck(on)(s.Disks[i].Size); err != nil {
			return nil, err
		}
		res.Disks = append(res.Disks, &apipb.ImportedDisk{File: img.Name, Size: s.Disks[i].Size, Bus: s.Disks[i].Bus})
	}
	if err := connectCards(m, &s, r.Msg.Networks, res); err != nil {
		return nil, err
	}
	switch {
	case len(res.Needs) > 0 && !r.Msg.Check:
		return nil, connect.NewError(connect.CodeInvalidArgument, errors.New(strings.Join(res.Needs, "\n")))
	case len(res.Needs) == 0:
		if err := s.CheckNew(); err != nil {
			return nil, connect.NewError(connect.CodeInvalidArgument, err)
		}
	}
	if r.Msg.Check {
		return connect.NewResponse(res), nil
	}
	return connect.NewResponse(res), h.importDisks(ctx, m, on, s, images)
}

// importDisks creates the directory of an imported VM on a volume.
func (h *API) importDisks(ctx context.Context, m *member.Member, on string, s vm.Settings, images []vm.Image) error {
	task := &pb.TaskBegin{Operation: pb.Operation_OPERATION_IMPORT, Machine: s.Name, Detail: "to " + on}
	return m.Claims.Run(ctx, task, func(ctx context.Context) error {
		copied, over := h.copies.beginTask(ctx, s.Name)
		defer over()
		if _, err := vm.Import(ctx, filepath.Join(h.Opt.StorageDir, on), m.WithNewDevices(s), images, copied); err != nil {
			return creationFailed(m, s.Name, on, err)
		}
		return nil
	})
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

// override applies the caller's settings, and adds those that bare disks do not specify.
func override(m *appliance.Machine, r *apipb.VmImportRequest) (err error) {
	m.MemoryMiB = cmp.Or(r.MemoryMib, m.MemoryMiB)
	if r.Cpus != 0 {
		m.CPUs, m.Sockets = int(r.Cpus), 0
	}
	if r.Firmware != "" {
		firmware, err := choice.Of(r.Firmware, vm.Firmwares)
		if err != nil {
			return fmt.Errorf("firmware: %w", err)
		}
		m.UEFI = firmware == vm.UEFI
	}
	if r.Os != "" {
		if m.System, err = choice.Of(r.Os, vm.Systems); err != nil {
			return fmt.Errorf("os: %w", err)
		}
	}
	if m.Source != "" {
		return nil
	}
	m.LocalClock = m.System == appliance.Windows
	for _, c := range r.Networks {
		if c.From == "" {
			m.Cards = append(m.Cards, appliance.Card{Network: c.Network})
		}
	}
	return nil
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
// NICs, or else the network with the same name.
func connectCards(m *member.Member, s *vm.Settings, chosen []*apipb.ImportNetwork, res *apipb.VmImportResponse) error {
	for _, c := range chosen {
		if c.From != "" && !slices.ContainsFunc(s.Networks, func(n vm.Network) bool { return resources.SameLabel(n.Name, c.From) }) {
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
