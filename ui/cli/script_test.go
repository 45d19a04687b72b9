package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	"quorate/cluster/answer"
	"quorate/cluster/api/apipb"
)

// Canned responses of the fake clusterd: a small cluster with a VM on its shared volume.

var moveDone = &apipb.MigrationUpdate{
	Id: 3, Vm: "vWS08-SQL01", From: "s1", To: "s2", Phase: "announce", Bytes: 2576980378, Rounds: 4, Done: true, Result: "completed",
	TotalMs: 8120, PauseUs: 21437,
}

var checks = []*apipb.Check{
	{
		Category: "Network", Name: "Reachability", Subject: "192.168.100.0/24", Result: "passed",
		Text: "every node reaches every other one, in 0.2 ms at most",
	},
	{
		Category: "System", Name: "Clocks", Subject: "s1, s2", Result: "warning", Text: "they differ by 1.4 s",
		Advice: "Run a time service on every node.",
	},
	{
		Category: "Storage", Name: "Reservations", Subject: "LABV0002 <1 TiB>", Result: "failed", Text: "s2 could write without a key",
		Advice: "Choose a target that keeps persistent reservations.",
	},
	{Category: "Storage", Name: "Latency", Subject: "LABR0003", Result: "skipped", Text: "it is not reachable"},
}

var web = &apipb.GroupInfo{
	Name: "vWS08-SQL01", Type: "vm", State: "online", Owner: "s1", Epoch: 7, Desired: "started", Volume: "Volume1", MemoryMib: 2048,
	Policy: policyShown, Watch: watchShown,
}

var watchShown = &apipb.WatchInfo{
	Items: []*apipb.WatchItem{
		{What: "guest agent", State: "failed"}, {What: "disk", State: "well"}, {What: "nginx", State: "not heard yet"},
	},
	AfterMs: 60000, Action: "reset", Used: 3, Limit: 3, PeriodMs: 3600000,
	Detail: "its guest agent has not answered for 1m0s; something was done about it 3 times within 1h0m0s, and it is left alone now",
}

var volume1 = &apipb.VolumeInfo{
	Name: "Volume1", Path: "/ClusterStorage/Volume1", Coordinator: "s1", State: "online", Size: 1 << 40, Used: 3 << 30, Free: 1<<40 - 4<<30,
	WarnAt: []uint32{80, 90, 95, 99}, Disk: "Cluster Disk 2", Epoch: 2,
	On: []*apipb.VolumeOnNode{
		{
			Node: "s1", State: "direct", Pauses: 3, LastPauseMs: 84, LongestPauseMs: 12300,
			PauseCounts: []*apipb.PauseCount{{UpToMs: 100, Count: 2}, {UpToMs: 10000}, {Count: 1}},
		},
		{Node: "s2", State: "paused", Reason: "waiting for the coordinator"},
	},
}

var disks = []*apipb.DiskInfo{
	{Name: "Cluster Disk 1", Id: "naa.6001", Size: 500 << 20, Role: "witness", State: "online", Serial: "LABQ0001"},
	{Name: "Cluster Disk 2", Id: "naa.6002", Size: 1 << 40, Role: "volume", State: "online", Serial: "LABV0002"},
	{Name: "Cluster Disk 3", Id: "naa.6003", Size: 200 << 20, Role: "group", Group: "shop", State: "online", Serial: "LABR0003"},
}

var quorumNow = &apipb.QuorumInfo{
	Mode: "node-and-disk-majority", Have: 3, Needed: 2, Total: 3, State: "ok",
	Witness: &apipb.Witness{Disk: "Cluster Disk 1", State: "online", Host: "s1"},
	Why:     "2 nodes are an even number of votes, so a witness decides", Survives: 1, Leader: "s1",
	Votes: []*apipb.Vote{
		{Name: "s1", Vote: true, Here: true, Why: "it is up", Site: "hall-a"},
		{Name: "s2", Vote: true, Here: true, Why: "it is up", Site: "hall-b"},
		{Name: "the witness", Witness: true, Vote: true, Here: true, Why: "the nodes have an even number of votes, so the witness decides"},
	},
}

var nodes = []*apipb.NodeInfo{
	{
		Name: "s1", State: "up", Vote: true, Address: "192.168.100.11", Coordinates: []string{"Volume1"}, Groups: []string{"vWS08-SQL01"},
		Id: 1, Epoch: 1,
		Addresses: []*apipb.Address{{Network: "192.168.100.0/24", Host: "192.168.100.11"}, {Network: "192.168.0.0/24", Host: "192.168.0.11"}},
		Version:   "0.2", Format: 3, Accelerator: "kvm", MemoryMib: 24576, Cpus: 8, CpuModel: "AMD EPYC",
		Watchdog: &apipb.WatchdogInfo{Device: "/dev/watchdog", TimeoutMs: 4000, Late: true},
	},
	{
		Name: "s2", State: "fencing", Vote: true, Address: "192.168.100.12", Id: 2, Epoch: 4, Reason: "s2 has not answered for 1.5 s",
		DownSinceMs: 1795516681000, Version: "0.1", Format: 2,
	},
}

