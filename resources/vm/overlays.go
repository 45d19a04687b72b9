package vm

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"

	"quorate/host/files/beneath"
	"quorate/host/qemu/qmp"
	"quorate/resources/vm/hostfile"
)

// A VM with checkpoints writes to qcow2 overlays on top of its disks' files. The index in its directory lists
// the overlays. Every start follows the index and ignores the overlays' headers, which QEMU can write.
const (
	// CheckpointFolder is the directory within a VM's directory with all files of its checkpoints.
	CheckpointFolder = "checkpoints"
	// CheckpointIndex is a JSON object there, whose member "overlays" is Settings.Overlays.
	CheckpointIndex = CheckpointFolder + "/index.json"
)

var (
	overlayShape = regexp.MustCompile(`^` + CheckpointFolder + `/([1-9]\d*)-\d+\.qcow2$`)
	overlayNode  = regexp.MustCompile(`-c(\d+)$`)
)

// OverlayPath is the overlay of a layer for the disk with that number, relative to the VM's directory.
func OverlayPath(layer uint64, disk int) string {
	return fmt.Sprintf("%s/%d-%d.qcow2", CheckpointFolder, layer, disk)
}

// BackingName is how an overlay names the file below it, which is relative to the VM's directory unless it is annexed.
func BackingName(below string) string {
	if filepath.IsAbs(below) {
		return below
	}
	name, _ := filepath.Rel(CheckpointFolder, below) // both are relative
	return name
}

// ReadCheckpointIndex returns the text of the index in a VM's directory, or nil if it has none.
func ReadCheckpointIndex(folder string) ([]byte, error) {
	text, err := beneath.ReadFile(folder, CheckpointIndex)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ENOTDIR) {
		return nil, nil
	} else if err != nil {
		return nil, fmt.Errorf("vm: %w", err)
	}
	return text, nil
}

// OverlaysIn returns the overlays with which the VM in folder starts, as in Settings.Overlays.
func OverlaysIn(folder string) (map[string][]string, error) {
	text, err := ReadCheckpointIndex(folder)
	if text == nil || err != nil {
		return nil, err
	}
	var index struct{ Overlays map[string][]string }
	if err = json.Unmarshal(text, &index); err == nil {
		err = checkOverlays(index.Overlays)
	}
	if err != nil {
		return nil, fmt.Errorf("vm: %s is damaged: %w", filepath.Join(folder, CheckpointIndex), err)
	}
	return index.Overlays, nil
}

func checkOverlays(overlays map[string][]string) error {
	for disk, files := range overlays {
		if len(files) > maxLayers || slices.ContainsFunc(files, func(f string) bool { return !overlayShape.MatchString(f) }) {
			return fmt.Errorf("the overlays of %s are not checkpoint files", disk)
		}
	}
	return nil
}

// withOverlays returns the settings with the overlays that the VM in folder has now.
func (s Settings) withOverlays(ctx context.Context, folder string) (_ Settings, err error) {
	s.Overlays, err = hostfile.Patiently(ctx, func() (map[string][]string, error) { return OverlaysIn(folder) }, func(map[string][]string) {})
	for path := range s.Overlays {
		if !slices.ContainsFunc(s.Disks, func(d Disk) bool { return d.Path == path }) {
			return s, fmt.Errorf("vm: the checkpoints of %s include the disk %s, which is no longer in its settings: "+
				"put it back, or delete the checkpoints first", s.Name, path)
		}
	}
	return s, err
}

// chain returns the file of a disk and its overlays, the lowest first. The VM writes to the last one.
func (s Settings) chain(d Disk) []layer {
	out := []layer{{d.Path, d.Format}}
	for _, path := range s.Overlays[d.Path] {
		out = append(out, layer{path, "qcow2"})
	}
	return out
}

// top returns the topmost file of a disk, to which the VM writes.
func (s Settings) top(d Disk) layer { return s.chain(d)[len(s.Overlays[d.Path])] }

