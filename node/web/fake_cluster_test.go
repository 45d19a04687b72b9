package web

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"quorate/cluster/access"
	"quorate/cluster/api/apipb"
	"quorate/ui/console/kit"
)

// fixedResponses are the responses to the calls for which the fake has no method, in protobuf's text format. TEXT
// stands for a text of a user, and WHEN for a time.
var fixedResponses = map[protoreflect.Name]string{
	"EstateShow": `sources {name: "hv1" address: "smb://hv1/VMs" user: "reader"}
		import {source: "hv1" state: "failed" reason: TEXT begun_ms: WHEN copied: 1073741824 total: 1073741824
			vms {id: "a" name: "vWS08-DC01" volume: "Volume1" bytes: 1073741824 state: "imported"}
			vms {id: "b" name: TEXT volume: "Volume1" bytes: 4294967296 state: "failed" reason: TEXT}}`,
	"EstateList": `source: "hv1" read_ms: WHEN networks {from: "External (VLAN 20)"} networks {from: TEXT} findings {text: TEXT}
		vms {id: "dc/dc.vmx" name: "dc" kind: "VMware" power: "off" state: "imported" imported_as: "vWS08-DC01" bytes: 1073741824}
		vms {id: "crm.ova" name: "crm" kind: "OVF" power: "off" state: "ready" memory_mib: 4096 bytes: 4294967296 not_taken_over: TEXT}
		vms {id: "erp 2.ova" name: "erp" kind: "OVF" power: "off" state: "ready" memory_mib: 8192 bytes: 4294967296}
		vms {id: TEXT name: TEXT kind: "Hyper-V" power: "saved" state: "undecided" findings {text: TEXT}}
		vms {id: "100.conf" name: "mail" kind: "Proxmox VE" power: "running" state: "refused" findings {text: TEXT}}`,
	"EstateCheck":     `vms {name: "crm"} duration_ms: 90000 volumes {volume: "Volume1" needed: 4294967296 free: 8589934592}`,
	"EstateRequests":  `vms {source: "hv1" files: "crm.ova"}`,
	"EstateSourceAdd": `name: "hv1"`, "EstateSourceSet": `name: "hv1"`, "EstateSourceRemove": ``, "EstateChoose": ``,
	"EstateImport": ``, "EstateResume": ``, "EstateCancel": ``,
	"UpsShow": `settings {address: "ups@192.0.2.9:3493" after_ms: 300000 resume_after_ms: 120000}
		readings {node: "WS08R2-S1" state: "battery" model: TEXT charge_percent: 80 runtime_ms: 900000} readings {node: "s4" fault: TEXT}`,
	"ImageUploadShow": `id: "A" image {id: "1f" version: TEXT built_ms: WHEN}`,
	"BootDiskList": `disks {path: "/dev/sda" state: "in sync"} disks {path: "/dev/sdb" state: "in sync" model: TEXT}
		others {path: "/dev/sdc" serial: "LUN1" san: true} others {path: "/dev/sdd" model: TEXT serial: "it's new" proposed: true}`,
	"LocalDiskList": `disks {path: "/dev/sdd" model: TEXT serial: "it's new" proposed: true}
		disks {path: "/dev/sde" serial: "E1" proposed: true} disks {path: "/dev/sdf" contents: "ext4"}`,
	"ServerShow": `boot_disks {path: "/dev/sda" state: "in sync" model: TEXT} boot_disks {path: "/dev/sdb" state: "rebuilding" percent: 40}
		uptime_ms: 90000000 vendor: TEXT model: "R650" os: "Debian" initiator: "iqn.2011-08.example:s1" wwpns: "21:00:00:24"
		nics {name: "eno1" mac: "52:54:00:00:00:01" driver: TEXT master: "bond0" up: true speed_mbit: 10000 mtu: 1500}
		disks {name: "sda" model: TEXT serial: TEXT size: 480000000000}`,
	"ServerUpdates": `refreshed_ms: WHEN
		updates {name: "linux-image-amd64" from: "6.12.1" to: TEXT security: true needs_reboot: true}`,
	"ServerSettingsShow": `settings {dns_servers: "192.0.2.2" search_domains: "corp.example"}`,
	"ConsoleCertificateShow": `names: "cluster.corp.example" issuer: TEXT until_ms: WHEN
		acme_directory: "https://ca.example" renewal_fault: TEXT`,
	"TaskList": `
		tasks {id: 4 operation: "migration" machine: "vWS08-DC01" detail: "to WS08R2-S1" state: "done" by: "oleg"
			begun_ms: 1795516672500 ended_ms: WHEN}
		tasks {id: 5 operation: "checkpoint" machine: "vWS08-FS01" state: "failed" reason: TEXT begun_ms: WHEN ended_ms: WHEN}
		tasks {id: 7 operation: "backup" machine: "vWS08-SQL01" detail: "to nas" state: "running" done: 10737418240 total: 42949672960
			percent: 25 begun_ms: WHEN}
		tasks {id: 8 operation: "clone" machine: "vWS08-WEB01" state: "running" by: "anna" begun_ms: WHEN}`,
	"TaskShow":   `id: 9 operation: "stop" machine: "vWS08-DC01" state: "running"`,
	"TaskCancel": `state: "cancelled"`,
	"BackupScheduleList": `
		schedules {name: "nightly" target: "nas" every: "1d" window: "22:00-05:00" time_zone: "Europe/Berlin" keep: "7d,4w" next_ms: WHEN
			except: "vWS08-WEB01"}
		schedules {name: "databases" target: "nas" every: "1h" window: "always" time_zone: "UTC" keep: "24h" next_ms: WHEN
			machines: "vWS08-SQL01" tags: TEXT}`,
	"BackupScheduleSet": "", "BackupScheduleRemove": "", "BackupTargetSet": "", "BackupTargetRemove": "", "BackupRemove": "",
	"BackupAttach": "", "BackupUnlock": "", "BackupReportSet": "",
	"BackupReport": `summary: "backups of the last day: 2 made, 1 verified, 0 failed; VMs without a recent restore point: 1" troubled: true
		daily: "07:00" time_zone: "UTC" recipients: "ops"`,
	"BackupRun": `jobs {id: 9}`, "BackupFetch": `archived: ["p1", "p2"]`,
	"ReplicaPoints": `points {id: "r1" at_ms: 1795516381000 consistency: "frozen" stored: 12884901888}
		points {id: "r2" at_ms: WHEN consistency: "crash" stored: 8388608}`,
	"ReplicaEnable": `machine: "vWS08-DC01" peer: "site-b"`, "ReplicaDisable": "", "ReplicaSync": "",
	"PeerSet": "", "PeerRemove": "", "PeerConfirm": "",
	"TrashList": `keep_ms: 604800000
		entries {id: "t1" volume: "Volume1" kind: "deleted" machine: "vWS08-OLD" at_ms: WHEN expires_ms: 1796121481000 bytes: 21474836480}
		entries {id: "t2" volume: "Volume1" kind: "disk" machine: "vWS08-DC01" disk: TEXT at_ms: WHEN expires_ms: 1796121481000 bytes: 1048576}`,
	"TrashRestore": `name: "vWS08-OLD" entry {id: "t1" volume: "Volume1" kind: "deleted" at_ms: WHEN}`, "TrashSet": "",
	"PlacementShow": `memory_percent: 90 reserve: 1
		nodes {node: "WS08R2-S1" state: "up" memory_mib: 22118 memory_given_mib: 10240 cpus_given: 6 machines: 3}
		nodes {node: "WS08R2-S2" state: "up" memory_mib: 22118 memory_given_mib: 6144 cpus_given: 4 machines: 2}`,
	"BalanceRun": `moves {group: "vWS08-DC01" from: "WS08R2-S1" to: "WS08R2-S2" why: TEXT}`,
	"QuotaList":  `quotas {tag: "shop" memory_mib: 65536 cpus: 32 priority: "medium" vms: 2 used_memory_mib: 8192 used_cpus: 4}`,
	"QuotaSet":   "", "QuotaRemove": "", "ProblemAcknowledge": "", "ProblemUnacknowledge": "",
	"PlacementSet": "", "RuleSet": "", "RuleRemove": "", "BalanceSet": "",
	"MigrationSet": `settings {out: 2 in: 2 options {compression: "auto" remedies: "pause,bandwidth,throttle"}}`,
	"FailoverList": `failovers {id: 3 node: "WS08R2-S2" reason: "its lease has expired" heard_ms: 1795516676000 found_ms: WHEN count: 1
		proofs {at_ms: WHEN text: TEXT} groups {name: "vWS08-EX01" to: "WS08R2-S1" online_ms: WHEN}
		parts {part: "detect" took_ms: 5100 target_ms: 6000} parts {part: "fence" took_ms: 2300 target_ms: 2000}
		parts {part: "place" group: "vWS08-EX01" took_ms: 40 target_ms: 500} parts {part: "start" group: "vWS08-EX01" took_ms: 900}
		parts {part: "whole" group: "vWS08-EX01" took_ms: 8340 target_ms: 12000}}`,
	"NotifyList": `targets {name: "ops" mail: "ops@example.com" server: "mail.example.com:587" severity: "warning"}
		targets {name: "chat" webhook: "https://chat.example.com/…" severity: "info" kinds: "backup-*" failing: TEXT waiting: 3}`,
	"NotifyTest": `results {node: "WS08R2-S1"} results {node: "WS08R2-S2" error: "connection refused"}`,
	"NotifyAdd":  "", "NotifyRemove": "", "NotifyTargetSet": "",
	"ReplicaFailoverCheck": `notes {text: TEXT}`, "EventAdd": "",
	"FenceList": `nodes {node: "WS08R2-S1" agent: "fence_ipmilan" options {key: "ip" value: TEXT} always: true} nodes {node: "WS08R2-S2"}`,
	"FenceTest": `results {node: "WS08R2-S1" from: "WS08R2-S2" on: true}`, "FenceSet": "", "FenceNow": "", "NodeSet": "",
	"ShutdownPlan": `estimate_ms: 42000 longest_ms: 340000 waves {saved: ["vWS08-SQL01", "vWS08-EX01"] stopped: "Files"}
		waves {saved: "vWS08-DC01"}`,
	"UpdateShow": `id: 2 state: "stopped" why: TEXT command: "apt-get -y upgrade" since_ms: WHEN
		nodes {node: "WS08R2-S1" step: "command" since_ms: WHEN exit: 100 output: TEXT} nodes {node: "WS08R2-S2" step: "waits"}`,
	"Shutdown": "", "ShutdownCancel": "", "Disarm": "", "Arm": "", "UpdateCancel": "",
	"ClusterCpu": `model: "x86-64-v3" auto: true baseline: "x86-64-v3" models: ["x86-64-v2", "x86-64-v3"]
		nodes {name: "WS08R2-S1" processor: "AMD EPYC 7313" accelerator: "kvm" most: "x86-64-v3"}`,
	"TrustShow": `authorities {id: 1 since_ms: WHEN shown: true
		fingerprint: "9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08"}
		nodes {name: "WS08R2-S1" signs: true}`,
	"RecordSet": "", "SyslogSet": "", "SyslogRemove": "", "SyslogTest": `results {node: "WS08R2-S1"}`,
	"RecordShow": `keep_days: 400 max_size: 536870912 syslog {server: "logs:6514" ca: TEXT} nodes {node: "WS08R2-S1" entries: 2}`,
	"ClusterSet": "", "ClusterCpuSet": "", "ClusterUpgrade": "",
	"CsvCheck": `files: 12 findings {what: TEXT}`, "CsvGrow": `from: 1099511627776 to: 2199023255552`,
	"DiskRemove": "", "SanLogout": "", "NeedsShow": `needed_by {kind: "template" name: "gold"}`,
	"CsvMaintenance": "", "CsvRemove": "", "CsvSet": "", "CsvUnmap": "", "DiskAdd": `added {name: "Cluster Disk 4"}`,
	"SanList": `targets {iqn: "iqn.2026-01.com.example:san" luns {id: "naa.6001" url: "iscsi://192.168.0.1/iqn.2026-01.com.example:san/1"
		size: 524288000} luns {id: "naa.6004" url: "iscsi://192.168.0.1/iqn.2026-01.com.example:san/4" size: 1099511627776 holds: TEXT}}`,
	"SanDiscover": `targets {iqn: "iqn.2026-01.com.example:san"}`, "SanLogin": "", "Describe": `bridges {bridges {name: "br0" up: true}}`,
	"NetworkSet": "", "VirtualNetworkSet": "", "VirtualNetworkRemove": "",
	"GroupCreate": "", "GroupSet": "", "VmRemove": "",
	"ResourceSet": `group {name: "Files" resources {name: "name"} resources {name: "smb"}}`, "ResourceRemove": "",
}

