package web

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"quorate/cluster/access"
	"quorate/cluster/answer"
	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	"quorate/internal/rpcerr"
	"quorate/ui/console/kit"
)

// secret is what the nodes of the tests share.
var secret = []byte("a secret of the nodes")

// fake is a cluster whose user-supplied texts would be harmful if rendered as HTML.
type fake struct {
	apipbconnect.UnimplementedClusterServiceHandler
	mu    sync.Mutex
	asked []string // the requests received, with their users; guarded by mu
	// requests has the latest request of each call; guarded by mu.
	requests map[protoreflect.Name]proto.Message
	// stalls lists the calls that never respond.
	stalls []protoreflect.Name
	// fails lists the calls that return an error.
	fails []protoreflect.Name
	// sockets is the directory with the sockets of a real VM, if any.
	sockets string
	// other is the console of another node, which may have made a code.
	other     *Console
	statuses  atomic.Int64 // number of Status calls
	busy      atomic.Bool  // another operation blocks a restore
	plain     bool         // no harmful texts and no faults
	hasTasks  atomic.Bool  // operations are in progress, so every page has the task bar
	moreTasks string       // in the text format of protobuf; they follow those of hasTasks
	hasOwner  bool         // anna is an owner
	alone     bool         // the node is in no cluster
	large     int          // number of extra nodes, which run 4,000 VMs
	// failoverWait is the wait for a witness on a share, in the status and in each plan.
	failoverWait string
	// changes are made to each status; guarded by mu.
	changes []func(*apipb.StatusResponse)
	// hangs blocks the backup target "far" until it is closed. If it is nil, that target does not exist.
	hangs chan struct{}
	// withCertificate is the caller that a client certificate identifies.
	withCertificate access.Caller
	vms             fakeVMs
	log             *changeLog     // optional
	events          []*apipb.Event // replace the usual ones
	scrambles       atomic.Bool    // the English of the status and the events is nonsense
	refusal         error          // of VmCreate
	restoreWarning  string
}

func (f *fake) Services() http.Handler {
	m := http.NewServeMux()
	logged := connect.WithInterceptors(rpcerr.Codes{})
	if f.log != nil {
		logged = connect.WithInterceptors(rpcerr.Codes{}, f.log)
	}
	f.handleVMServices(m, logged)
	fixed := connect.WithOptions(logged, connect.WithInterceptors(connect.UnaryInterceptorFunc(f.recordAndRespond)))
	m.Handle(apipbconnect.NewClusterServiceHandler(f, fixed))
	m.Handle(apipbconnect.NewHealthServiceHandler(apipbconnect.UnimplementedHealthServiceHandler{}, fixed))
	m.Handle(apipbconnect.NewHistoryServiceHandler(fakeHistory{f: f}, fixed))
	m.Handle(apipbconnect.NewRecordServiceHandler(fakeRecord{}, fixed))
	m.Handle(apipbconnect.NewRehearsalServiceHandler(fakeRehearsals{}, fixed))
	m.Handle(apipbconnect.NewRemovalServiceHandler(fakeRemovals{}, fixed))
	m.Handle(apipbconnect.NewFailoverServiceHandler(apipbconnect.UnimplementedFailoverServiceHandler{}, fixed))
	m.Handle(apipbconnect.NewNotificationServiceHandler(apipbconnect.UnimplementedNotificationServiceHandler{}, fixed))
	m.Handle(apipbconnect.NewNetworkPlanServiceHandler(fakeNetworks{f: f}, fixed))
	m.Handle(apipbconnect.NewOwnerServiceHandler(fakeOwners{}))
	m.Handle(apipbconnect.NewSetupServiceHandler(apipbconnect.UnimplementedSetupServiceHandler{}, fixed))
	m.Handle(apipbconnect.NewServerServiceHandler(apipbconnect.UnimplementedServerServiceHandler{}, fixed))
	m.Handle(apipbconnect.NewApplianceServiceHandler(apipbconnect.UnimplementedApplianceServiceHandler{}, fixed))
	m.Handle(apipbconnect.NewCertificateServiceHandler(apipbconnect.UnimplementedCertificateServiceHandler{}, fixed))
	m.Handle(apipbconnect.NewEstateServiceHandler(apipbconnect.UnimplementedEstateServiceHandler{}, fixed))
	m.Handle(apipbconnect.NewQuotaServiceHandler(apipbconnect.UnimplementedQuotaServiceHandler{}, fixed))
	m.Handle(apipbconnect.NewNodeServiceHandler(apipbconnect.UnimplementedNodeServiceHandler{}, fixed))
	m.Handle(apipbconnect.NewAccountServiceHandler(fakeAccounts{f: f}, logged))
	return m
}

