package scenarios

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"quorate/test/lab"
	"quorate/test/lab/box"
	"quorate/test/lab/guest"
	"quorate/test/stage"
)

// backupScenarios backs up a VM during other operations and faults.
func backupScenarios() []scenario {
	return []scenario{{
		name: "backups", nodes: 3, fresh: true, play: backedUp,
		story: "the VM is backed up forty times, across migrations, restarts and power cuts of its node, the leader and the target; " +
			"a new cluster restores every restore point",
	}}
}

// backupDisk is a file system that every node mounts, and that can lose its power.
type backupDisk struct {
	s      *stage.Stage
	device string
}

// backupMount is where the nodes mount the backup target.
const backupMount = "/run/nas"

func newBackupDisk(s *stage.Stage, dir string) (d backupDisk, detach func()) {
	image := filepath.Join(dir, "nas.img")
	if out, err := exec.Command("mkfs.ext4", "-q", image, "1G").CombinedOutput(); err != nil {
		s.Fatalf("mkfs.ext4: %v: %s", err, out)
	}
	out, err := exec.Command("losetup", "--find", "--show", image).CombinedOutput()
	if err != nil {
		s.Skip(fmt.Sprintf("there is no loop device for the target: %s", out))
	}
	d = backupDisk{s, strings.TrimSpace(string(out))}
	return d, func() { _ = exec.Command("losetup", "--detach", d.device).Run() } // after the last node has stopped
}

func (d backupDisk) on(nodes []string, line string) {
	for _, n := range nodes {
		d.s.Eventually(n+": "+line, func() error {
			if out, code := d.s.Sh(n, line); code != 0 {
				return errors.New(out)
			}
			return nil
		})
	}
}

func (d backupDisk) mount(nodes ...string) {
	d.on(nodes, fmt.Sprintf("mkdir -p %[1]s && mount %[2]s %[1]s", backupMount, d.device))
}

// losePower discards all data that is not durable, and makes every access fail (EXT4_IOC_SHUTDOWN with
// EXT4_GOING_FLAGS_NOLOGFLUSH, fs/ext4/ext4.h of Linux). Then the file system is mounted again.
func (d backupDisk) losePower() {
	const shutdown, noLogFlush = 0x8004587d, 2
	d.s.Tell("the target loses power")
	fs, err := unix.Fsopen("ext4", unix.FSOPEN_CLOEXEC)
	d.s.Check(err)
	d.s.Check(errors.Join(unix.FsconfigSetString(fs, "source", d.device), unix.FsconfigCreate(fs)))
	mount, err := unix.Fsmount(fs, unix.FSMOUNT_CLOEXEC, 0)
	d.s.Check(err)
	root, err := unix.Openat(mount, ".", unix.O_RDONLY|unix.O_CLOEXEC, 0)
	d.s.Check(err)
	d.s.Check(errors.Join(unix.IoctlSetPointerInt(root, shutdown, noLogFlush), unix.Close(root), unix.Close(mount), unix.Close(fs)))
	d.on(d.s.Lab.Nodes(), "umount "+backupMount)
	d.mount(d.s.Lab.Nodes()...)
}

// backupPlay holds the state of the backup scenario.
type backupPlay struct {
	*stage.Stage
	nas backupDisk
	// seen holds timestamped samples of the last number that the guest had acknowledged.
	seen []seenNumber
	// after describes what happened before or during each restore point, by its ID.
	after map[string]string
}

type seenNumber struct {
	from, until time.Time // of reading the console
	last        uint64
}

func (p *backupPlay) look() {
	from := time.Now()
	last := p.Console().Last()
	p.seen = append(p.seen, seenNumber{from, time.Now(), last})
}

func (p *backupPlay) owner() string {
	node, _, _ := p.MustStatus("s1").Owner()
	return node
}

// another returns a node that does not run the VM.
func (p *backupPlay) another() string {
	nodes := p.Lab.Nodes()
	return nodes[(slices.Index(nodes, p.owner())+1)%len(nodes)]
}