func (f *fake) Status(context.Context, *connect.Request[apipb.StatusRequest]) (*connect.Response[apipb.StatusResponse], error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	q := proto.CloneOf(quorumNow)
	q.FailoverWait = f.failoverWait
	if f.stale {
		q.State = "lost"
		q.Have = 1
		q.Leader = ""
		q.Survives = 0
		q.Witness.State = "offline"
		q.Witness.Host = ""
		q.Votes[1].Here, q.Votes[2].Here = false, false
	}
	shown := nodes
	if f.bothUp {
		shown = []*apipb.NodeInfo{nodes[0], {Name: "s2", State: "up", Id: 2}}
	}
	s := f.maintained(&apipb.StatusResponse{
		Cluster: &apipb.ClusterInfo{
			Name: "ws08r2-cl01", Id: "5f1c", Address: "192.168.100.200", CsvEnabled: true, Format: 1, FormatReachable: 2,
			FormatWaits: []string{"s2 has version 0.1, which supports format 2"},
		},
		Quorum: q, Nodes: shown, Disks: disks, Volumes: []*apipb.VolumeInfo{volume1},
		Groups: []*apipb.GroupInfo{
			web,
			{Name: "Cluster Group", Type: "cluster", State: "online", Owner: "s1", Epoch: 2, Desired: "started"},
			{Name: "files", Type: "address", State: "failed", Owner: "s2", Detail: "no such network", Desired: "started"},
		},
		Stale: f.stale, AnsweredBy: "s1", Networks: networks, VirtualNetworks: vnets, Rules: rules,
		Profile: &apipb.Profile{
			Name: "normal", RaftHeartbeatMs: 150, ElectionMs: 1500, WitnessHeartbeatMs: 200, ChallengeMs: 1200, LeaseHeartbeatMs: 250, LeaseMs: 3000,
		},
	})
	if f.off != nil {
		s.Groups = append(s.Groups, f.off)
	}
	if f.tagged {
		s.Cluster.Format, s.Groups = cluster.TagFormat, append(s.Groups, taggedVMs...)
	}
	s.Problems = answer.Problems(s)
	return connect.NewResponse(s), nil
}

var networks = []*apipb.NetworkInfo{
	{
		Name: "Cluster Network 2", Subnet: "192.168.101.0/24", Role: "cluster", Metric: 1000, State: "partitioned",
		Detail:    "s2 is not reached by s1",
		Addresses: []*apipb.NetworkAddress{{Node: "s1", Host: "192.168.101.11"}, {Node: "s2", Host: "192.168.101.12"}},
	},
	{
		Name: "Cluster Network 1", Subnet: "192.168.100.0/24", Role: "cluster-and-client", Metric: 10000, State: "up",
		Addresses: []*apipb.NetworkAddress{{Node: "s1", Host: "192.168.100.11"}, {Node: "s2", Host: "192.168.100.12"}},
	},
}

var vnets = []*apipb.VirtualNetworkInfo{
	{
		Name: "Backup", Bridge: "br1", Vlan: 42, Trunk: "10-30,40",
		Nodes: []*apipb.VirtualNetworkNode{{Node: "s1", Bridge: "br1"}, {Node: "s2", Bridge: "br1"}},
	},
	{
		Name: "External", Bridge: "br0", Machines: []string{"vWS08-SQL01", "web1"},
		Nodes: []*apipb.VirtualNetworkNode{
			{Node: "s1", Bridge: "br0"},
			{
				Node: "s2", Bridge: "ext0", Own: true,
				Lacks: "the bridge ext0 of s2, which is its network External, is down: set it up there (`ip link set ext0 up`)",
			},
		},
	},
}

func (f *fake) VirtualNetworkSet(
	_ context.Context, r *connect.Request[apipb.VirtualNetworkSetRequest],
) (*connect.Response[apipb.VirtualNetworkSetResponse], error) {
	if r.Msg.Name == vnets[0].Name {
		return connect.NewResponse(&apipb.VirtualNetworkSetResponse{Network: vnets[0]}), nil
	}
	return connect.NewResponse(&apipb.VirtualNetworkSetResponse{Network: vnets[1]}), nil
}

func (f *fake) VirtualNetworkRemove(
	context.Context, *connect.Request[apipb.VirtualNetworkRemoveRequest],
) (*connect.Response[apipb.VirtualNetworkRemoveResponse], error) {
	return connect.NewResponse(&apipb.VirtualNetworkRemoveResponse{}), nil
}

func (f *fake) NetworkSet(
	_ context.Context, r *connect.Request[apipb.NetworkSetRequest],
) (*connect.Response[apipb.NetworkSetResponse], error) {
	return connect.NewResponse(&apipb.NetworkSetResponse{Network: networks[1]}), nil
}

func (f *fake) ClusterSet(context.Context, *connect.Request[apipb.ClusterSetRequest]) (*connect.Response[apipb.ClusterSetResponse], error) {
	return connect.NewResponse(&apipb.ClusterSetResponse{Cluster: &apipb.ClusterInfo{Name: "ws08r2-cl01", Address: "192.168.100.200"}}), nil
}

