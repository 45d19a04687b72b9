package vm

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"quorate/host/qemu/qmp"
	"quorate/resources/vm/hostfile"
)

// While the files of a VM's disks are incomplete, QEMU reads what its overlays lack from an NBD server, whose exports are named
// after the paths of the disks. QEMU already has the files open, since it could not open them later.

// ErrIncomplete means that the files of a VM's disks are still being copied.
var ErrIncomplete = errors.New("the VM's disks are not copied yet: see `clusterctl task list`")

// SourceSocket is the socket of the NBD server in Host.SourceDir.
const SourceSocket = "nbd.sock"

// sourceSuffix follows the name of a disk's block node in that of its NBD client.
const sourceSuffix = "-source"

// sourcePatience is how many seconds QEMU waits for the NBD server: at its start, and before a request fails and pauses the VM
// (qapi/block-core.json, BlockdevOptionsNbd).
const sourcePatience = 10

// CheckComplete returns ErrIncomplete if the files of the disks in a VM's directory must not be used yet.
func CheckComplete(folder string) error {
	text, err := ReadCheckpointIndex(folder)
	if text == nil || err != nil {
		return err
	}
	var index struct{ Incomplete bool }
	if json.Unmarshal(text, &index) == nil && index.Incomplete { // OverlaysIn reports damage
		return ErrIncomplete
	}
	return nil
}

// SourceDir creates the directory for the NBD server of a VM. Only root and that VM's process can reach it.
func (h *Host) SourceDir(name string) (string, error) {
	dir := filepath.Join(h.o.RunDir+"-sources", name)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", err
	}
	return dir, os.Chmod(dir, 0o711)
}

// sourceArgs returns the options for the NBD client of a disk.
func (v invocation) sourceArgs(files *passedFiles, node string, d Disk) []string {
	dir := files.add(func() (*os.File, error) { return hostfile.Open(v.source, unix.O_PATH|unix.O_DIRECTORY) })
	return []string{"-blockdev", fmt.Sprintf(
		"driver=nbd,node-name=%s,read-only=on,server.type=unix,server.path=/proc/self/fd/%d/%s,export=%s,open-timeout=%d,reconnect-delay=%[5]d",
		node+sourceSuffix, dir, SourceSocket, escape(d.Path), sourcePatience)}
}

// LeaveSource makes the VM read the files of its disks instead of the NBD server. It can be repeated.
func (m *Machine) LeaveSource(ctx context.Context) error {
	return m.withMonitor(ctx, func(q *qmp.Monitor) error {
		nodes, err := q.QueryBlockNodes(ctx)
		for _, client := range slices.DeleteFunc(nodes, func(n qmp.BlockNode) bool { return !strings.HasSuffix(n.Name, sourceSuffix) }) {
			disk := strings.TrimSuffix(client.Name, sourceSuffix)
			// Options that are left out get their defaults (qapi/block-core.json, blockdev-reopen).
			options := map[string]any{
				"driver": "raw", "node-name": disk, "file": disk + "-file", "read-only": true, "cache": map[string]any{"direct": true},
				"discard": "unmap",
			}
			if err := q.Execute(ctx, "blockdev-reopen", map[string]any{"options": []any{options}}, nil); err != nil {
				return fmt.Errorf("switch %s to its file: %w", disk, err)
			}
			if err := q.BlockdevDel(ctx, client.Name); err != nil {
				return err
			}
		}
		return err
	})
}
