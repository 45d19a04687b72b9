package cluster

import (
	"strings"

	pb "quorate/cluster/clusterpb"
)

// The operations, in the order of the table's columns.
const (
	opStart           = pb.Operation_OPERATION_START
	opStop            = pb.Operation_OPERATION_STOP
	opSave            = pb.Operation_OPERATION_SAVE
	opMigration       = pb.Operation_OPERATION_MIGRATION
	opStorageMove     = pb.Operation_OPERATION_STORAGE_MOVE
	opStorageCleanup  = pb.Operation_OPERATION_STORAGE_CLEANUP
	opCheckpoint      = pb.Operation_OPERATION_CHECKPOINT
	opRevert          = pb.Operation_OPERATION_REVERT
	opMerge           = pb.Operation_OPERATION_MERGE
	opBackup          = pb.Operation_OPERATION_BACKUP
	opReplication     = pb.Operation_OPERATION_REPLICATION
	opRestore         = pb.Operation_OPERATION_RESTORE
	opClone           = pb.Operation_OPERATION_CLONE
	opCheckpointClone = pb.Operation_OPERATION_CHECKPOINT_CLONE
	opCreate          = pb.Operation_OPERATION_CREATE
	opImport          = pb.Operation_OPERATION_IMPORT
	opRename          = pb.Operation_OPERATION_RENAME
	opTemplate        = pb.Operation_OPERATION_TEMPLATE
	opDelete          = pb.Operation_OPERATION_DELETE
	opSettingsChange  = pb.Operation_OPERATION_SETTINGS_CHANGE
	opDiskChange      = pb.Operation_OPERATION_DISK_CHANGE
	opRestart         = pb.Operation_OPERATION_RESTART
	opReset           = pb.Operation_OPERATION_RESET
	opPause           = pb.Operation_OPERATION_PAUSE
	opResume          = pb.Operation_OPERATION_RESUME
	opFill            = pb.Operation_OPERATION_DISK_COPY
	opAttach          = pb.Operation_OPERATION_ATTACH
)

// Overlap says how a new operation on a VM is handled while another operation is in progress.
type Overlap byte

// The entries of the overlap table, each with its letter.
const (
	// Beside: both operations run concurrently.
	Beside Overlap = 'b'
	// Waits: the new operation begins when the running one has ended.
	Waits Overlap = 'w'
	// Interrupts: the running operation is aborted first. A backup, a replication or a merge is repeated
	// later.
	Interrupts Overlap = 'i'
	// Refused: the new operation is rejected with an error that names the running one.
	Refused Overlap = 'R'
)

// operation describes one kind of operation.
type operation struct {
	// name is for scripts. noun and participle are for sentences: "the NOUN of web", "web cannot be PARTICIPLE".
	name, noun, participle string
	// overlaps is the operation's row of the overlap table: one letter for each operation that may be
	// requested while this one is in progress.
	overlaps string
	kind     operationKind
}

// operationKind says which component runs an operation.
type operationKind int

const (
	// byOwner: a command sets fields of the VM's group, and its owner's agent acts on them.
	byOwner operationKind = iota
	// byHandler: the node that received the request runs the operation, under a claim (TaskBegin).
	byHandler
	// byHandlerWhileOff is byHandler for a VM that must be off, if it exists.
	byHandlerWhileOff
)