var cpuNow = &apipb.ClusterCpuResponse{
	Model: "IvyBridge", Set: true, Baseline: "IvyBridge", Models: []string{"x86-64-v2", "IvyBridge", "Haswell-noTSX"},
	Nodes: []*apipb.CpuNode{
		{Name: "s1", Vendor: "GenuineIntel", Family: "6", Processor: "Intel(R) Xeon(R) E5-2690 v4", Accelerator: "kvm", Most: "Broadwell-noTSX"},
		{
			Name: "s2", Vendor: "GenuineIntel", Family: "6", Processor: "Intel(R) Xeon(R) E5-2690 v2", Accelerator: "kvm", Most: "IvyBridge",
			LacksOf: "Haswell-noTSX", Lacks: []string{"avx2", "bmi1"},
		},
	},
	Machines: []*apipb.CpuMachine{
		{Name: "files", Owner: "s2", State: "offline"},
		{Name: "vWS08-SQL01", Owner: "s1", State: "online", Model: "x86-64-v2", Cluster: true, Waits: true},
		{Name: "web1", Owner: "s1", State: "online", Model: "host"},
		{Name: "web2", Owner: "s1", State: "online", Model: "IvyBridge", Cluster: true},
	},
}

func (f *fake) ClusterCpu(context.Context, *connect.Request[apipb.ClusterCpuRequest]) (*connect.Response[apipb.ClusterCpuResponse], error) {
	return connect.NewResponse(cpuNow), nil
}

func (f *fake) ClusterCpuSet(
	context.Context, *connect.Request[apipb.ClusterCpuSetRequest],
) (*connect.Response[apipb.ClusterCpuResponse], error) {
	return connect.NewResponse(cpuNow), nil
}

func (f *fake) ClusterUpgrade(
	context.Context, *connect.Request[apipb.ClusterUpgradeRequest],
) (*connect.Response[apipb.ClusterUpgradeResponse], error) {
	return connect.NewResponse(&apipb.ClusterUpgradeResponse{From: 1, To: 2}), nil
}

func (f *fake) ConfigExport(
	_ context.Context, r *connect.Request[apipb.ConfigExportRequest],
) (*connect.Response[apipb.ConfigExportResponse], error) {
	return connect.NewResponse(&apipb.ConfigExportResponse{
		Cluster: "ws08r2-cl01", Address: "192.168.100.200:7400", Nodes: []string{"192.168.100.11:7400"}, Ca: []byte("ca\n"),
		Certificate: []byte(r.Msg.User + "\n"), Key: []byte("key\n"),
	}), nil
}

func (f *fake) Version(context.Context, *connect.Request[apipb.VersionRequest]) (*connect.Response[apipb.VersionResponse], error) {
	return connect.NewResponse(&apipb.VersionResponse{Version: "0.1"}), nil
}

func (f *fake) Validate(
	_ context.Context, r *connect.Request[apipb.ValidateRequest], out *connect.ServerStream[apipb.ValidateUpdate],
) error {
	_ = f.answer(context.Background(), r.Msg)
	f.mu.Lock()
	defer f.mu.Unlock()
	report := &apipb.Report{Checks: f.check, BeganMs: 1795516681000, EndedMs: 1795516684250, Nodes: []string{"s1", "s2"}}
	for _, c := range f.check {
		switch c.Result {
		case "failed":
			report.Errors++
		case "warning":
			report.Warnings++
		}
		if err := out.Send(&apipb.ValidateUpdate{Running: c.Name}); err != nil {
			return err
		}
		if err := out.Send(&apipb.ValidateUpdate{Check: c}); err != nil {
			return err
		}
	}
	return out.Send(&apipb.ValidateUpdate{Report: report})
}

func tell(out *connect.ServerStream[apipb.Progress], list ...*apipb.Progress) error {
	for _, p := range list {
		if err := out.Send(p); err != nil {
			return err
		}
	}
	return nil
}

func (f *fake) Create(_ context.Context, r *connect.Request[apipb.CreateRequest], out *connect.ServerStream[apipb.Progress]) error {
	_ = f.answer(context.Background(), r.Msg)
	return tell(out, &apipb.Progress{Step: "san", Detail: "log in to 192.168.0.1:3260 on every node"},
		&apipb.Progress{Step: "disks", Warning: "LABX is seen by s1 alone"},
		&apipb.Progress{Step: "done", Detail: "cluster " + r.Msg.Name + " is up", Done: true})
}

func (f *fake) ClusterBackup(
	context.Context, *connect.Request[apipb.ClusterBackupRequest],
) (*connect.Response[apipb.ClusterBackupResponse], error) {
	return connect.NewResponse(&apipb.ClusterBackupResponse{File: []byte("settings")}), nil
}

func (f *fake) ClusterDestroy(
	_ context.Context, r *connect.Request[apipb.ClusterDestroyRequest], out *connect.ServerStream[apipb.Progress],
) error {
	return tell(out, &apipb.Progress{Step: "nodes", Detail: "remove s2"},
		&apipb.Progress{Step: "done", Detail: "cluster " + r.Msg.Name + " does not exist any more", Done: true})
}