func (f *fake) Certified(*http.Request) (access.Caller, error) { return f.withCertificate, nil }

func (f *fake) ConsoleSecret() []byte {
	if f.alone {
		return nil
	}
	return secret
}

func (f *fake) UserAuthorities() *x509.CertPool { return x509.NewCertPool() }

func (f *fake) RedeemElsewhere(_ context.Context, code string) (string, []byte, error) {
	if f.other == nil {
		return "", nil, errors.New("no node has made this code")
	}
	return f.other.Redeem(code)
}

func (f *fake) EndElsewhere(session string, until time.Time) {
	if f.other != nil {
		f.other.End(session, until)
	}
}

const harmful = `<img src=x onerror=alert(1)>"'`

func (f *fake) Status(context.Context, *connect.Request[apipb.StatusRequest]) (*connect.Response[apipb.StatusResponse], error) {
	f.statuses.Add(1)
	s := &apipb.StatusResponse{
		Cluster: &apipb.ClusterInfo{Name: "WS08R2-CL01", Address: "192.168.100.200"},
		Quorum: &apipb.QuorumInfo{Mode: "node-and-disk-majority", State: "ok", Have: 3, Total: 3, Needed: 2, Survives: 1, Votes: []*apipb.Vote{
			{Name: "WS08R2-S1", Vote: true, Here: true},
			{Name: "WS08R2-S2", Vote: true, Here: true},
			{Name: "Cluster Disk 1", Witness: true, Vote: true, Here: true},
		}},
		Nodes: []*apipb.NodeInfo{
			{
				Name: "WS08R2-S1", State: "up", MemoryMib: 24 << 10, Cpus: 16, CpuModel: "AMD EPYC", Accelerator: "kvm", Version: "0.9.0",
				Addresses: []*apipb.Address{{Network: "192.168.100.0/24", Host: "192.168.100.11"}},
			},
			{Name: "WS08R2-S2", State: "up", MemoryMib: 24 << 10},
		},
		Volumes: []*apipb.VolumeInfo{
			{
				Name: "Volume1", State: "online", Size: 1 << 40, Used: 612 << 30, Coordinator: "WS08R2-S1", On: []*apipb.VolumeOnNode{
					{Node: "WS08R2-S1", State: "direct"}, {Node: "WS08R2-S2", State: "redirected", Reason: "no path to the LUN"},
				},
			},
		},
		Disks: []*apipb.DiskInfo{{Name: "Cluster Disk 1", Id: "naa.6001", Size: 500 << 20, Role: "witness", State: "online"}},
	}
	for _, g := range []struct {
		name, owner, state string
		gib                uint64
	}{
		{"vWS08-SQL01", "WS08R2-S1", "online", 4},
		{"Бухгалтерия-1С", "WS08R2-S1", "online", 4},
		{"vWS08-DC01", "WS08R2-S1", "online", 2},
		{harmful, "WS08R2-S1", "online", 1},
		{"vWS08-EX01", "WS08R2-S2", "online", 4},
		{"vWS08-FS01", "WS08R2-S2", "starting", 2},
		{"vWS08-WEB01", "WS08R2-S2", "offline", 2},
	} {
		s.Groups = append(s.Groups, &apipb.GroupInfo{
			Name: g.name, Type: "vm", Owner: g.owner, State: g.state, MemoryMib: g.gib << 10, Volume: "Volume1", Cpus: 2, Desired: "stopped",
		})
	}
	s.VirtualNetworks = []*apipb.VirtualNetworkInfo{{Name: "Clients", Bridge: "br0", Machines: []string{"vWS08-SQL01"}}}
	s.Networks = []*apipb.NetworkInfo{
		{
			Name: "Clients", Subnet: "192.168.100.0/24", Role: "cluster-and-client", State: "up",
			Addresses: []*apipb.NetworkAddress{{Node: "WS08R2-S1", Host: "192.168.100.11"}},
		},
	}
	s.Disks = append(s.Disks, &apipb.DiskInfo{Name: "Cluster Disk 3", Id: "naa.6003", Size: 2 << 40, Role: "available", State: "online"})
	s.Groups = append(s.Groups, &apipb.GroupInfo{
		Name: "Files", Type: "group", Owner: "WS08R2-S1", State: "online", Resources: []*apipb.ResourceInfo{
			{Name: "address", Type: "ip", State: "online", Settings: map[string]string{"address": "192.168.100.60"}},
		},
	})
	s.AnsweredBy = "WS08R2-S1"
	for i := range f.large {
		node := fmt.Sprintf("a%02d", i+1)
		s.Nodes = append(s.Nodes, &apipb.NodeInfo{
			Name: node, State: "up", MemoryMib: 512 << 10, Cpus: 64, Address: fmt.Sprint("192.168.100.", 20+i), Version: "0.9.0",
		})
		s.Volumes[0].On = append(s.Volumes[0].On, &apipb.VolumeOnNode{Node: node, State: "direct"})
		for j := range (4000 + i) / f.large { // these add up to 4,000
			s.Groups = append(s.Groups, &apipb.GroupInfo{
				Name: fmt.Sprintf("vm-%02d%02d", i, j), Type: "vm", Owner: node, State: "online", MemoryMib: 4 << 10, Volume: "Volume1", Cpus: 2,
			})
		}
	}
	if f.plain {
		s.Groups = slices.DeleteFunc(s.Groups, func(g *apipb.GroupInfo) bool { return g.Name == harmful })
		s.Volumes[0].On[1] = &apipb.VolumeOnNode{Node: "WS08R2-S2", State: "direct"}
		for _, g := range s.Groups {
			if g.Name == "vWS08-EX01" {
				g.MigratingTo = "WS08R2-S1"
			}
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	s.Quorum.FailoverWait = f.failoverWait
	for _, change := range f.changes {
		change(s)
	}
	s.Problems = answer.Problems(s)
	if f.scrambles.Load() {
		scramble(s)
	}
	return connect.NewResponse(s), nil
}

func (f *fake) Events(_ context.Context, _ *connect.Request[apipb.EventsRequest], out *connect.ServerStream[apipb.Event]) error {
	if f.events != nil {
		return f.sendOwnEvents(out)
	}
	texts := []string{"vWS08-SQL01 is online on WS08R2-S1", harmful, "WS08R2-S2 was down"}
	if f.plain {
		texts = []string{"vWS08-SQL01 was created", "vWS08-DC01 moved to WS08R2-S1", "vWS08-SQL01 is online on WS08R2-S1"}
	}
	for i, text := range texts {
		level := []string{"info", "warning", "error"}[i]
		if f.plain {
			level = "info"
		}
		if err := out.Send(&apipb.Event{
			Id: uint64(i + 1), AtMs: 1_795_516_681_000, Level: level, Kind: []string{"group-state", "group-not-moved", "node-down"}[i],
			Subject: "vWS08-SQL01", Text: text, By: "anna",
		}); err != nil {
			return err
		}
	}
	return nil
}

func (f *fake) MigrationList(
	context.Context, *connect.Request[apipb.MigrationListRequest],
) (*connect.Response[apipb.MigrationListResponse], error) {
	return connect.NewResponse(&apipb.MigrationListResponse{Moves: []*apipb.MigrationUpdate{{
		Id: 1, Vm: "vWS08-EX01", From: "WS08R2-S2", To: "WS08R2-S1", Phase: "copy", Rate: 110<<20 + time.Now().UnixMilli()%7<<20,
		DirtyRate: 24<<20 + time.Now().UnixMilli()%11<<20, Bytes: 3 << 30, Remaining: 512 << 20, ExpectedMs: 6000,
		Network: "Migration", Carriage: "2 streams, compressed",
	}}}), nil
}

func (f *fake) say(ctx context.Context, text string, values ...any) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.asked = append(f.asked, access.CallerOf(ctx).User+" "+fmt.Sprintf(text, values...))
}

func (f *fake) change(how func(*apipb.StatusResponse)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.changes = append(f.changes, how)
}

// done returns what the cluster was asked to do.
func (f *fake) done() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.asked)
}

