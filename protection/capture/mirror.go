package capture

import (
	"context"
	"fmt"
	"strings"

	"quorate/host/qemu/qmp"
)

// During a storage move, QEMU inserts the mirror job's filter node between a disk's device and its top node.
// query-block hides that node, but the job copies only writes that pass through it (bdrv_mirror_top_do_write
// in block/mirror.c). So a snapshot's filter goes above the mirror's node, and the device is reattached to
// that node afterwards.
//
// An extra raw node sits between the two filters, and its name contains the number of the job's node, for
// Clean. It is needed because the snapshot's filter keeps a bitmap on the node below it, and QEMU 7.2 aborts
// if a failing mirror removes a node with a bitmap (bdrv_close in block.c).
const (
	// generatedPrefix begins the names that QEMU gives to such nodes (id_generate in util/id.c).
	generatedPrefix = "#block"
	// viaPrefix is followed by the disk's number, a hyphen, and the rest of the generated name.
	viaPrefix = "backup-via-"
)

func viaName(top string) string {
	name := diskNode.FindStringSubmatch(top)
	if name == nil {
		return viaPrefix + top + "-"
	}
	return viaPrefix + name[1] + "-"
}

// nodeToFilter returns the node above which the filter of a snapshot goes. It adds that node if the disk is being mirrored.
func nodeToFilter(ctx context.Context, q *qmp.Monitor, top qmp.TrackedNode) (string, error) {
	var root string
	if err := q.Execute(ctx, "qom-get", map[string]any{"path": top.Device, "property": "drive"}, &root); err != nil || root == top.Name {
		return top.Name, err
	}
	number, generated := strings.CutPrefix(root, generatedPrefix)
	if !generated {
		return "", fmt.Errorf("the device of %s uses the unknown node %q", top.Name, root)
	}
	via := viaName(top.Name) + number
	return via, q.BlockdevAdd(ctx, map[string]any{"driver": "raw", "node-name": via, "file": root, "discard": "unmap"})
}

// rootAfterFilter returns the node that a disk's device writes to after a snapshot. That is the mirror's
// node, unless the mirror has finished.
func rootAfterFilter(nodes []qmp.TrackedNode, top string) string {
	for _, n := range nodes {
		number, is := strings.CutPrefix(n.Name, viaName(top))
		for _, root := range nodes {
			if is && root.Name == generatedPrefix+number {
				return root.Name
			}
		}
	}
	return top
}