func (f *fake) ClusterRestore(
	_ context.Context, r *connect.Request[apipb.ClusterRestoreRequest], out *connect.ServerStream[apipb.Progress],
) error {
	_ = f.answer(context.Background(), r.Msg)
	return tell(out, &apipb.Progress{Step: "volumes", Detail: "Volume1"}, &apipb.Progress{
		Step: "missing", Warning: "anna needs a new certificate",
	}, &apipb.Progress{Step: "done", Detail: "everything is there", Done: true})
}

func (f *fake) NodeAdd(_ context.Context, r *connect.Request[apipb.NodeAddRequest], out *connect.ServerStream[apipb.Progress]) error {
	_ = f.answer(context.Background(), r.Msg)
	if r.Msg.Nodes[0] == "cut-off" {
		return tell(out, &apipb.Progress{Step: "node", Detail: "add it"})
	}
	return tell(out, &apipb.Progress{Step: "done", Detail: "added", Done: true})
}

func (f *fake) NodeSet(context.Context, *connect.Request[apipb.NodeSetRequest]) (*connect.Response[apipb.NodeSetResponse], error) {
	return connect.NewResponse(&apipb.NodeSetResponse{}), nil
}

func (f *fake) NodeRemove(
	_ context.Context, r *connect.Request[apipb.NodeRemoveRequest],
) (*connect.Response[apipb.NodeRemoveResponse], error) {
	return connect.NewResponse(&apipb.NodeRemoveResponse{Node: cmp.Or(r.Msg.Node, "s1")}), nil
}

func (f *fake) QuorumForce(
	_ context.Context, r *connect.Request[apipb.QuorumForceRequest],
) (*connect.Response[apipb.QuorumForceResponse], error) {
	return connect.NewResponse(&apipb.QuorumForceResponse{
		ClusterName: "ws08r2-cl01", Done: r.Msg.ClusterName == "ws08r2-cl01",
		Warnings: []string{"What others have acknowledged and s1 never heard is lost.", "s2 does not answer."},
	}), nil
}

func (f *fake) QuorumSet(
	_ context.Context, r *connect.Request[apipb.QuorumSetRequest],
) (*connect.Response[apipb.QuorumSetResponse], error) {
	return connect.NewResponse(&apipb.QuorumSetResponse{Quorum: quorumNow, Text: "quorum is " + r.Msg.Mode}), nil
}

func (f *fake) DiskAdd(context.Context, *connect.Request[apipb.DiskAddRequest]) (*connect.Response[apipb.DiskAddResponse], error) {
	return connect.NewResponse(&apipb.DiskAddResponse{Added: disks[:1], Skipped: []string{"LABX: s2 does not see it"}}), nil
}

func (f *fake) CsvEnable(context.Context, *connect.Request[apipb.CsvEnableRequest]) (*connect.Response[apipb.CsvEnableResponse], error) {
	return connect.NewResponse(&apipb.CsvEnableResponse{}), nil
}

func (f *fake) CsvAdd(context.Context, *connect.Request[apipb.CsvAddRequest]) (*connect.Response[apipb.CsvAddResponse], error) {
	return connect.NewResponse(&apipb.CsvAddResponse{Volume: volume1}), nil
}

// VmImport implements the service: sql.vmx is on a network that the cluster does not have.
func (f *fake) VmImport(_ context.Context, r *connect.Request[apipb.VmImportRequest]) (*connect.Response[apipb.VmImportResponse], error) {
	if file := r.Msg.Files[0]; file == "shop.ova" || file == "full.ova" {
		return importFromAppliance(r.Msg)
	}
	res := &apipb.VmImportResponse{
		Name: "web1", Volume: "Volume1", Folder: "/ClusterStorage/Volume1/web1", Source: "VMware", MemoryMib: 4096, Cpus: 2, Os: "windows",
		Firmware: "uefi", SecureBoot: true, Tpm: true, Clock: "local", Sockets: 1, Boot: "disk", Uuid: "33221100-5544-7766-8899-aabbccddeeff",
		Disks: []*apipb.ImportedDisk{
			{File: "web1-disk1.vmdk in web1.ova", Size: 40 << 30, Bus: "sata", FormerController: "lsilogic"}, {Size: 1 << 30, Bus: "sata"},
		},
		Cards: []*apipb.ImportedCard{{From: "VM Network", Network: "lan", Mac: "00:50:56:01:02:03", Model: "e1000e"}},
		Left:  []string{"the device \"Parallel port\""},
	}
	if strings.HasSuffix(r.Msg.Files[0], ".vmx") {
		res.Cards[0].Network, res.Needs = "", []string{
			"the cluster has no network \"VM Network\": choose one for its card, as in --network 'VM Network=br0'",
		}
	}
	return connect.NewResponse(res), nil
}

func (f *fake) EventAdd(context.Context, *connect.Request[apipb.EventAddRequest]) (*connect.Response[apipb.EventAddResponse], error) {
	return connect.NewResponse(&apipb.EventAddResponse{}), nil
}