// LiveMigrate completes the migration immediately.
func (f *fake) LiveMigrate(
	ctx context.Context, r *connect.Request[apipb.LiveMigrateRequest], out *connect.ServerStream[apipb.MigrationUpdate],
) error {
	f.say(ctx, "moves %s to %q", r.Msg.Vm, r.Msg.To)
	f.change(func(s *apipb.StatusResponse) { kit.GroupNamed(s, r.Msg.Vm).Owner = cmp.Or(r.Msg.To, "WS08R2-S2") })
	if r.Msg.Vm == harmful {
		return out.Send(&apipb.MigrationUpdate{Vm: r.Msg.Vm, Done: true, Result: "failed", Reason: "no node has enough memory"})
	}
	return out.Send(&apipb.MigrationUpdate{Vm: r.Msg.Vm, To: cmp.Or(r.Msg.To, "WS08R2-S2"), Done: true, Result: "completed"})
}

func (f *fake) VmStop(ctx context.Context, r *connect.Request[apipb.VmStopRequest]) (*connect.Response[apipb.VmStopResponse], error) {
	f.say(ctx, "stops %s, hard %v", r.Msg.Name, r.Msg.Hard)
	return connect.NewResponse(&apipb.VmStopResponse{}), nil
}

func (f *fake) CsvTraffic(context.Context, *connect.Request[apipb.CsvTrafficRequest]) (*connect.Response[apipb.CsvTrafficResponse], error) {
	ms := uint64(time.Now().UnixMilli() % 1e9)
	return connect.NewResponse(&apipb.CsvTrafficResponse{
		Traffic: []*apipb.VolumeTraffic{{Volume: "Volume1", Node: "WS08R2-S1", ReadBytes: ms * 84_000, WrittenBytes: ms * 31_000}},
	}), nil
}