// NodeOf is the name of the block node of a disk's file or overlay. disk is the node of the disk's file.
func NodeOf(disk, path string) string {
	if name := overlayShape.FindStringSubmatch(path); name != nil {
		return disk + "-c" + name[1]
	}
	return disk
}

// layerOf is the layer of an overlay's block node, and 0 for all other nodes. It is higher than that of
// the node below.
func layerOf(node string) (layer int) {
	if name := overlayNode.FindStringSubmatch(node); name != nil {
		layer, _ = strconv.Atoi(name[1])
	}
	return layer
}

// topNode is the name of the block node that a disk's device gets at the start.
func (s Settings) topNode(i int) string {
	return NodeOf(fmt.Sprintf("disk%d", s.number(i)), s.top(s.Disks[i]).path)
}

// Chains returns the block nodes that make up each disk now, the lowest first, by the disk's path.
func (m *Machine) Chains(ctx context.Context) (map[string][]string, error) {
	s, out := m.Settings(), map[string][]string{}
	return out, m.withMonitor(ctx, func(q *qmp.Monitor) error {
		chains, err := q.QueryChains(ctx)
		for i, d := range s.Disks {
			if at := slices.IndexFunc(chains, func(c []string) bool { return isNodeOf(c[0], s.number(i)) }); at >= 0 {
				out[d.Path] = chains[at]
			}
		}
		return err
	})
}

// OpenOverlays prepares the VM to use these overlays; calling use switches all disks atomically. Each disk
// must already write to its last overlay, or to the file below it. Leftovers of an interrupted merge are
// first removed from QEMU.
func (m *Machine) OpenOverlays(ctx context.Context, overlays map[string][]string) (use func(context.Context) error, err error) {
	s := m.Settings()
	s.Overlays = overlays
	err = m.withMonitor(ctx, func(q *qmp.Monitor) error {
		return errors.Join(checkOverlays(overlays), endMirrors(ctx, q), closeUnused(ctx, q, diskNode))
	})
	if err != nil {
		return nil, err
	}
	chains, err := m.Chains(ctx)
	if err != nil {
		return nil, err
	}
	var switches []qmp.Snapshot
	for _, d := range s.Disks {
		has, want := chains[d.Path], s.chain(d)
		if len(has) == 0 {
			continue // the guest has released the disk
		}
		top, path := has[len(has)-1], s.top(d).path
		switch node := NodeOf(has[0], path); {
		case len(want) == 1 && layerOf(top) == 0, len(want) > 1 && top == node:
		case len(want) > 1 && top == NodeOf(has[0], want[len(want)-2].path):
			switches = append(switches, qmp.Snapshot{Node: top, Overlay: node})
			err = m.withMonitor(ctx, func(q *qmp.Monitor) error {
				options := map[string]any{"driver": "qcow2", "backing": nil}
				return m.openLayer(ctx, q, node, resolve(m.Folder(), path), m.host.filesOf(m.Folder()), options)
			})
		default:
			err = fmt.Errorf("vm: %s writes %s to the block node %s, and cannot continue with %s", m.Name(), d.Path, top, path)
		}
		if err != nil {
			return nil, err
		}
	}
	return func(ctx context.Context) error {
		if err := m.withMonitor(ctx, func(q *qmp.Monitor) error { return q.Snapshot(ctx, switches) }); err != nil {
			return err
		}
		return m.updateRecord(func(r *record) { r.Settings.Overlays = overlays })
	}, nil
}

// openChain has QEMU open the files of a disk in a directory, and returns the node of the last one. node
// is the name for the first one.
func (m *Machine) openChain(ctx context.Context, q *qmp.Monitor, node, folder string, chain []layer) (top string, err error) {
	for i, l := range chain {
		options := map[string]any{"driver": l.format, "read-only": i < len(chain)-1}
		if i > 0 {
			options["backing"] = top
		}
		top = NodeOf(node, l.path)
		if err := m.openLayer(ctx, q, top, resolve(folder, l.path), m.host.filesOf(folder), options); err != nil {
			return "", err
		}
	}
	return top, nil
}