func (f *fake) VmCreate(_ context.Context, r *connect.Request[apipb.VmCreateRequest]) (*connect.Response[apipb.VmCreateResponse], error) {
	return connect.NewResponse(&apipb.VmCreateResponse{
		Folder: "/ClusterStorage/Volume1/" + r.Msg.Name, Volume: "Volume1", CloudInit: r.Msg.CloudInit != nil,
	}), nil
}

func (f *fake) VmAdd(context.Context, *connect.Request[apipb.VmAddRequest]) (*connect.Response[apipb.VmAddResponse], error) {
	return connect.NewResponse(&apipb.VmAddResponse{Group: web}), nil
}

func (f *fake) VmRemove(context.Context, *connect.Request[apipb.VmRemoveRequest]) (*connect.Response[apipb.VmRemoveResponse], error) {
	return connect.NewResponse(&apipb.VmRemoveResponse{}), nil
}

func (f *fake) VmClone(_ context.Context, r *connect.Request[apipb.VmCloneRequest]) (*connect.Response[apipb.VmCloneResponse], error) {
	return connect.NewResponse(&apipb.VmCloneResponse{Folder: "/ClusterStorage/Volume1/" + r.Msg.NewName, Volume: "Volume1"}), nil
}

func (f *fake) VmRename(_ context.Context, r *connect.Request[apipb.VmRenameRequest]) (*connect.Response[apipb.VmRenameResponse], error) {
	return connect.NewResponse(&apipb.VmRenameResponse{Folder: "/ClusterStorage/Volume1/" + r.Msg.NewName}), nil
}

func (f *fake) VmTemplate(
	_ context.Context, r *connect.Request[apipb.VmTemplateRequest],
) (*connect.Response[apipb.VmTemplateResponse], error) {
	return connect.NewResponse(&apipb.VmTemplateResponse{Folder: "/ClusterStorage/Volume1/" + r.Msg.Name}), nil
}

func (f *fake) VmSendKeys(context.Context, *connect.Request[apipb.VmSendKeysRequest]) (*connect.Response[apipb.VmSendKeysResponse], error) {
	return connect.NewResponse(&apipb.VmSendKeysResponse{}), nil
}

func (f *fake) VmScreenshot(
	context.Context, *connect.Request[apipb.VmScreenshotRequest],
) (*connect.Response[apipb.VmScreenshotResponse], error) {
	return connect.NewResponse(&apipb.VmScreenshotResponse{Png: []byte("a picture")}), nil
}

func (f *fake) VmDelete(_ context.Context, r *connect.Request[apipb.VmDeleteRequest]) (*connect.Response[apipb.VmDeleteResponse], error) {
	return connect.NewResponse(&apipb.VmDeleteResponse{
		Folder: "/ClusterStorage/Volume1/" + r.Msg.Name, HighlyAvailable: true, Saved: true, Foreign: []string{"notes\n.txt", "old/"},
		Stays: []string{"/ClusterStorage/Volume2/data.raw"},
	}), nil
}

func (f *fake) VmStart(context.Context, *connect.Request[apipb.VmStartRequest]) (*connect.Response[apipb.VmStartResponse], error) {
	return connect.NewResponse(cmp.Or(f.started, &apipb.VmStartResponse{Group: web})), nil
}

func (f *fake) VmStop(context.Context, *connect.Request[apipb.VmStopRequest]) (*connect.Response[apipb.VmStopResponse], error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.stopped) == 0 {
		return connect.NewResponse(&apipb.VmStopResponse{Group: web}), nil
	}
	res := f.stopped[0]
	if len(f.stopped) > 1 {
		f.stopped = f.stopped[1:]
	}
	return connect.NewResponse(res), nil
}

// sleeper is a saved VM whose saved state is unusable.
var sleeper = &apipb.GroupInfo{
	Name: "files1", Type: "vm", State: "saved", Owner: "s2", Epoch: 3, Desired: "stopped", Volume: "Volume1", MemoryMib: 2048,
	SavedMs: 1795516681000, SavedBytes: 700 << 20, SavedFault: "it is torn", Detail: "it is torn",
}

func (f *fake) VmSave(context.Context, *connect.Request[apipb.VmSaveRequest]) (*connect.Response[apipb.VmSaveResponse], error) {
	g := proto.CloneOf(web)
	g.State = "saved"
	g.Desired = "stopped"
	g.SavedMs = 1795516681000
	g.SavedBytes = 700 << 20
	return connect.NewResponse(&apipb.VmSaveResponse{Group: g}), nil
}

func (f *fake) VmDiscardState(
	_ context.Context, r *connect.Request[apipb.VmDiscardStateRequest],
) (*connect.Response[apipb.VmDiscardStateResponse], error) {
	_ = f.answer(context.Background(), r.Msg)
	return connect.NewResponse(&apipb.VmDiscardStateResponse{Group: web}), nil
}

