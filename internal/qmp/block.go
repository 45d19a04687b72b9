package qmp

import (
	"context"
	"slices"
)

// JobStatus is QEMU's word for what a job does (JobStatus in qapi/job.json).
type JobStatus string

// The states of a job that Quorate tells apart.
const (
	JobRunning   JobStatus = "running"
	JobReady     JobStatus = "ready"     // both ends are equal, and stay so
	JobWaiting   JobStatus = "waiting"   // it was told to complete
	JobPending   JobStatus = "pending"   // it is complete, and waits for JobFinalize
	JobConcluded JobStatus = "concluded" // it is over, and waits for JobDismiss
)

// Job is one of the answers to query-jobs. Progress is in bytes.
type Job struct {
	ID       string    `json:"id"`
	Type     string    `json:"type"`
	Status   JobStatus `json:"status"`
	Progress int64     `json:"current-progress"`
	Total    int64     `json:"total-progress"`
	Error    string    `json:"error"` // empty where it did not fail
}

// QueryJobs tells of all jobs that were not dismissed.
func (m *Monitor) QueryJobs(ctx context.Context) (jobs []Job, err error) {
	err = m.Execute(ctx, "query-jobs", nil, &jobs)
	return jobs, err
}

// Mirror is a copy of a block device to another node that is kept equal.
type Mirror struct {
	// Job names it; Device is the node that is copied, Target the one that is written.
	Job, Device, Target string
	// Speed is the most that it copies in a second, in bytes; 0: no limit.
	Speed int64
	// Top copies only what is not in the device's backing nodes: the target has the same ones.
	Top bool
}

// BlockdevMirror begins to copy all of a device. What the guest writes meanwhile goes to
// both, so that it is done however much that is. It ends by JobComplete, JobFinalize,
// which has the guest go on with the target, and JobDismiss; a fault of either end ends
// it, and shows the guest nothing. From JobComplete to JobFinalize or JobCancel the
// guest's reads and writes wait.
func (m *Monitor) BlockdevMirror(ctx context.Context, b Mirror) error {
	sync := "full"
	if b.Top {
		sync = "top"
	}
	return m.Execute(ctx, "blockdev-mirror", map[string]any{
		"job-id": b.Job, "device": b.Device, "target": b.Target, "speed": b.Speed, "sync": sync, "copy-mode": "write-blocking",
		"auto-finalize": false, "auto-dismiss": false, "on-source-error": "report", "on-target-error": "report",
	}, nil)
}

// JobComplete tells a job that is ready to come to its end.
func (m *Monitor) JobComplete(ctx context.Context, id string) error {
	return m.Execute(ctx, "job-complete", map[string]any{"id": id}, nil)
}

// JobFinalize lets what a pending job has prepared count.
func (m *Monitor) JobFinalize(ctx context.Context, id string) error {
	return m.Execute(ctx, "job-finalize", map[string]any{"id": id}, nil)
}

// JobCancel gives a job up; it is over some time after.
func (m *Monitor) JobCancel(ctx context.Context, id string) error {
	return m.Execute(ctx, "job-cancel", map[string]any{"id": id}, nil)
}

// JobDismiss lets QEMU forget a job that is concluded.
func (m *Monitor) JobDismiss(ctx context.Context, id string) error {
	return m.Execute(ctx, "job-dismiss", map[string]any{"id": id}, nil)
}

// BlockdevAdd opens a block node by QEMU's options (BlockdevOptions in
// qapi/block-core.json).
func (m *Monitor) BlockdevAdd(ctx context.Context, options map[string]any) error {
	return m.Execute(ctx, "blockdev-add", options, nil)
}

// BlockdevDel closes a block node that nothing uses.
func (m *Monitor) BlockdevDel(ctx context.Context, node string) error {
	return m.Execute(ctx, "blockdev-del", map[string]any{"node-name": node}, nil)
}

// BlockNode is a block node.
type BlockNode struct {
	Name string `json:"node-name"`
	File string `json:"file"`
	// Image is told by query-block alone (ImageInfo in qapi/block-core.json of QEMU).
	Image BlockImage `json:"image"`
}