// operations is the one table that says what may happen to a VM at the same time. The columns are in the order of the rows:
//
//	start stop save migration | storage-move cleanup | checkpoint revert merge | backup replication |
//	restore clone checkpoint-clone | create import | rename template delete | settings disks |
//	restart reset pause resume | disk-copy attach
//
// Apply reads it, so a cell between two operations of the kind byOwner that is or becomes Refused must depend on the format.
var operations = map[pb.Operation]operation{
	opStart:           {"start", "start", "started", "biRR Rb Riw ww RRb RR RRR ww RRRR RR", byOwner},
	opStop:            {"stop", "stop", "stopped", "ibRR Rb Riw ww RRb RR RRR ww RRRR RR", byOwner},
	opSave:            {"save", "save", "saved", "iiRR Rb RRw ww RRb RR RRR RR RRRR RR", byOwner},
	opMigration:       {"migration", "migration", "migrated", "bRRR Rb RRw ww RRb RR RRR RR RRRR RR", byOwner},
	opStorageMove:     {"storage-move", "storage move", "moved to another volume", "iiRR Rw RRw bb RRR RR RRR bR RRRR RR", byOwner},
	opStorageCleanup:  {"storage-cleanup", "cleanup after the storage move", "cleaned up", "bbbb Rw RRw ww Rbb RR RRR ww bbbb Rb", byOwner},
	opCheckpoint:      {"checkpoint", "checkpoint", "given a checkpoint", "wiRR Rb RRw ww RRb RR RRR ww RRRR RR", byOwner},
	opRevert:          {"revert", "revert", "reverted", "RbRR Rb RRR ww RRb RR RRR ww RRRR RR", byOwner},
	opMerge:           {"merge", "merge of deleted checkpoints", "merged", "iiii ib iiw ww Rii RR RRR bw iiii Rb", byOwner},
	opBackup:          {"backup", "backup", "backed up", "iiii iw iii ww Rbb RR iii bi iiii Rb", byOwner},
	opReplication:     {"replication", "replication", "replicated", "iiii iw iii iw Rbb RR iii bi iiii Rb", byOwner},
	opRestore:         {"restore", "restore", "restored", "RbRR Rb RRw ww RRR RR RRR RR RRRR RR", byHandlerWhileOff},
	opClone:           {"clone", "clone", "cloned", "RbRR Rb RRw bb Rbb RR RRR bR RRRR RR", byHandlerWhileOff},
	opCheckpointClone: {"checkpoint-clone", "clone of a checkpoint", "cloned", "bbbb Rb bbw bb Rbb RR RRR bR bbbb Rb", byHandler},
	opCreate:          {"create", "creation", "created", "RbRR Rb RRw ww RRR RR RRR RR RRRR RR", byHandler},
	opImport:          {"import", "import", "imported", "RbRR Rb RRw ww RRR RR RRR RR RRRR RR", byHandler},
	opRename:          {"rename", "rename", "renamed", "RbRR Rb RRR ww RRR RR RRR RR RRRR RR", byHandlerWhileOff},
	opTemplate:        {"template", "conversion", "converted", "RbRR Rb RRR ww RRR RR RRR RR RRRR RR", byHandlerWhileOff},
	opDelete:          {"delete", "deletion", "removed", "RbRR Rb RRR ww RRR RR RRR RR RRRR RR", byHandlerWhileOff},
	opSettingsChange:  {"settings-change", "change of the settings", "changed", "wwww wb wwb bb wbb RR www ww wwww Rw", byHandler},
	opDiskChange:      {"disk-change", "change of the disks", "changed", "wwww wb www ww www RR www ww wwww Rw", byHandler},
	opRestart:         {"restart", "restart", "restarted", "biRR Rb Riw ww RRb RR RRR ww RRRR RR", byOwner},
	opReset:           {"reset", "reset", "reset", "biRR Rb Riw ww RRb RR RRR ww RRRR RR", byOwner},
	opPause:           {"pause", "pause", "paused", "iiRR Rb Riw ww RRb RR RRR ww RRRi RR", byOwner},
	opResume:          {"resume", "resume", "resumed", "biRR Rb Riw ww RRb RR RRR ww RRRR RR", byOwner},
	opFill:            {"disk-copy", "copy of the disks", "copied", "bbRR Rb RRw ww RRR RR RRb bR bbbb Rb", byOwner},
	opAttach:          {"attach", "attachment of disks", "given disks of a restore point", "bbii ib iib bb RRb RR RRR bb bbbb Rb", byHandler},
}

// OverlapOf returns what happens to the operation next while the operation running is in progress on the same VM.
func OverlapOf(running, next pb.Operation) Overlap {
	row := strings.ReplaceAll(operations[running].overlaps, " ", "")
	if column := int(next) - 1; column >= 0 && column < len(row) {
		return Overlap(row[column])
	}
	return Refused
}

// OperationName returns the name of an operation for users and scripts, such as "storage-move".
func OperationName(op pb.Operation) string { return operations[op].name }