func (f *fake) ConfigList(context.Context, *connect.Request[apipb.ConfigListRequest]) (*connect.Response[apipb.ConfigListResponse], error) {
	return connect.NewResponse(&apipb.ConfigListResponse{
		Administrators: []*apipb.AdministratorInfo{{User: "anna"}, {User: "oleg"}, {User: "rita"}},
	}), nil
}

func (f *fake) VmCreate(ctx context.Context, r *connect.Request[apipb.VmCreateRequest]) (*connect.Response[apipb.VmCreateResponse], error) {
	if f.refusal != nil {
		return nil, f.refusal
	}
	f.vms.record(r.Msg)
	f.say(ctx, "creates %s with %d MiB, %d processors, %d bytes and %s", r.Msg.Name, r.Msg.MemoryMib, r.Msg.Cpus, r.Msg.DiskSize, r.Msg.Iso)
	f.change(func(s *apipb.StatusResponse) {
		s.Groups = append(s.Groups, &apipb.GroupInfo{Name: r.Msg.Name, Type: "vm", State: "offline"})
	})
	return connect.NewResponse(&apipb.VmCreateResponse{Volume: r.Msg.Volume, CloudInit: r.Msg.CloudInit != nil}), nil
}

func (f *fake) VmAdd(ctx context.Context, r *connect.Request[apipb.VmAddRequest]) (*connect.Response[apipb.VmAddResponse], error) {
	f.say(ctx, "adds %s", r.Msg.Name)
	return connect.NewResponse(&apipb.VmAddResponse{Group: &apipb.GroupInfo{Name: r.Msg.Name, Owner: "WS08R2-S2"}}), nil
}