func (f *fake) VmMedium(_ context.Context, r *connect.Request[apipb.VmMediumRequest]) (*connect.Response[apipb.VmMediumResponse], error) {
	_ = f.answer(context.Background(), r.Msg)
	return connect.NewResponse(&apipb.VmMediumResponse{Iso: r.Msg.Iso, Running: r.Msg.Name != sleeper.Name}), nil
}

func (f *fake) QuickMigrate(
	_ context.Context, r *connect.Request[apipb.QuickMigrateRequest], out *connect.ServerStream[apipb.MigrationUpdate],
) error {
	u := &apipb.MigrationUpdate{Id: 8, Vm: r.Msg.Vm, From: "s1", To: r.Msg.To, Phase: "save", Bytes: 300 << 20}
	if err := out.Send(u); err != nil {
		return err
	}
	u = proto.CloneOf(u)
	u.Phase = "over"
	u.Done = true
	u.Result = "completed"
	u.TotalMs = 3210
	u.Bytes = 700 << 20
	return out.Send(u)
}

func (f *fake) VmMove(_ context.Context, r *connect.Request[apipb.VmMoveRequest]) (*connect.Response[apipb.VmMoveResponse], error) {
	g := proto.CloneOf(web)
	g.State = "offline"
	g.Desired = "stopped"
	g.Owner = r.Msg.To
	return connect.NewResponse(&apipb.VmMoveResponse{Group: g}), nil
}

// hostile is a VM whose settings and console log contain escape sequences that clear a terminal.
const (
	hostile         = "hostile"
	hostileLog      = hostileSettings + "\r\n\x9b2J\n"
	hostileSettings = "name: hostile\ndescription: \x1b[2J\n"
)

// VmChange adds devices to files1, which is saved. For web, every change except the description is deferred
// to the next start.
func (f *fake) VmChange(_ context.Context, r *connect.Request[apipb.VmChangeRequest]) (*connect.Response[apipb.VmChangeResponse], error) {
	res := &apipb.VmChangeResponse{Running: r.Msg.Name == web.Name, Saved: r.Msg.Name == sleeper.Name}
	switch r.Msg.Change.(type) {
	case *apipb.VmChangeRequest_Set:
		res.Waits = waiting[:1]
	case *apipb.VmChangeRequest_AddDisk:
		res.Device = "disk2.raw"
	case *apipb.VmChangeRequest_RemoveDisk:
		res.Waits, res.Why = waiting[2:], "its guest has not released the disk yet"
	case *apipb.VmChangeRequest_AddCard:
		res.Device = "52:54:00:8f:89:c1"
	}
	return connect.NewResponse(res), nil
}

var waiting = []*apipb.VmDifference{
	{Setting: "memory_mib", Now: "2048 MiB", Next: "4096 MiB"},
	{Setting: "disk disk2.raw", Next: "20 GiB, virtio, raw"},
	{Setting: "disk disk1.raw", Now: "8 GiB, virtio, raw"},
}

func (f *fake) VmShow(_ context.Context, r *connect.Request[apipb.VmShowRequest]) (*connect.Response[apipb.VmShowResponse], error) {
	res := &apipb.VmShowResponse{Folder: "/ClusterStorage/Volume1/" + r.Msg.Name, Settings: "name: " + r.Msg.Name + "\nmemory_mib: 2048\n"}
	switch r.Msg.Name {
	case web.Name:
		res.Group, res.Waits = web, waiting
		res.Disks = []*apipb.VmDiskInfo{
			{Path: "disk0.raw", Format: "raw", Size: 40 << 30, Bus: "virtio"}, {Path: "disk2.raw", Format: "raw", Size: 20 << 30, Bus: "virtio"},
		}
		res.Cards = []*apipb.VmCardInfo{{Mac: "52:54:00:8f:89:c1", Network: "External", Model: "virtio", Vlan: 7}}
	case sleeper.Name:
		res.Group = sleeper
	case "nope\x1b[2J":
		return nil, connect.NewError(connect.CodeNotFound, errors.New("there is no machine "+r.Msg.Name))
	case "nope":
		return nil, connect.NewError(connect.CodeNotFound, fmt.Errorf("there is no machine %q", r.Msg.Name))
	case hostile:
		res.Settings, res.Console = hostileSettings, []byte(hostileLog)
		return connect.NewResponse(res), nil
	}
	if r.Msg.Console {
		res.Console = []byte("login: \n")
	}
	return connect.NewResponse(res), nil
}

func (f *fake) MigrationList(
	context.Context, *connect.Request[apipb.MigrationListRequest],
) (*connect.Response[apipb.MigrationListResponse], error) {
	return connect.NewResponse(&apipb.MigrationListResponse{Moves: []*apipb.MigrationUpdate{
		{
			Id: 5, Vm: "web2", From: "s1", To: "s2", Phase: "copy", Bytes: 1 << 30, Remaining: 1 << 28, Rate: 110 << 20, DirtyRate: 30 << 20,
			Rounds: 2, ExpectedMs: 3400, PauseLimitMs: 30, Network: "Migration", Carriage: "2 streams, compressed",
		},
		{Id: 6, Vm: "vWS08-SQL01", From: "s1", To: "s2", Phase: "queued", Waits: "s1 sends 2, as many as may leave it at once", Priority: 4},
		moveDone,
	}}), nil
}