// cutPower powers a node off until the others have recovered.
func (p *backupPlay) cutPower(node string) {
	asked := slices.DeleteFunc(p.Lab.Nodes(), func(n string) bool { return n == node })[0]
	p.Kill(node)
	p.Eventually(node+" is down, and the machine runs elsewhere", func() error {
		st, err := p.StatusOf(asked)
		if owner, state, _ := st.Owner(); err == nil && (st.Node(node) != "down" || owner == node || state != "online") {
			err = fmt.Errorf("%s is %s; the VM is %s on %s", node, st.Node(node), state, owner)
		}
		return err
	})
	p.Start(node)
	p.nas.mount(node)
	p.Answers(node)
}

// backupEvent is something that happens around a backup.
type backupEvent struct {
	what string
	do   func()
}

func (p *backupPlay) events() []backupEvent {
	volumes := []string{secondVolume, volume}
	return []backupEvent{
		{"a live migration", func() { p.Must("s1", "live-migrate", stage.Machine, "--to", p.another()) }},
		{"a storage move", func() {
			p.Must("s1", "vm", "move-storage", stage.Machine, "--to", volumes[0])
			slices.Reverse(volumes)
		}},
		{"a restart of the machine", func() { p.Must("s1", "vm", "stop", stage.Machine); p.Must("s1", "vm", "start", stage.Machine) }},
		{"a crash of clusterd", func() {
			node := p.owner()
			p.Signal(node, "clusterd", syscall.SIGKILL)
			p.StartDaemon(node, "clusterd")
			p.Answers(node)
		}},
		{"a power cut of its node", func() { p.cutPower(p.owner()) }},
		{"a power cut of the leader", func() {
			q, err := p.QuorumOf("s1")
			p.Check(err)
			p.cutPower(q.Leader)
		}},
		{"a power cut of the target", p.nas.losePower},
	}
}

type backupJob struct {
	ID                   uint64
	State, Reason, Point string
	Attempts             int
	Total                int64
}

// await returns the newest job once it satisfies a condition.
func (p *backupPlay) await(what string, is func(backupJob) bool) (job backupJob) {
	p.Eventually("the backup "+what, func() error {
		p.look()
		var jobs []backupJob
		out, errs, _ := p.Ctl("s1", "backup", "jobs", "-o", "json")
		if err := json.Unmarshal([]byte(out), &jobs); err != nil {
			return errors.New(errs)
		}
		if job = jobs[len(jobs)-1]; !is(job) {
			return fmt.Errorf("%+v", job)
		}
		return nil
	})
	return job
}

// backUp creates one restore point. If during is set, it runs while the first attempt reads the VM.
func (p *backupPlay) backUp(what string, during func()) {
	if during != nil {
		p.Must("s1", "backup", "target", "set", "nas", "--bandwidth", "16KiB")
	}
	p.look()
	p.Must("s1", "backup", "run", stage.Machine, "--no-wait")
	if during != nil {
		p.await("reads", func(j backupJob) bool { return j.State == "running" && j.Total > 0 })
		p.Must("s1", "backup", "target", "set", "nas", "--bandwidth", "0") // for later attempts
		during()
	}
	job := p.await("has ended", func(j backupJob) bool { return j.State != "waiting" && j.State != "running" })
	if job.State != "done" {
		p.Fatalf("%s: %+v", what, job)
	}
	p.after[job.Point] = fmt.Sprintf("%s; attempts: %d", what, job.Attempts)
	p.Healthy()
	p.look()
}