func (f *fake) VmImport(ctx context.Context, r *connect.Request[apipb.VmImportRequest]) (*connect.Response[apipb.VmImportResponse], error) {
	if !r.Msg.Check {
		f.say(ctx, "imports %s", r.Msg.Files)
	}
	return connect.NewResponse(&apipb.VmImportResponse{
		Name: cmp.Or(r.Msg.Name, "shop"), Volume: cmp.Or(r.Msg.Volume, "Volume1"), Clock: "utc", Started: r.Msg.Start != nil, MemoryMib: 2048,
		Cpus: 2, Os: "linux", Left: []string{"the sound card", "the setting <svga>"}, Minor: []string{"the setting <svga>"},
		KnowsIdentity: true, Source: "OVF", Cards: importedCards(r.Msg),
	}), nil
}

func (f *fake) CsvEnable(context.Context, *connect.Request[apipb.CsvEnableRequest]) (*connect.Response[apipb.CsvEnableResponse], error) {
	return connect.NewResponse(&apipb.CsvEnableResponse{}), nil
}

func (f *fake) CsvAdd(ctx context.Context, r *connect.Request[apipb.CsvAddRequest]) (*connect.Response[apipb.CsvAddResponse], error) {
	f.say(ctx, "adds the volume %s, force %v", r.Msg.Disk, r.Msg.Force)
	return connect.NewResponse(&apipb.CsvAddResponse{Volume: &apipb.VolumeInfo{Name: "Volume2", Path: "/ClusterStorage/Volume2"}}), nil
}

func (f *fake) QuorumSet(
	ctx context.Context, r *connect.Request[apipb.QuorumSetRequest],
) (*connect.Response[apipb.QuorumSetResponse], error) {
	f.say(ctx, "sets %s %s", r.Msg.Mode, r.Msg.Witness)
	return connect.NewResponse(&apipb.QuorumSetResponse{Quorum: &apipb.QuorumInfo{Mode: r.Msg.Mode, Have: 3, Total: 3, Needed: 2}}), nil
}

func (f *fake) NodeDrain(
	ctx context.Context, r *connect.Request[apipb.NodeDrainRequest],
) (*connect.Response[apipb.NodeDrainResponse], error) {
	if !r.Msg.Check {
		f.say(ctx, "drains %s %s", r.Msg.Node, r.Msg.Force)
		f.change(func(s *apipb.StatusResponse) { kit.NodeNamed(s, r.Msg.Node).Drain = &apipb.DrainInfo{State: "drained"} })
	}
	return connect.NewResponse(&apipb.NodeDrainResponse{
		Node: r.Msg.Node, Plan: []*apipb.DrainItem{{Name: "vWS08-SQL01", Kind: "machine", How: "live", To: "WS08R2-S2"}},
	}), nil
}

func (f *fake) Validate(
	_ context.Context, _ *connect.Request[apipb.ValidateRequest], out *connect.ServerStream[apipb.ValidateUpdate],
) error {
	if err := out.Send(&apipb.ValidateUpdate{Running: "testing the clocks"}); err != nil {
		return err
	}
	return out.Send(&apipb.ValidateUpdate{Report: &apipb.Report{Warnings: 1, Checks: []*apipb.Check{
		{Name: "Clocks", Result: "warning", Text: "they differ by 1.4 s", Advice: "Run a time service on every node."},
		{Name: "Ports", Subject: "192.168.100.0/24", Result: "passed", Text: "all are open"},
	}}})
}