// recordAndRespond records each request, and responds to the calls in fixedResponses.
func (f *fake) recordAndRespond(next connect.UnaryFunc) connect.UnaryFunc {
	return func(ctx context.Context, r connect.AnyRequest) (connect.AnyResponse, error) {
		method, _ := r.Spec().Schema.(protoreflect.MethodDescriptor)
		if request, is := r.Any().(proto.Message); is && method.Name() != "Status" {
			f.keepRequest(method.Name(), request)
		}
		if slices.Contains(f.stalls, method.Name()) {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		if slices.Contains(f.fails, method.Name()) {
			return nil, connect.NewError(connect.CodeUnavailable, errors.New("the leader does not respond"))
		}
		res, err := next(ctx, r)
		text, fixed := fixedResponses[method.Name()]
		if !fixed || connect.CodeOf(err) != connect.CodeUnimplemented {
			return res, err
		}
		if method.Name() == "TaskList" && (!f.hasTasks.Load() || access.CallerOf(ctx).Role == access.TagUser) {
			text = ""
		} else if method.Name() == "TaskList" {
			text += f.moreTasks
		}
		text = strings.NewReplacer("TEXT", fmt.Sprintf("%q", f.userText("shop")), "WHEN", fmt.Sprint(pointMs)).Replace(text)
		response := dynamicpb.NewMessage(method.Output())
		return connect.NewResponse(response), prototext.Unmarshal([]byte(text), response)
	}
}

func (f *fake) keepRequest(call protoreflect.Name, request proto.Message) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.requests == nil {
		f.requests = map[protoreflect.Name]proto.Message{}
	}
	f.requests[call] = request
}