func backedUp(s *stage.Stage) {
	dir, err := os.MkdirTemp("", "backups")
	s.Check(err)
	defer os.RemoveAll(dir)
	nas, detach := newBackupDisk(s, dir)
	defer detach()
	nas.mount(s.Lab.Nodes()...)
	s.Create()
	s.Furnish()
	s.Must("s1", "csv", "add")
	s.Eventually("all nodes have both volumes", func() error { return livesOn(s, volume, secondVolume) })
	s.Must("s1", "backup", "target", "add", backupMount)

	const points = 40
	p := &backupPlay{Stage: s, nas: nas, after: map[string]string{}}
	p.backUp("the first", nil)
	for i, events := 0, p.events(); len(p.after) < points; i++ {
		e := events[i/2%len(events)]
		if i%2 == 1 {
			p.backUp("during "+e.what, e.do)
		} else {
			e.do()
			p.Healthy()
			p.backUp("after "+e.what, nil)
		}
		if i%5 == 4 && len(p.after) < points {
			p.backUp("after nothing", nil)
		}
	}
	s.Must("s1", "vm", "stop", stage.Machine)
	p.look()
	nas.losePower()

	s.Must("s1", "cluster", "destroy", "--cluster-name", stage.Cluster)
	s.Must("s1", "create", "--name", "new", "--portal", lab.Portal, "--node", "s1", "--force")
	s.Must("s1", "csv", "enable")
	s.Must("s1", "csv", "add", "--force")
	s.Must("s1", "backup", "target", "add", backupMount)
	p.restoreAll(points, filepath.Join(dir, "disk0.raw"))
}

type storedPoint struct {
	ID     string
	AtMS   int64 `json:"at_ms"`
	Full   bool
	Stored int64
	Disks  []struct{ Method string }
}

// restoreAll restores every restore point, and compares it with the writes that the guest had acknowledged at
// that time.
func (p *backupPlay) restoreAll(count int, file string) {
	var points []storedPoint
	p.Check(json.Unmarshal([]byte(p.Must("s1", "backup", "list", "-o", "json")), &points))
	if len(points) != count {
		p.Fatalf("%d jobs have made %d points", count, len(points))
	}
	said, before := p.Console(), uint64(0)
	for i, point := range points {
		p.Must("s1", "backup", "restore", stage.Machine+"@"+point.ID, "--replace", "--yes")
		f, err := os.Create(file)
		p.Check(err)
		_, err = p.Lab.Exec(context.Background(), "s1", []string{"cat", "/ClusterStorage/" + volume + "/" + stage.Machine + "/disk0.raw"},
			box.Stdio{Out: f, Err: os.Stderr})
		p.Check(errors.Join(err, f.Close()))
		disk, err := guest.Verify(file)
		p.Check(err)
		then := guest.Console{Ticks: slices.DeleteFunc(slices.Clone(said.Ticks), func(t guest.Tick) bool { return t.Seq > disk.Last })}
		least, most := p.around(time.UnixMilli(point.AtMS))
		p.Tell("%s: %-7s %6d KiB, %4d new records; the last is %d, between %d and %d: %s",
			point.ID, point.Disks[0].Method, point.Stored>>10, disk.Last-before, disk.Last, least, most, p.after[point.ID])
		if lost := guest.Lost(then, disk); len(lost) > 0 || disk.Last < least || disk.Last > most {
			p.Fatalf("%s does not have the records of its moment: %v", point.ID, lost)
		}
		// A record has 4 KiB. The rest is the blocks at both ends, and the tables of qcow2.
		if limit := int64(disk.Last-before)*4096 + 1<<20; i > 0 && (point.Full || point.Stored > limit) {
			p.Fatalf("%s is not incremental: it has %d bytes, want at most %d", point.ID, point.Stored, limit)
		}
		before = disk.Last
	}
	p.Must("s1", "backup", "verify", stage.Machine, "--boot")
}

// around returns the bounds of the last number on the disk at a given time. The console is copied with a
// delay, and one write may be on the disk before it is acknowledged. A power cut loses the console's last
// lines, so only a number that appeared later is an upper bound.
func (p *backupPlay) around(moment time.Time) (least, most uint64) {
	const delay = 500 * time.Millisecond
	for i, s := range p.seen {
		if s.until.Before(moment) {
			least = s.last
		}
		most = s.last + 1
		if i > 0 && p.seen[i-1].from.After(moment.Add(delay)) && s.last > p.seen[i-1].last {
			break
		}
	}
	return least, most
}