func (f *fake) BalanceShow(context.Context, *connect.Request[apipb.BalanceShowRequest]) (*connect.Response[apipb.BalanceInfo], error) {
	return connect.NewResponse(&apipb.BalanceInfo{
		Level: "medium", Hours: "22-6",
		Nodes: []*apipb.NodeLoad{
			{
				Node: "WS08R2-S1", Known: true, Cpus: 16, MemoryMib: 24 << 10, Loaded: 500, Load: &apipb.LoadResponse{
					Used:     &apipb.Use{CpuMilli: 4000, MemoryMib: 12 << 10},
					Machines: map[string]*apipb.Use{"vWS08-SQL01": {CpuMilli: 700, MemoryMib: 2 << 10}},
				},
			},
		},
	}), nil
}

func (f *fake) Explain(context.Context, *connect.Request[apipb.ExplainRequest]) (*connect.Response[apipb.ExplainResponse], error) {
	return connect.NewResponse(&apipb.ExplainResponse{
		Best: "WS08R2-S2", Why: "it has the most free memory", Nodes: []*apipb.NodeVerdict{{Node: "WS08R2-S1", Why: "it runs there"}},
	}), nil
}

func (f *fake) Plan(_ context.Context, r *connect.Request[apipb.PlanRequest]) (*connect.Response[apipb.PlanResponse], error) {
	if slices.Contains(r.Msg.Lost, "WS08R2-S2") {
		return nil, connect.NewError(connect.CodeInvalidArgument, errors.New("no node would be left"))
	}
	return connect.NewResponse(&apipb.PlanResponse{
		FailoverWait: f.failoverWait,
		Items:        []*apipb.PlanItem{{Name: "vWS08-SQL01", Kind: "machine", To: "WS08R2-S2", Why: "it is the only other node"}},
	}), nil
}

func (f *fake) VmStart(ctx context.Context, r *connect.Request[apipb.VmStartRequest]) (*connect.Response[apipb.VmStartResponse], error) {
	f.say(ctx, "starts %s", r.Msg.Name)
	if r.Msg.Name == harmful {
		return nil, connect.NewError(connect.CodeFailedPrecondition, errors.New("no node can have "+harmful))
	}
	return connect.NewResponse(&apipb.VmStartResponse{Group: &apipb.GroupInfo{Name: r.Msg.Name, Owner: "WS08R2-S2"}}), nil
}

// fakeOwners accepts one password.
type fakeOwners struct{}

func (fakeOwners) OwnerConfirm(
	_ context.Context, r *connect.Request[apipb.OwnerConfirmRequest],
) (*connect.Response[apipb.OwnerConfirmResponse], error) {
	if r.Msg.Password != samplePassword {
		return nil, connect.NewError(connect.CodePermissionDenied, errors.New("the password is wrong"))
	}
	return connect.NewResponse(&apipb.OwnerConfirmResponse{}), nil
}

func (f *fake) SessionCaller(name string, credential []byte) (access.Caller, error) {
	role, err := f.RoleOf(name, credential)
	return access.Caller{Role: role, Owner: f.hasOwner && role == access.Administrator}, err
}

func (*fake) RedeemClaimCode(string) bool { return false }

// RoleOf returns the roles of the test users. eve has been revoked.
func (*fake) RoleOf(name string, _ []byte) (access.Role, error) {
	switch name {
	case "anna":
		return access.Administrator, nil
	case "oleg":
		return access.Operator, nil
	case "rita":
		return access.Reader, nil
	}
	return access.Stranger, errors.New(name + " has been revoked")
}