func (f *fake) MigrationCancel(
	context.Context, *connect.Request[apipb.MigrationCancelRequest],
) (*connect.Response[apipb.MigrationCancelResponse], error) {
	return connect.NewResponse(&apipb.MigrationCancelResponse{}), nil
}

func (f *fake) MigrationSet(
	_ context.Context, r *connect.Request[apipb.MigrationSetRequest],
) (*connect.Response[apipb.MigrationSetResponse], error) {
	o := r.Msg.Options
	if o == nil {
		o = &apipb.MigrationOptions{}
	}
	auto, remedies := "auto", "pause,bandwidth,throttle"
	o.Compression, o.Remedies = &auto, &remedies
	return connect.NewResponse(&apipb.MigrationSetResponse{Settings: &apipb.MigrationSettings{Out: r.Msg.GetOut(), In: 2, Options: o}}), nil
}

func (f *fake) MigrationCheck(
	_ context.Context, r *connect.Request[apipb.MigrationCheckRequest],
) (*connect.Response[apipb.MigrationCheckResponse], error) {
	res := &apipb.MigrationCheckResponse{
		Vm: r.Msg.Vm, From: "s1", To: "s2", Network: "Migration", Carriage: "one stream", Rate: 110 << 20, DirtyRate: 3 << 20, Bytes: 1 << 30,
		ExpectedMs: 9570, ExpectedPauseMs: 15,
	}
	res.Findings = []*apipb.MigrationFinding{{Severity: "warning", What: "qemu", Text: "s2 has QEMU 7.2.0, older than 9.0.0 on s1"}}
	if r.Msg.To == "s3" {
		res.To = "s3"
		res.Findings = []*apipb.MigrationFinding{{Severity: "error", What: "memory", Text: "it needs 2048 MiB and s3 has 512 MiB free"}}
	}
	return connect.NewResponse(res), nil
}

func (f *fake) LiveMigrate(
	_ context.Context, r *connect.Request[apipb.LiveMigrateRequest], out *connect.ServerStream[apipb.MigrationUpdate],
) error {
	_ = f.answer(context.Background(), r.Msg)
	f.mu.Lock()
	defer f.mu.Unlock()
	step := func(phase string, bytes, rounds, left int64) error {
		return out.Send(&apipb.MigrationUpdate{
			Id: 3, Vm: r.Msg.Vm, From: "s1", To: "s2", Phase: phase, Bytes: bytes, Rounds: rounds,
			Rate: bytes / 2, Remaining: left, DirtyRate: left / 8, ExpectedMs: left >> 18,
		})
	}
	for _, err := range []error{
		step("prepare", 0, 0, 0), step("copy", 512<<20, 1, 1536<<20), step("copy", 2<<30, 2, 64<<20), step("finish", 2200<<20, 4, 0),
	} {
		if err != nil {
			return err
		}
	}
	if f.moved == nil {
		return nil
	}
	return out.Send(f.moved)
}

func (f *fake) VmMoveStorage(
	_ context.Context, r *connect.Request[apipb.VmMoveStorageRequest], out *connect.ServerStream[apipb.StorageUpdate],
) error {
	_ = f.answer(context.Background(), r.Msg)
	up := apipb.StorageUpdate{Name: r.Msg.Name, From: "Volume1", To: "Volume2", Phase: "copying", Copied: 1 << 30, Total: 40 << 30}
	if err := out.Send(&up); err != nil {
		return err
	}
	up.Phase = "over"
	up.Copied = 0
	up.Total = 0
	up.Done = true
	up.Moved = true
	if r.Msg.Cancel || r.Msg.To == "Volume3" {
		up.Moved, up.Reason = false, "it has 1 byte free"
	}
	return out.Send(&up)
}

func (f *fake) Events(ctx context.Context, r *connect.Request[apipb.EventsRequest], out *connect.ServerStream[apipb.Event]) error {
	_ = f.answer(ctx, r.Msg)
	for _, e := range []*apipb.Event{
		{Id: 1, AtMs: 1795516681915, Level: "info", Kind: "group-state", Subject: "vWS08-SQL01", Text: "vWS08-SQL01 is online on s1", By: "anna"},
		{Id: 2, AtMs: 1795516701002, Level: "error", Kind: "node-down", Subject: "s2", Text: "node s2 is down: it does\x1b[2Jnot answer"},
	} {
		if err := out.Send(e); err != nil {
			return err
		}
	}
	if r.Msg.Follow {
		<-ctx.Done()
	}
	return nil
}

func (f *fake) Describe(context.Context, *connect.Request[apipb.DescribeRequest]) (*connect.Response[apipb.NodeDescription], error) {
	return connect.NewResponse(&apipb.NodeDescription{
		Name: "s1", Version: "0.1", Fingerprint: "7120a2", Addresses: nodes[0].Addresses, CpuModel: "AMD EPYC", Cpus: 8, MemoryMib: 24576,
		Accelerator: "tcg", AcceleratorNote: "KVM is not available", QemuVersion: "7.2.22", Os: "Debian GNU/Linux 12 (bookworm)", Kernel: "6.1.0",
	}), nil
}

