package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/agent"
	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/internal/quota"
	"quorate/cluster/internal/relay"
	"quorate/cluster/member"
	"quorate/cluster/seed"
	"quorate/cluster/site"
	"quorate/internal/rpcerr"
	"quorate/internal/shell"
	"quorate/internal/socket"
	"quorate/migration"
	"quorate/resources/vm"
)

// Limits of VM commands.
const (
	vmStartWait = 90 * time.Second
	maxConsole  = 1 << 20 // bytes of the console log in one response
	chunkSize   = 16 << 10
)

// VmCreate implements the service.
func (h *API) VmCreate(ctx context.Context, r *connect.Request[apipb.VmCreateRequest]) (*connect.Response[apipb.VmCreateResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	if err := vm.CheckName(r.Msg.Name); err != nil {
		return nil, connect.NewError(connect.CodeInvalidArgument, err)
	}
	return claimed(ctx, m, r, &pb.TaskBegin{Operation: pb.Operation_OPERATION_CREATE, Machine: r.Msg.Name}, h.createVM)
}

func (h *API) createVM(ctx context.Context, m *member.Member, r *connect.Request[apipb.VmCreateRequest]) (*apipb.VmCreateResponse, error) {
	var on string
	var err error
	model := modelForNew(r.Msg.CpuModel)
	var format uint32
	m.DB.View(func(s *pb.State) {
		format = cluster.FormatOf(s)
		if on, err = member.VolumeFor(s, r.Msg.Volume); err == nil {
			err = cmp.Or(agent.NotDirect(on, s.Volumes[on].Status[m.ID.NodeID].GetState()),
				member.CheckDiskSize(s, s.Volumes[on], r.Msg.DiskSize))
		}
		if err == nil && s.Groups[r.Msg.Name] != nil {
			err = rpcerr.Refusedf("there is already a VM %s", r.Msg.Name)
		}
	})
	if err != nil {
		return nil, err
	}
	networks := make([]string, len(r.Msg.Networks))
	for i, n := range r.Msg.Networks {
		if networks[i], err = m.NetworkFor(n); err != nil {
			return nil, err
		}
	}
	spec := vm.Spec{
		Name: r.Msg.Name, MemoryMiB: r.Msg.MemoryMib, CPUs: int(r.Msg.Cpus), DiskSize: r.Msg.DiskSize,
		Networks: networks, CPUModel: model, MachineType: m.MachineTypeForNew(ctx),
		CheckImageSize: func(size int64) error { return agent.Plain(m.DiskSizeCheck(on)(size)) },
	}
	m.DB.View(func(s *pb.State) {
		if spec.Hardware, err = hardwareOf(r.Msg.Hardware, s); err == nil {
			err = checkEmulated(s, spec.Needs())
		}
	})
	if err == nil {
		spec.Seed, err = seed.Of(r.Msg, format)
	}
	if err != nil {
		return nil, err
	}
	end, err := m.InstallFrom(&spec, r.Msg, agent.ByRoot(ctx, false))
	if err != nil {
		return nil, err
	}
	defer end()
	if r.Msg.Image != "" {
		if err := checkImageIsLatest(m.Agent, r.Msg.Image, agent.ByRoot(ctx, false)); err != nil {
			return nil, err
		}
	}
	var over func()
	spec.Copied, over = h.copies.beginTask(ctx, r.Msg.Name)
	defer over()
	if _, err = vm.Create(ctx, filepath.Join(h.Opt.StorageDir, on), spec); err != nil {
		return nil, creationFailed(m, r.Msg.Name, on, err)
	}
	return &apipb.VmCreateResponse{Folder: m.Folder(on, r.Msg.Name), Volume: on, CloudInit: spec.Seed != nil}, nil
}

// modelForNew returns the CPU model of a new VM for which the caller named this one.
func modelForNew(named string) string {
	if model := agent.ModelNamed(named); model != "" && model != migration.AutoModel { // only the cluster chooses a model automatically
		return model
	}
	return vm.ClusterCPU
}

// VmAdd implements the service.
func (h *API) VmAdd(ctx context.Context, r *connect.Request[apipb.VmAddRequest]) (*connect.Response[apipb.VmAddResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	if m.Known(r.Msg.Name) { // the request will be refused, and must not wait for the VM's operations
		res, err := addVM(ctx, m, r)
		return connect.NewResponse(res), err
	}
	quota.Joins(ctx, r.Msg.Name)
	task := &pb.TaskBegin{Operation: pb.Operation_OPERATION_SETTINGS_CHANGE, Machine: r.Msg.Name, Detail: "to make it highly available"}
	return claimed(ctx, m, r, task, addVM)
}

func addVM(ctx context.Context, m *member.Member, r *connect.Request[apipb.VmAddRequest]) (*apipb.VmAddResponse, error) {
	if _, err := m.WishOf(r.Msg.Place); err != nil { // before the settings are changed
		return nil, err
	}
	volume, err := m.Find(r.Msg.Name, r.Msg.Volume)
	if err != nil {
		return nil, err
	}
	if mc, err := m.Host.Lookup(ctx, r.Msg.Name); err != nil {
		return nil, err
	} else if mc != nil {
		return nil, rpcerr.Refusedf("%s is running: a VM must be off when it is made highly available", r.Msg.Name)
	}
	if r.Msg.NewIdentity { // before the settings are changed
		if err := site.CheckName(ctx, m, r.Msg.Name, ""); err != nil {
			return nil, err
		}
	}
	settings, err := m.Identified(r.Msg.Name, m.Folder(volume, r.Msg.Name), r.Msg.NewIdentity)
	if err != nil {
		return nil, err
	}
	if err := site.CheckName(ctx, m, r.Msg.Name, settings.UUID); err != nil {
		return nil, err
	}
	if err := settings.Startable(); err != nil {
		return nil, connect.NewError(connect.CodeFailedPrecondition, err)
	}
	if err := m.FilesAllowed(vm.Place{Settings: settings, Folder: m.Folder(volume, r.Msg.Name)}); err != nil {
		return nil, err
	}
	add := &pb.GroupAdd{Uuid: uuidForEvents(m, settings), Group: &pb.Group{
		Name: r.Msg.Name, Type: "vm", Volume: volume, Folder: r.Msg.Name, MemoryMib: uint64(settings.MemoryMiB),
		Cpus: uint32(settings.CPUs), Cards: agent.CardsOf(settings), DiskVolumes: m.DiskVolumes(settings),
	}}
	if add.Group.Owner, err = m.OwnerFor(add.Group, r.Msg.Place); err != nil {
		return nil, err
	}
	if _, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_GroupAdd{GroupAdd: add}}); err != nil {
		return nil, err
	}
	m.PublishTags(ctx, r.Msg.Name)
	g, err := m.GroupInfo(r.Msg.Name)
	return &apipb.VmAddResponse{Group: g}, err
}

