package vm

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"quorate/host/qemu/qmp"
	"quorate/resources/vm/hostfile"
)

// mirrorJob is the prefix of the names of the jobs that mirror a VM's disks, and MergeJob of those
// that merge overlays. Both are ended together.
const (
	mirrorJob = "storage-"
	MergeJob  = mirrorJob + "merge-"
)

// How often QEMU is asked for the state of the mirrors, and how long a complete mirror may take to
// report that.
const (
	mirrorEvery   = 2 * time.Millisecond
	mirrorTimeout = 30 * time.Second
)

// ErrSplit means that a VM has some disks open in a directory that is no longer its own. The VM must be
// killed before it writes, and restarted in its current directory.
var ErrSplit = errors.New("vm: the VM uses disks that are no longer its own")

// diskNode is the name of a disk's block node, from the VM's start or from a later storage
// move; or of one of its base images or overlays.
var diskNode = regexp.MustCompile(`^disk(\d+)(-[mbc]\d+)*$`)

// movedNode is the name of the node of the disk with that number after a move.
func movedNode(number int, move uint64) string { return fmt.Sprintf("disk%d-m%d", number, move) }

// movable returns the numbers of the disks in the VM's directory.
func (m *Machine) movable() []int {
	var out []int
	for i, d := range m.Settings().Disks {
		if !filepath.IsAbs(d.Path) {
			out = append(out, i)
		}
	}
	return out
}

// Mirrorable returns the settings for the copy of a running VM: the current settings, with the actual disk
// sizes, and WithoutOwnMedia. The error names what a mirror would lose.
func (m *Machine) Mirrorable(ctx context.Context) (Settings, error) {
	s, err := m.Now(ctx)
	if err != nil {
		return s, err
	}
	s = s.WithoutOwnMedia()
	s.Disks = slices.Clone(s.Disks)
	return s, m.withMonitor(ctx, func(q *qmp.Monitor) error {
		using, err := q.QueryBlock(ctx)
		if err != nil {
			return err
		}
		for _, i := range m.movable() {
			if s.Disks[i].Size, err = s.mirrorableSize(using, i); err != nil {
				return err
			}
		}
		return nil
	})
}

// WithoutOwnMedia returns the settings without the ISO images in the VM's directory. They do not keep a running VM from moving,
// because EndMirror reopens them.
func (s Settings) WithoutOwnMedia() Settings {
	for _, path := range []*string{&s.ISO, &s.Drivers} {
		if filepath.IsLocal(*path) {
			*path = ""
		}
	}
	return s
}

// mirrorableSize returns the actual size of a disk. The error names what a mirror would lose.
func (s Settings) mirrorableSize(using []qmp.BlockNode, i int) (int64, error) {
	at := diskAt(using, s.number(i))
	if at < 0 {
		return 0, fmt.Errorf("disk %d is missing", i)
	}
	image := using[at].Image
	if n := len(image.Snapshots); n > 0 {
		return 0, fmt.Errorf("%s contains %d snapshots (the first is %q), which cannot be moved while the VM runs: "+
			"stop the VM and move it then, or delete them with `qemu-img snapshot -d`", s.Disks[i].Path, n, image.Snapshots[0].Name)
	}
	return cmp.Or(image.VirtualSize, s.Disks[i].Size), nil
}

// diskAt returns the index of a disk's node among block nodes, or -1.
func diskAt(nodes []qmp.BlockNode, disk int) int {
	return slices.IndexFunc(nodes, func(n qmp.BlockNode) bool { return isNodeOf(n.Name, disk) })
}

// isNodeOf reports whether a block node belongs to the disk with that number.
func isNodeOf(node string, disk int) bool {
	name := diskNode.FindStringSubmatch(node)
	return name != nil && name[1] == fmt.Sprint(disk)
}

// Mirror starts copying the disks in the VM's directory to the images in folder, for the storage move with
// that number. speed is in bytes per second (0: no limit). EndMirror must follow, even after an error.
func (m *Machine) Mirror(ctx context.Context, folder string, move uint64, speed int64) error {
	return m.withMonitor(ctx, func(q *qmp.Monitor) error {
		using, err := q.QueryBlock(ctx)
		if err != nil {
			return err
		}
		s, disks := m.Settings(), m.movable()
		for _, i := range disks {
			if err := m.mirror(ctx, q, using, i, folder, s.chain(s.Disks[i]), move, speed/int64(len(disks))); err != nil {
				return err
			}
		}
		return nil
	})
}