// lastRequest returns the latest request of a call, or nil.
func (f *fake) lastRequest(call string) proto.Message {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.requests[protoreflect.Name(call)]
}

// withSecondSite pairs the fake with a cluster to which it sends one VM, and from which it receives another.
func withSecondSite(s *apipb.StatusResponse) {
	s.Peers = []*apipb.PeerInfo{
		{Name: "site-b", Addresses: []string{"10.2.0.1", "10.2.0.2"}, Volume: "Volume1", Sent: 1, Received: 1, Bandwidth: 6_250_000},
	}
	s.Replicas = []*apipb.ReplicaInfo{
		{Machine: protected, Peer: "site-b", Role: "primary", State: "current", Point: "r2", LagMs: 42_000, EveryMs: 300_000, KeepMs: 86_400_000},
		{
			Machine: "crm", Peer: "site-b", Role: "standby", State: "current", Point: "r2", PointMs: pointMs, LagMs: 95_000,
			EveryMs: 300_000, KeepMs: 86_400_000,
		},
	}
}

// withPolicies adds a placement rule, a failover policy, and a database that can be upgraded.
func withPolicies(s *apipb.StatusResponse) {
	s.Cluster.Format = 15
	s.Cluster.FormatReachable = 16
	s.Profile = &apipb.Profile{Name: "normal", LeaseMs: 5000}
	s.Rules = []*apipb.RuleInfo{{Name: "mail", Kind: "apart", Strict: true, Groups: []string{"vWS08-DC01", "vWS08-EX01"}}}
	s.Volumes[0].Disk = "Cluster Disk 2"
	s.Volumes[0].Path = "/ClusterStorage/Volume1"
	s.Volumes[0].WarnAt = []uint32{80, 90, 95, 99}
	files := kit.GroupNamed(s, "Files")
	files.Policy = &apipb.PolicyInfo{Priority: "medium", MaxFailovers: 1, FailoverPeriodMs: 21_600_000, Failback: "never"}
	files.Resources = []*apipb.ResourceInfo{
		{Name: "ip", Type: "address", State: "online", Settings: map[string]string{"ip": "192.168.100.60"}, Restarts: 1, TimeoutMs: 180_000},
		{Name: "smb", Type: "service", State: "online", Settings: map[string]string{"unit": "smbd.service"}, Needs: []string{"ip"}, Restarts: 1},
	}
}

