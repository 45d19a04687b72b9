package qmp

import (
	"context"
	"slices"
)

// JobStatus is the state of a QEMU job (JobStatus in qapi/job.json).
type JobStatus string

// The job states that Quorate distinguishes.
const (
	JobRunning   JobStatus = "running"
	JobReady     JobStatus = "ready"     // source and target are in sync, and stay so
	JobWaiting   JobStatus = "waiting"   // completion was requested
	JobPending   JobStatus = "pending"   // the work is done; waiting for JobFinalize
	JobConcluded JobStatus = "concluded" // the job has ended; waiting for JobDismiss
)

// Job is an element of the response to query-jobs. Progress is in bytes.
type Job struct {
	ID       string    `json:"id"`
	Type     string    `json:"type"`
	Status   JobStatus `json:"status"`
	Progress int64     `json:"current-progress"`
	Total    int64     `json:"total-progress"`
	Error    string    `json:"error"` // empty unless the job failed
}

// QueryJobs returns all jobs that have not been dismissed.
func (m *Monitor) QueryJobs(ctx context.Context) (jobs []Job, err error) {
	err = m.Execute(ctx, "query-jobs", nil, &jobs)
	return jobs, err
}

// Mirror describes a job that copies a block device to another node and keeps the copy in sync.
type Mirror struct {
	// Job is the job ID, Device the source node, and Target the destination node.
	Job, Device, Target string
	// Speed is the bandwidth limit in bytes per second, or 0 for no limit.
	Speed int64
	// Top skips the data in the device's backing nodes, which the target shares.
	Top bool
}

// BlockdevMirror starts copying a device. Guest writes go to both source and target, so the job converges at
// any write rate. To finish it, call JobComplete, JobFinalize (which switches the guest to the target) and
// JobDismiss. An I/O error on either side ends the job and is not visible to the guest. Guest I/O blocks from
// JobComplete until JobFinalize or JobCancel.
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

// JobComplete asks a ready job to complete.
func (m *Monitor) JobComplete(ctx context.Context, id string) error {
	return m.Execute(ctx, "job-complete", map[string]any{"id": id}, nil)
}

// JobFinalize applies the changes that a pending job has prepared.
func (m *Monitor) JobFinalize(ctx context.Context, id string) error {
	return m.Execute(ctx, "job-finalize", map[string]any{"id": id}, nil)
}

// JobCancel cancels a job. The job ends asynchronously.
func (m *Monitor) JobCancel(ctx context.Context, id string) error {
	return m.Execute(ctx, "job-cancel", map[string]any{"id": id}, nil)
}

// JobDismiss removes a concluded job from QEMU's list.
func (m *Monitor) JobDismiss(ctx context.Context, id string) error {
	return m.Execute(ctx, "job-dismiss", map[string]any{"id": id}, nil)
}

// BlockdevAdd opens a block node with the given QEMU options (BlockdevOptions in qapi/block-core.json).
func (m *Monitor) BlockdevAdd(ctx context.Context, options map[string]any) error {
	return m.Execute(ctx, "blockdev-add", options, nil)
}

// BlockdevDel closes a block node that nothing uses.
func (m *Monitor) BlockdevDel(ctx context.Context, node string) error {
	return m.Execute(ctx, "blockdev-del", map[string]any{"node-name": node}, nil)
}

// BlockNode is a node in QEMU's block graph.
type BlockNode struct {
	Name string `json:"node-name"`
	File string `json:"file"`
	// Image is set only by query-block (ImageInfo in qapi/block-core.json of QEMU).
	Image BlockImage `json:"image"`
}

// BlockImage describes the image of a block node.
type BlockImage struct {
	// VirtualSize is the size that the guest sees, in bytes.
	VirtualSize int64 `json:"virtual-size"`
	// Snapshots lists the image's internal snapshots.
	Snapshots []struct {
		Name string `json:"name"`
	} `json:"snapshots"`
}

// Drive is a guest block device: a disk, or a removable drive, which may be empty.
type Drive struct {
	// ID identifies the drive in the tray and medium commands.
	ID        string    `json:"qdev"`
	Removable bool      `json:"removable"`
	Open      bool      `json:"tray_open"`
	Locked    bool      `json:"locked"`
	Medium    BlockNode `json:"inserted"` // has no name if the drive is empty
}

// queryDrives returns all drives, both fixed and removable.
func (m *Monitor) queryDrives(ctx context.Context) (drives []Drive, err error) {
	err = m.Execute(ctx, "query-block", nil, &drives)
	return drives, err
}

// QueryBlock returns the block nodes that the guest's devices use. Empty drives are omitted.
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

// QueryDrives returns the removable drives.
func (m *Monitor) QueryDrives(ctx context.Context) ([]Drive, error) {
	drives, err := m.queryDrives(ctx)
	return slices.DeleteFunc(drives, func(d Drive) bool { return !d.Removable }), err
}

// OpenTray opens a drive's tray. If the guest has locked the tray, it is asked to open it, and may do so
// later or never. With force the tray is opened anyway.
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

// CloseTray closes a drive's tray, which makes its contents visible to the guest.
func (m *Monitor) CloseTray(ctx context.Context, drive string) error {
	return m.Execute(ctx, "blockdev-close-tray", map[string]any{"id": drive}, nil)
}

// QueryBlockNodes returns all named block nodes.
func (m *Monitor) QueryBlockNodes(ctx context.Context) (nodes []BlockNode, err error) {
	err = m.Execute(ctx, "query-named-block-nodes", map[string]any{"flat": true}, &nodes)
	return nodes, err
}

// BlockStats holds the I/O counters of one device since QEMU started (BlockStats in qapi/block-core.json).
type BlockStats struct {
	// Device is the name of a device that was created with -drive, and Node the name of its block node.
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

// QueryBlockStats returns the I/O counters of all guest devices.
func (m *Monitor) QueryBlockStats(ctx context.Context) (stats []BlockStats, err error) {
	err = m.Execute(ctx, "query-blockstats", nil, &stats)
	return stats, err
}