// mirror starts copying a disk to the last of the files in copies.
func (m *Machine) mirror(
	ctx context.Context, q *qmp.Monitor, using []qmp.BlockNode, i int, folder string, copies []layer, move uint64, speed int64,
) error {
	s := m.Settings()
	d, number := s.Disks[i], s.number(i)
	at := diskAt(using, number)
	if at < 0 {
		return fmt.Errorf("disk %d is missing", i)
	}
	target, err := m.openChain(ctx, q, movedNode(number, move), folder, copies)
	if err != nil {
		return err
	}
	top := len(s.Overlays[d.Path]) > 0 // the files below it do not change, and were copied
	return q.BlockdevMirror(ctx, qmp.Mirror{
		Job: fmt.Sprintf("%s%d-%d", mirrorJob, move, i), Device: using[at].Name, Target: target, Speed: speed, Top: top,
	})
}

// Mirrored returns the mirrors' progress in bytes, and whether all copies are in sync. The error comes from a
// failed mirror.
func (m *Machine) Mirrored(ctx context.Context) (copied, total int64, equal bool, err error) {
	return m.mirrored(ctx, len(m.movable()))
}

func (m *Machine) mirrored(ctx context.Context, disks int) (copied, total int64, equal bool, err error) {
	equal = true
	err = m.withMonitor(ctx, func(q *qmp.Monitor) error {
		jobs, err := mirrors(ctx, q)
		if err == nil && len(jobs) < disks {
			err = errors.New("the mirror job of a disk no longer exists")
		}
		for _, j := range jobs {
			if err == nil && j.Status == qmp.JobConcluded {
				err = fmt.Errorf("mirroring a disk failed: %s", j.Error)
			}
			copied = copied + j.Progress
			total = total + j.Total
			equal = equal && (j.Status == qmp.JobReady || j.Status == qmp.JobPending)
		}
		return err
	})
	return copied, total, equal, err
}

// mirrors returns the jobs of storage moves.
func mirrors(ctx context.Context, q *qmp.Monitor) ([]qmp.Job, error) {
	jobs, err := q.QueryJobs(ctx)
	return slices.DeleteFunc(jobs, func(j qmp.Job) bool { return !strings.HasPrefix(j.ID, mirrorJob) }), err
}

// HoldMirror pauses the VM and makes the copies complete and durable. The VM stays paused
// until EndMirror, even after an error: if only one of two disks was switched, it would write to a
// disk that it no longer uses. It is paused first, because QEMU 7.2 fails an assertion if a pause
// comes while a mirror is pending.
func (m *Machine) HoldMirror(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, mirrorTimeout)
	defer cancel()
	return m.withMonitor(ctx, func(q *qmp.Monitor) error {
		st, err := q.QueryStatus(ctx)
		if err == nil && st.Running {
			err = q.Stop(ctx)
		}
		if err != nil {
			return err
		}
		_ = q.CopyBitmaps(ctx) // without them, the next backup reads the whole disks
		jobs, err := mirrors(ctx, q)
		for _, j := range jobs {
			if err == nil {
				err = q.JobComplete(ctx, j.ID)
			}
		}
		if err != nil {
			return err
		}
		return untilMirrors(ctx, q, func(j qmp.Job) (bool, error) {
			if j.Status == qmp.JobConcluded {
				return false, fmt.Errorf("mirroring a disk failed: %s", j.Error)
			}
			return j.Status == qmp.JobPending, nil
		})
	})
}

// untilMirrors waits until all mirrors are in the wanted state.
func untilMirrors(ctx context.Context, q *qmp.Monitor, wanted func(qmp.Job) (bool, error)) error {
	tick := time.NewTicker(mirrorEvery)
	defer tick.Stop()
	for {
		jobs, err := mirrors(ctx, q)
		all := true
		for _, j := range jobs {
			is, werr := wanted(j)
			all, err = all && is, errors.Join(err, werr)
		}
		if err != nil || all {
			return err
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("the mirrors of the disks do not finish: %w", ctx.Err())
		case <-tick.C:
		}
	}
}

// EndMirror finishes or cancels the mirrors of the storage move with that number. If lives is set, the VM
// continues with the copies in that directory; otherwise with its old disks. A retry completes the remaining
// steps. ErrSplit means that the VM must be killed.
func (m *Machine) EndMirror(ctx context.Context, move uint64, lives string) error {
	if lives == "" || m.Folder() == lives { // the process may have been started there
		return m.endMirror(ctx, move, nil)
	}
	if err := m.endMirror(ctx, move, m.movable()); err != nil {
		return err
	}
	m.useMediaIn(ctx, lives)
	return m.updateRecord(func(r *record) { r.Folder = lives })
}

// endMirror ends all mirrors. The disks with the numbers in moved continue with their copies.
func (m *Machine) endMirror(ctx context.Context, move uint64, moved []int) error {
	ctx, cancel := context.WithTimeout(ctx, mirrorTimeout)
	defer cancel()
	return m.withMonitor(ctx, func(q *qmp.Monitor) error {
		jobs, err := mirrors(ctx, q)
		if err == nil && len(moved) > 0 {
			err = m.switchToCopies(ctx, q, jobs, move, moved)
		}
		if err == nil {
			err = endMirrors(ctx, q)
		}
		if err == nil && len(jobs) > 0 {
			err = resumeIfPaused(ctx, q)
		}
		if err != nil {
			return err
		}
		return closeUnused(ctx, q, diskNode)
	})
}