// uuidForEvents returns the UUID of a VM, if the format of the database has it in events.
func uuidForEvents(m *member.Member, settings vm.Settings) (uuid string) {
	m.DB.View(func(s *pb.State) {
		if cluster.FormatOf(s) >= cluster.IdentityFormat {
			uuid = settings.UUID
		}
	})
	return uuid
}

// lastSettings returns the settings of a VM that is being removed, or empty ones: a volume that hangs must not prevent the removal.
func lastSettings(ctx context.Context, m *member.Member, name string) vm.Settings {
	folder := ""
	m.DB.View(func(s *pb.State) {
		if g := s.Groups[name]; g.GetType() == cluster.TypeVM {
			folder = m.Folder(g.Volume, g.Folder)
		}
	})
	if folder == "" {
		return vm.Settings{}
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	settings, err := agent.Awaited(ctx, func() (vm.Settings, error) { return vm.Load(folder) })
	if err != nil {
		return vm.Settings{}
	}
	return settings
}

// VmRemove implements the service.
func (h *API) VmRemove(ctx context.Context, r *connect.Request[apipb.VmRemoveRequest]) (*connect.Response[apipb.VmRemoveResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	gone := m.ResourcesOf(r.Msg.Name, "")
	remove := &pb.GroupRemove{Name: r.Msg.Name, DiscardState: r.Msg.DiscardState, Uuid: uuidForEvents(m, lastSettings(ctx, m, r.Msg.Name))}
	if _, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_GroupRemove{GroupRemove: remove}}); err != nil {
		return nil, err
	}
	if r.Msg.DiscardState {
		m.RemoveStates(r.Msg.Name)
	}
	return connect.NewResponse(&apipb.VmRemoveResponse{}), m.ClearLUNs(ctx, r.Msg.Name, gone)
}

