// Package handover persists the state of a node's mount of a cluster shared volume, so that it outlives the
// process that serves the mount. The state consists of the VMs' open files and locks, and their writes to new
// space or past the end of a file that the coordinator has not recorded yet.
//
// It owns one file per volume, on an in-memory file system (under /run): the file must survive a process, but
// not a power failure, which also stops the VMs. csv/mount and csv/client call it before they respond to the
// kernel, and node/noded passes the contents to the next noded. It never contacts the coordinator, and
// does not store inode leases: they are lost with the process, except those for unrecorded writes.
//
// The file is a list of 64-byte records, so that no record crosses a page boundary and a killed process
// leaves only complete records. The file is rewritten when it is opened, and when most records are obsolete.
//
// Caveats: the order must be execute, record, respond. A change that is missing from the file when the
// process is killed was then never acknowledged, and the kernel resends the request. If the file cannot be
// written, it is removed. No other process can then take over the mount, and the VMs stop as they would
// without this package.
package handover