func (f *fake) Enroll(context.Context, *connect.Request[apipb.EnrollRequest]) (*connect.Response[apipb.EnrollResponse], error) {
	return connect.NewResponse(&apipb.EnrollResponse{Line: "quorate1,s1,192.168.0.11:7400,7120a2,bmUo"}), nil
}

var targets = []*apipb.SanTarget{
	{Iqn: "iqn.2026-11.example:san", Portals: []string{"192.168.0.1:3260"}, Favourite: true, Luns: []*apipb.Lun{
		{
			Url: "iscsi://192.168.0.1:3260/iqn.2026-11.example:san/1", Id: "naa.6001", Serial: "LABQ0001", Vendor: "QUORATE", Product: "Q",
			Size: 500 << 20, BlockSize: 512, Holds: "quorate witness of ws08r2-cl01",
		},
		{
			Url: "iscsi://192.168.0.1:3260/iqn.2026-11.example:san/2", Id: "naa.6002", Serial: "LABV0002", Vendor: "QUORATE", Product: "V",
			Size: 1 << 40, BlockSize: 512,
		},
	}},
	{Iqn: "iqn.2026-11.example:locked", Portals: []string{"192.168.0.1:3260"}, Error: "login refused: CHAP is wanted"},
	{Iqn: "iqn.2026-11.example:empty"},
}

func (f *fake) SanDiscover(
	context.Context, *connect.Request[apipb.SanDiscoverRequest],
) (*connect.Response[apipb.SanDiscoverResponse], error) {
	return connect.NewResponse(&apipb.SanDiscoverResponse{Targets: targets}), nil
}

func (f *fake) SanLogin(context.Context, *connect.Request[apipb.SanLoginRequest]) (*connect.Response[apipb.SanLoginResponse], error) {
	return connect.NewResponse(&apipb.SanLoginResponse{Targets: targets[:1]}), nil
}

func (f *fake) SanList(context.Context, *connect.Request[apipb.SanListRequest]) (*connect.Response[apipb.SanListResponse], error) {
	return connect.NewResponse(&apipb.SanListResponse{Targets: targets[:1]}), nil
}

func (f *fake) CsvMove(context.Context, *connect.Request[apipb.CsvMoveRequest]) (*connect.Response[apipb.CsvMoveResponse], error) {
	return connect.NewResponse(&apipb.CsvMoveResponse{Volume: volume1}), nil
}

func (f *fake) CsvCheck(_ context.Context, r *connect.Request[apipb.CsvCheckRequest]) (*connect.Response[apipb.CsvCheckResponse], error) {
	return connect.NewResponse(&apipb.CsvCheckResponse{Node: "s1", Files: 12, Directories: 3, Extents: 40, Findings: []*apipb.VolumeFinding{
		{What: "copy 2 of the label is damaged", Mended: r.Msg.Repair},
		{What: "inode 7 has 2 names, but its counter says 3", Mended: r.Msg.Repair},
	}}), nil
}

func (f *fake) CsvGrow(context.Context, *connect.Request[apipb.CsvGrowRequest]) (*connect.Response[apipb.CsvGrowResponse], error) {
	return connect.NewResponse(&apipb.CsvGrowResponse{Volume: volume1, From: 1 << 40, To: 1<<40 + 1<<39, Unasked: []string{"s3"}}), nil
}

func (f *fake) CsvMaintenance(
	_ context.Context, r *connect.Request[apipb.CsvMaintenanceRequest],
) (*connect.Response[apipb.CsvMaintenanceResponse], error) {
	v := proto.CloneOf(volume1)
	if r.Msg.On {
		v.State = "maintenance"
		v.Maintenance = true
		v.Held = []string{"vWS08-SQL01"}
	}
	return connect.NewResponse(&apipb.CsvMaintenanceResponse{Volume: v}), nil
}

func (f *fake) CsvRemove(context.Context, *connect.Request[apipb.CsvRemoveRequest]) (*connect.Response[apipb.CsvRemoveResponse], error) {
	return connect.NewResponse(&apipb.CsvRemoveResponse{Disk: "Cluster Disk 2"}), nil
}

func (f *fake) CsvUnmap(_ context.Context, r *connect.Request[apipb.CsvUnmapRequest]) (*connect.Response[apipb.CsvUnmapResponse], error) {
	v := proto.CloneOf(volume1)
	if r.Msg.On {
		v.Unmap = &apipb.VolumeUnmapInfo{Rate: r.Msg.Rate}
	}
	return connect.NewResponse(&apipb.CsvUnmapResponse{Volume: v}), nil
}

func (f *fake) CsvSet(_ context.Context, r *connect.Request[apipb.CsvSetRequest]) (*connect.Response[apipb.CsvSetResponse], error) {
	v := proto.CloneOf(volume1)
	v.WarnAt = r.Msg.WarnAt
	return connect.NewResponse(&apipb.CsvSetResponse{Volume: v}), nil
}