// switchToCopies switches the VM to the mirrored copies.
func (m *Machine) switchToCopies(ctx context.Context, q *qmp.Monitor, jobs []qmp.Job, move uint64, disks []int) error {
	var err error
	for _, j := range jobs {
		if j.Status == qmp.JobPending && err == nil {
			err = q.JobFinalize(ctx, j.ID)
		}
	}
	if err == nil {
		err = untilMirrors(ctx, q, func(j qmp.Job) (bool, error) { return j.Status == qmp.JobConcluded, nil })
	}
	if err != nil {
		return errors.Join(ErrSplit, err)
	}
	return m.checkAllMoved(ctx, q, move, disks)
}

// resumeIfPaused resumes a VM that HoldMirror has paused.
func resumeIfPaused(ctx context.Context, q *qmp.Monitor) error {
	st, err := q.QueryStatus(ctx)
	if err == nil && st.Status == qmp.RunStatePaused {
		err = q.Cont(ctx)
	}
	return err
}

// checkAllMoved returns ErrSplit unless the disks with these numbers use the storage move's copies.
func (m *Machine) checkAllMoved(ctx context.Context, q *qmp.Monitor, move uint64, disks []int) error {
	using, err := q.QueryBlock(ctx)
	if err != nil {
		return err
	}
	for _, i := range disks {
		s := m.Settings()
		node := NodeOf(movedNode(s.number(i), move), s.top(s.Disks[i]).path)
		if !slices.ContainsFunc(using, func(n qmp.BlockNode) bool { return n.Name == node }) {
			return fmt.Errorf("%w: disk %d", ErrSplit, i)
		}
	}
	return nil
}

// endMirrors cancels unfinished mirrors, and removes all of them from QEMU.
func endMirrors(ctx context.Context, q *qmp.Monitor) error {
	asked := map[string]bool{}
	return untilMirrors(ctx, q, func(j qmp.Job) (bool, error) {
		switch {
		case j.Status == qmp.JobConcluded:
			return false, q.JobDismiss(ctx, j.ID)
		case !asked[j.ID]:
			asked[j.ID] = true
			return false, q.JobCancel(ctx, j.ID)
		}
		return false, nil
	})
}

// passFile passes a file for a new block node to QEMU, and returns QEMU's path for it.
func (m *Machine) passFile(ctx context.Context, q *qmp.Monitor, node, path string, files allowedFiles, flags int) (string, error) {
	if m.user == 0 {
		return path, nil
	}
	file, err := hostfile.Patiently(ctx, func() (*os.File, error) { return files.open(path, flags) },
		func(f *os.File) { _ = f.Close() })
	if err != nil {
		return "", err
	}
	defer file.Close() // otherwise its lock would outlive QEMU's use of it
	set, err := q.AddDescriptor(ctx, file, node)
	return fdSet(set), err
}

// closeUnused closes the unused block nodes whose names match images, and removes their descriptors from
// QEMU.
func closeUnused(ctx context.Context, q *qmp.Monitor, images *regexp.Regexp) error {
	chains, err := q.QueryChains(ctx)
	if err != nil {
		return err
	}
	nodes, err := q.QueryBlockNodes(ctx)
	if err != nil {
		return err
	}
	sets, err := q.QueryDescriptorSets(ctx)
	if err != nil {
		return err
	}
	has := func(list []qmp.BlockNode, name string) bool {
		return slices.ContainsFunc(list, func(n qmp.BlockNode) bool { return n.Name == name })
	}
	using := slices.Concat(chains...)
	used := func(name string) bool { return slices.Contains(using, name) }
	// Close each image before its base images.
	slices.SortFunc(nodes, func(a, b qmp.BlockNode) int {
		return cmp.Or(layerOf(b.Name)-layerOf(a.Name), strings.Compare(a.Name, b.Name))
	})
	var errs []error
	for _, n := range nodes {
		name := strings.TrimSuffix(n.Name, "-file")
		switch {
		case !images.MatchString(name) || used(name):
		case name == n.Name:
			errs = append(errs, q.BlockdevDel(ctx, name))
			if has(nodes, name+"-file") {
				errs = append(errs, q.BlockdevDel(ctx, name+"-file"))
			}
		case !has(nodes, name): // the format node was not opened
			errs = append(errs, q.BlockdevDel(ctx, n.Name))
		}
	}
	for _, set := range sets {
		for _, d := range set.Descriptors {
			if images.MatchString(d.Note) && !used(d.Note) {
				errs = append(errs, q.RemoveDescriptorSet(ctx, set.ID))
			}
		}
	}
	return errors.Join(errs...)
}
