package pairs

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	pb "quorate/cluster/clusterpb"
	"quorate/test/chaos/rig"
)

// operation describes how a test requests an operation. tag is "a" for the first of a pair and "b" for the
// second, and is part of the names of the objects that the operation creates.
type operation struct {
	// running and off are the VM states that the operation accepts. If neither is set, the VM must not exist.
	running, off bool
	needs        fixture
	// plain requires a VM without checkpoints, and unreplicated a VM without a replica.
	plain, unreplicated bool
	// hold is the name of the hold point, if it differs from the operation's name.
	hold string
	// args is its command, with placeholders in capital letters.
	args string
	// done reports whether its effect is there; nil: the guest's data shows that, or another operation may undo it.
	done func(v *vm, tag string) bool
}

func (o operation) command(v *vm, tag string) []string {
	values := strings.NewReplacer("VM", v.name, "TAG", tag, "IMAGE", cluster1.Image, "MAC", v.mac(), "SIZE", diskSizes[tag])
	return strings.Fields(values.Replace(o.args))
}

// diskSizes are those of the disks that are added, in bytes, by tag.
var diskSizes = map[string]string{"a": "11534336", "b": "13631488"}

// mac returns a MAC address for the VM that lacks its last digit.
func (v *vm) mac() string {
	number, _ := strconv.Atoi(v.name[1:])
	return fmt.Sprintf("52:54:01:%02x:%02x:0", number>>8, number&0xff)
}

func hasCheckpoint(v *vm, name string) bool {
	return strings.Contains(ctl(v.t, "checkpoint", "list", v.now()).Stdout, name)
}

func hasClone(v *vm, tag string) bool { return v.shows(v.name+"x"+tag, "") }

func isMade(v *vm, tag string) bool { return v.shows(v.name, "made-"+tag) }

var operations = map[pb.Operation]operation{
	pb.Operation_OPERATION_START:   {off: true, args: "vm start VM"},
	pb.Operation_OPERATION_STOP:    {running: true, args: "vm stop VM"},
	pb.Operation_OPERATION_SAVE:    {running: true, args: "vm save VM"},
	pb.Operation_OPERATION_RESTART: {running: true, hold: "stop", args: "vm restart VM"},
	pb.Operation_OPERATION_RESET:   {running: true, args: "vm reset VM"},
	pb.Operation_OPERATION_PAUSE:   {running: true, args: "vm pause VM"},
	pb.Operation_OPERATION_RESUME:  {running: true, args: "vm resume VM"},
	pb.Operation_OPERATION_MIGRATION: {
		running: true, args: "live-migrate VM --to s1",
		done: func(v *vm, _ string) bool { return v.info(v.now()).Owner == "s1" },
	},
	pb.Operation_OPERATION_STORAGE_MOVE: {
		running: true, off: true, args: "vm move-storage VM --to Volume2",
		done: func(v *vm, _ string) bool { return v.shows(v.now(), "/"+rig.Volume2+"/") },
	},
	pb.Operation_OPERATION_STORAGE_CLEANUP: {running: true, off: true, args: "vm move-storage VM --to Volume2"},
	pb.Operation_OPERATION_CHECKPOINT: {
		running: true, off: true, args: "checkpoint create VM --name new-TAG",
		done: func(v *vm, tag string) bool { return hasCheckpoint(v, "new-"+tag) },
	},
	pb.Operation_OPERATION_REVERT: {
		running: true, off: true, needs: fixture{checkpoints: true}, hold: "checkpoint", args: "checkpoint revert VM old-TAG --yes",
	},
	pb.Operation_OPERATION_MERGE: {
		running: true, off: true, needs: fixture{checkpoints: true}, args: "checkpoint delete VM old-TAG",
		done: func(v *vm, tag string) bool { return v.checkpoints && !hasCheckpoint(v, "old-"+tag) },
	},
	pb.Operation_OPERATION_BACKUP:      {running: true, off: true, args: "backup run VM"},
	pb.Operation_OPERATION_REPLICATION: {running: true, off: true, needs: fixture{replica: true}, hold: "backup", args: "replica sync VM"},
	pb.Operation_OPERATION_RESTORE:     {off: true, needs: fixture{point: true}, plain: true, args: "backup restore VM --replace --yes"},
	pb.Operation_OPERATION_CLONE:       {off: true, args: "vm clone VM VMxTAG", done: hasClone},
	pb.Operation_OPERATION_CHECKPOINT_CLONE: {
		running: true, off: true, needs: fixture{checkpoints: true}, args: "vm clone VM VMxTAG --from-checkpoint old-TAG", done: hasClone,
	},
	// Without --no-add, s1 may become the owner, which would look like the effect of a migration that was refused.
	pb.Operation_OPERATION_CREATE: {
		args: "vm create VM --image IMAGE --memory 32MiB --volume Volume1 --description made-TAG --no-add", done: isMade,
	},
	pb.Operation_OPERATION_IMPORT: {args: "vm import IMAGE --name VM --memory 32MiB --volume Volume1"},
	pb.Operation_OPERATION_RENAME: {
		off: true, unreplicated: true, args: "vm set VM --name VM-TAG",
		done: func(v *vm, tag string) bool { return v.shows(v.name+"-"+tag, "") },
	},
	pb.Operation_OPERATION_TEMPLATE: {
		off: true, unreplicated: true, args: "vm template VM",
		done: func(v *vm, _ string) bool { return v.shows(v.name, "template: true") },
	},
	pb.Operation_OPERATION_DELETE: {
		off: true, unreplicated: true, args: "vm delete VM --yes",
		done: func(v *vm, _ string) bool { return !v.absent && v.now() == "" },
	},
	pb.Operation_OPERATION_SETTINGS_CHANGE: {
		running: true, off: true, args: "vm nic add VM --network br0 --mac MACTAG",
		done: func(v *vm, tag string) bool { return v.shows(cmp.Or(v.now(), v.name), v.mac()+tag) },
	},
	pb.Operation_OPERATION_DISK_CHANGE: {
		running: true, off: true, plain: true, args: "vm disk add VM --size SIZE",
		done: func(v *vm, tag string) bool { return v.shows(cmp.Or(v.now(), v.name), diskSizes[tag]) },
	},
}