func (*fake) NodeAdd(_ context.Context, _ *connect.Request[apipb.NodeAddRequest], out *connect.ServerStream[apipb.Progress]) error {
	return out.Send(&apipb.Progress{Done: true})
}

func (f *fake) ReplicaFailover(
	_ context.Context, r *connect.Request[apipb.ReplicaFailoverRequest], out *connect.ServerStream[apipb.ReplicaUpdate],
) error {
	f.keepRequest("ReplicaFailover", r.Msg)
	return out.Send(&apipb.ReplicaUpdate{Done: true, Machine: r.Msg.Machine})
}

func (f *fake) ReplicaTest(
	_ context.Context, r *connect.Request[apipb.ReplicaTestRequest], out *connect.ServerStream[apipb.ReplicaUpdate],
) error {
	f.keepRequest("ReplicaTest", r.Msg)
	return out.Send(&apipb.ReplicaUpdate{Done: true, Machine: r.Msg.NewName})
}

func (f *fake) BackupVerify(
	ctx context.Context, r *connect.Request[apipb.BackupVerifyRequest], out *connect.ServerStream[apipb.BackupUpdate],
) error {
	f.keepRequest("BackupVerify", r.Msg)
	if r.Msg.Point.Point == "endless" {
		<-ctx.Done()
		return ctx.Err()
	}
	return out.Send(&apipb.BackupUpdate{Done: true})
}