// BlockImage is what a block node shows of its image.
type BlockImage struct {
	// VirtualSize is what the guest sees, in bytes.
	VirtualSize int64 `json:"virtual-size"`
	// Snapshots lie within the image.
	Snapshots []struct {
		Name string `json:"name"`
	} `json:"snapshots"`
}

// Drive is a device of the guest's with a block node, or one for media, which may be empty.
type Drive struct {
	// ID is by what the commands for media know it.
	ID        string    `json:"qdev"`
	Removable bool      `json:"removable"`
	Open      bool      `json:"tray_open"`
	Medium    BlockNode `json:"inserted"` // without a name: there is none
}

// queryDrives are all of them.
func (m *Monitor) queryDrives(ctx context.Context) (drives []Drive, err error) {
	err = m.Execute(ctx, "query-block", nil, &drives)
	return drives, err
}

// QueryBlock tells which block nodes the guest's devices use, without those that have
// no medium.
func (m *Monitor) QueryBlock(ctx context.Context) ([]BlockNode, error) {
	drives, err := m.queryDrives(ctx)
	var out []BlockNode
	for _, d := range drives {
		if d.Medium.Name != "" {
			out = append(out, d.Medium)
		}
	}
	return out, err
}

// QueryDrives tells of the drives whose medium can be changed.
func (m *Monitor) QueryDrives(ctx context.Context) ([]Drive, error) {
	drives, err := m.queryDrives(ctx)
	return slices.DeleteFunc(drives, func(d Drive) bool { return !d.Removable }), err
}

// OpenTray opens a drive. Where the guest has locked it, it is asked to open it, and may do
// so later or not; with force it is opened all the same.
func (m *Monitor) OpenTray(ctx context.Context, drive string, force bool) error {
	return m.Execute(ctx, "blockdev-open-tray", map[string]any{"id": drive, "force": force}, nil)
}

// RemoveMedium takes the medium out of an open drive; its block node stays.
func (m *Monitor) RemoveMedium(ctx context.Context, drive string) error {
	return m.Execute(ctx, "blockdev-remove-medium", map[string]any{"id": drive}, nil)
}

// InsertMedium puts a block node into a drive that is open and empty.
func (m *Monitor) InsertMedium(ctx context.Context, drive, node string) error {
	return m.Execute(ctx, "blockdev-insert-medium", map[string]any{"id": drive, "node-name": node}, nil)
}

// CloseTray closes a drive: from then on the guest sees what is in it.
func (m *Monitor) CloseTray(ctx context.Context, drive string) error {
	return m.Execute(ctx, "blockdev-close-tray", map[string]any{"id": drive}, nil)
}

// QueryBlockNodes names all block nodes.
func (m *Monitor) QueryBlockNodes(ctx context.Context) (nodes []BlockNode, err error) {
	err = m.Execute(ctx, "query-named-block-nodes", map[string]any{"flat": true}, &nodes)
	return nodes, err
}

// BlockStats is what a guest has done with one device since QEMU began (BlockStats in
// qapi/block-core.json).
type BlockStats struct {
	// Device is the name of a device that was made with -drive, and Node that of its block node.
	Device string `json:"device"`
	Node   string `json:"node-name"`
	Stats  struct {
		ReadBytes    uint64 `json:"rd_bytes"`
		WrittenBytes uint64 `json:"wr_bytes"`
		Reads        uint64 `json:"rd_operations"`
		Writes       uint64 `json:"wr_operations"`
		Flushes      uint64 `json:"flush_operations"`
		ReadNS       uint64 `json:"rd_total_time_ns"`
		WriteNS      uint64 `json:"wr_total_time_ns"`
		FlushNS      uint64 `json:"flush_total_time_ns"`
	} `json:"stats"`
}

// QueryBlockStats tells of all devices that the guest has.
func (m *Monitor) QueryBlockStats(ctx context.Context) (stats []BlockStats, err error) {
	err = m.Execute(ctx, "query-blockstats", nil, &stats)
	return stats, err
}