// VmStart implements the service.
func (h *API) VmStart(ctx context.Context, r *connect.Request[apipb.VmStartRequest]) (*connect.Response[apipb.VmStartResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	plan, err := m.StartPlaced(ctx, r.Msg)
	if err != nil {
		return nil, err
	}
	staysOff := r.Msg.Check || plan.Overcommit != "" && r.Msg.Place.GetIfFits()
	if r.Msg.Wait && !staysOff {
		limit := vmStartWait
		resumeLimit := m.StateTime(r.Msg.Name)
		m.DB.View(func(s *pb.State) {
			switch g := s.Groups[r.Msg.Name]; {
			case g.GetSaved() != nil:
				limit = resumeLimit
			case g.GetType() == cluster.TypeRole:
				limit = member.RoleWait
			}
		})
		err = m.Until(ctx, limit, r.Msg.Name+" runs", func(s *pb.State) (bool, error) {
			g := s.Groups[r.Msg.Name]
			switch {
			case g == nil:
				return false, rpcerr.NotFoundf("%s was removed in the meantime", r.Msg.Name)
			case g.Saved.GetFault() != "":
				return false, rpcerr.Refusedf("%s is saved, but its state cannot be restored: %s. The state is kept. To start the VM from its disk, "+
					"run `clusterctl vm discard-state %s` first", g.Name, g.Saved.Fault, shell.Quote(g.Name))
			case g.Desire != pb.Desire_DESIRE_STARTED:
				return false, connect.NewError(connect.CodeAborted, fmt.Errorf("%s was stopped in the meantime", g.Name))
			}
			return startedHere(s, g)
		})
		if err != nil {
			return nil, err
		}
	}
	res := &apipb.VmStartResponse{Why: plan.Why, Warning: plan.Overcommit}
	m.DB.View(func(s *pb.State) { res.Node = cluster.NodeName(s, plan.Node) })
	res.Group, err = m.GroupInfo(r.Msg.Name)
	return connect.NewResponse(res), err
}

// VmShow implements the service.
func (h *API) VmShow(ctx context.Context, r *connect.Request[apipb.VmShowRequest]) (*connect.Response[apipb.VmShowResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	if r.Msg.Console {
		if err := checkGuestOutput(ctx, m, r.Msg.Name); err != nil {
			return nil, err
		}
	}
	var owner uint64
	m.DB.View(func(s *pb.State) { owner = s.Groups[r.Msg.Name].GetOwner() })
	res := &apipb.VmShowResponse{}
	if owner != 0 {
		res.Group, _ = m.GroupInfo(r.Msg.Name)
	}
	volume, err := m.Find(r.Msg.Name, "")
	if err != nil {
		if owner != 0 && owner != m.ID.NodeID && !askedByNode(ctx) {
			return m.ShowThere(ctx, owner, r.Msg)
		}
		return nil, err
	}
	res.Folder = m.Folder(volume, r.Msg.Name)
	text, err := vm.ReadSettings(res.Folder)
	if err != nil {
		return nil, err
	}
	res.Settings = string(text)
	res.CpuModel, res.CpuNext = m.ProcessorOf(r.Msg.Name, res.Folder)
	showDevices(ctx, m, r.Msg.Name, res)
	if s, err := vm.Load(res.Folder); err == nil { // the text is shown in any case
		res.Template = s.Template
		if !r.Msg.Console {
			res.Certificates = m.CertificatesOf(ctx, res.Folder, s)
		}
	}
	if owner != 0 && owner != m.ID.NodeID && !askedByNode(ctx) {
		return connect.NewResponse(res), askOwner(ctx, m, owner, r.Msg, res)
	}
	if !r.Msg.Console {
		return connect.NewResponse(res), nil
	}
	res.Console, err = tail(m.Host.ConsoleLogOf(res.Folder), int64(r.Msg.ConsoleBytes))
	return connect.NewResponse(res), err
}

// tail returns the last bytes of a file, or nil if the file does not exist.
func tail(path string, n int64) ([]byte, error) {
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	defer f.Close()
	if n <= 0 || n > maxConsole {
		n = maxConsole
	}
	if info, err := f.Stat(); err == nil && info.Size() > n {
		if _, err := f.Seek(-n, io.SeekEnd); err != nil {
			return nil, err
		}
	}
	return io.ReadAll(io.LimitReader(f, n))
}

// VmConsole implements the service.
func (h *API) VmConsole(ctx context.Context, s *connect.BidiStream[apipb.Chunk, apipb.Chunk]) error {
	return h.pipe(ctx, s, (*vm.Machine).ConsolePath, (*vm.Machine).ConsoleHeld, apipbconnect.ClusterServiceClient.VmConsole)
}

// VmVnc implements the service.
func (h *API) VmVnc(ctx context.Context, s *connect.BidiStream[apipb.Chunk, apipb.Chunk]) error {
	anyNumber := func(*vm.Machine, context.Context) bool { return false } // any number of clients can share the screen
	return h.pipe(ctx, s, (*vm.Machine).VNCPath, anyNumber, apipbconnect.ClusterServiceClient.VmVnc)
}

// pipe relays bytes between a caller and a VM's socket, directly or through the VM's node.
func (h *API) pipe(ctx context.Context, s *connect.BidiStream[apipb.Chunk, apipb.Chunk], path func(*vm.Machine) string, held func(
	*vm.Machine, context.Context,
) bool,
	there func(apipbconnect.ClusterServiceClient, context.Context) *member.BidiClient,
) error {
	m, err := h.member()
	if err != nil {
		return err
	}
	first, err := s.Receive()
	if err != nil {
		return err
	}
	mc, err := m.Host.Lookup(ctx, first.Name)
	if err != nil {
		return err
	}
	if mc == nil {
		var owner uint64
		m.DB.View(func(s *pb.State) { owner = s.Groups[first.Name].GetOwner() })
		if owner == 0 || owner == m.ID.NodeID || askedByNode(ctx) {
			return rpcerr.Refusedf("%q is not running", first.Name)
		}
		c, done, err := m.ClusterOf(owner)
		if err != nil {
			return err
		}
		defer done()
		return relay.Console(ctx, s, first, func(ctx context.Context) *member.BidiClient { return there(c, ctx) })
	}
	// QEMU has one monitor, which the agent's handle of the VM uses.
	if known, is := m.Machine(first.Name).(*vm.Machine); is && held(known, ctx) {
		if err := s.Send(&apipb.Chunk{Held: true}); err != nil {
			return err
		}
	}
	conn, err := socket.Dial(ctx, path(mc))
	if err != nil {
		return fmt.Errorf("connect to %s: %w", first.Name, err)
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	go func() {
		defer conn.Close()
		for data := first.Data; ; {
			if _, err := conn.Write(data); err != nil {
				return
			}
			c, err := s.Receive()
			if err != nil {
				return
			}
			data = c.Data
		}
	}()
	buf := make([]byte, chunkSize)
	for {
		n, err := conn.Read(buf)
		if n > 0 {
			if err := s.Send(&apipb.Chunk{Data: buf[:n]}); err != nil {
				return err
			}
		}
		if err != nil {
			return nil //nolint:nilerr // the VM or the caller ended the session
		}
	}
}
