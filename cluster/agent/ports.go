package agent

import (
	"context"
	"time"

	"quorate/cluster"
	"quorate/cluster/backupjob"
	"quorate/cluster/checkpoint"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/qmp"
	"quorate/migration"
	migrator "quorate/migration/agent"
	"quorate/migration/migrationpb"
	"quorate/resources/vm"
)

// What the agent does follows from what its replica and this node say. All else is behind the
// interfaces of this file: time, QEMU, fence agents and commands. A server has its own (World); the
// simulator brings others, and so runs the agent's code as it is.

// Clock is how the agent waits, and does things beside each other. Nothing of the agent waits
// otherwise, nor does it wait with a mutex locked.
type Clock interface {
	// Now is for how long something lasts, WallMS what is beside times of others: in ms since 1970.
	Now() time.Time
	WallMS() int64
	// WithTimeout is context.WithTimeout.
	WithTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc)
	// Wait returns when d is over or one of two channels is closed, and an error when the context ends
	// first. Either channel may be nil.
	Wait(ctx context.Context, d time.Duration, changed, or <-chan struct{}) error
	// Go runs f beside the caller.
	Go(f func())
}

// forever is for waits that a change ends, or the context.
const forever = 1000 * time.Hour

// Machine is the process of a machine on this node.
type Machine interface {
	Name() string
	PID() int
	Folder() string
	// Incoming: it was made for a machine that comes from elsewhere.
	Incoming() bool
	// Settings are those that it was started with, Now those that it has now.
	Settings() vm.Settings
	Now(ctx context.Context) (vm.Settings, error)
	Status(ctx context.Context) (qmp.Status, error)
	// Hangs tells whether its processors do nothing though they should.
	Hangs(ctx context.Context) bool
	Cont(ctx context.Context) error
	Reset(ctx context.Context) error
	// PowerDown presses the power button, Quit cuts the power, Kill ends the process whatever it does.
	PowerDown(ctx context.Context) error
	Quit(ctx context.Context) error
	Kill(ctx context.Context) error
	// Wait returns nil when the process has ended, and Gone tells whether it has.
	Wait(ctx context.Context) error
	Gone() bool
	// EndedByGuest tells whether it ended because its guest has shut down.
	EndedByGuest() bool
	Announce(ctx context.Context) error
	// Save writes its state to a file; it stands still afterwards.
	Save(ctx context.Context, path string) (vm.StateInfo, error)
	// Mirrorable are its settings, where its disks can be mirrored to another volume. Mirror begins that,
	// HoldMirror has both sides be equal and the machine wait, and EndMirror has it go on with one of them.
	Mirrorable(ctx context.Context) (vm.Settings, error)
	Mirror(ctx context.Context, folder string, move uint64, speed int64) error
	Mirrored(ctx context.Context) (copied, total int64, equal bool, err error)
	HoldMirror(ctx context.Context) error
	EndMirror(ctx context.Context, move uint64, lives string) error
	// AgentPath is the socket of the agent in its guest, and AgentThere tells whether that is connected.
	AgentPath() string
	AgentThere(ctx context.Context) (bool, error)
	Close() error
}

// Machines makes processes of machines, and looks after their folders.
type Machines interface {
	// Find are the machines that have a process; busy are those of which it is not known at the moment.
	Find(known map[string]Machine) (found []Machine, busy []string, err error)
	// Ending: its process was killed, and waits for its disk.
	Ending(name string) bool
	// Start starts a machine from its folder, with what this node and the cluster give it.
	Start(ctx context.Context, folder string) (Machine, error)
	StartIncoming(ctx context.Context, s vm.Settings, folder string) (Machine, error)
	// Restore makes a process of a saved state, which stands still.
	Restore(ctx context.Context, folder, path string, want vm.StateInfo) (Machine, error)
	// StopTime is for how long the guest of a machine may shut down, as its settings say now.
	StopTime(ctx context.Context, name string) time.Duration

	// SavedBy is what is kept of this node with a state, and Unsuited says what stands against going on
	// from it at a node; Misfits is the same for a machine that runs.
	SavedBy(ctx context.Context, s vm.Settings) (*pb.SavedBy, error)
	Unsuited(ctx context.Context, name, volume string, by *pb.SavedBy, node uint64) ([]string, error)
	Misfits(ctx context.Context, s vm.Settings, volume string, node uint64) ([]string, error)
	// Room is how much is free beside a folder, in MiB.
	Room(folder string) (int64, error)
	// StateSize is how large a state's file is, in bytes; 0 where there is none.
	StateSize(path string) int64
	// UseUp removes a state durably, RemoveState one that is of no use, and SweepStates all of a folder
	// up to the number last, but for one.
	UseUp(path string) error
	RemoveState(path string) error
	SweepStates(folder string, keep, last uint64) error

	// NewHome is a copy of a machine's folder on another volume, as a move makes it.
	NewHome(ctx context.Context, from, to string, act cluster.MoveStorage, running Machine, copied func(int64)) (Home, error)
	// RemoveHome removes what a move has left.
	RemoveHome(folder string, move uint64) error
}

// Home is a machine's folder on the volume to which it moves.
type Home interface {
	// Make copies the files, but for the disks where those are mirrored.
	Make(ctx context.Context, mirrored bool) error
	// Settle makes it durable, and marks what is left behind.
	Settle() error
}

// Runner is a resource on this node. Each call lasts no longer than its ctx.
type Runner interface {
	// Start returns when it runs, Stop when nothing of it does any more.
	Start(ctx context.Context) error
	Stop(ctx context.Context) error
	// Check tells whether it runs; with an error it does, and not as it should.
	Check(ctx context.Context, quick bool) (bool, error)
	// Force ends what Stop could not.
	Force(ctx context.Context) error
}

// Services runs the resources of groups.
type Services interface {
	// Runner is how a resource runs here, with all others of its group, by this epoch of the node.
	Runner(group string, res *pb.Resource, all []*pb.Resource, nodeEpoch uint64) Runner
	// Populated are the groups of which a service runs here, and End ends those of a group.
	Populated() ([]string, error)
	End(ctx context.Context, group string) error
}

// Transfers carry running machines between nodes.
type Transfers interface {
	// Send finds out how a machine goes to another node. An error says why it cannot.
	Send(ctx context.Context, act cluster.MoveMachine, mc Machine, hooks SendHooks) (Transfer, error)
	// Recover puts a process right that was left in the midst of a migration.
	Recover(ctx context.Context, mc Machine, incoming bool, owner func(context.Context) (migration.Owner, error)) (migration.Action, error)
}

// SendHooks is what a transfer asks for on its way.
type SendHooks struct {
	// Switch proposes that ownership passes; see migration/agent.SourceConfig.
	Switch func(context.Context) (migration.Answer, error)
	// Turn waits until the copy may begin.
	Turn func(context.Context) error
}

// Transfer is one machine on its way.
type Transfer interface {
	Run(ctx context.Context) migrator.Result
	Cancel(reason string)
	LimitBandwidth(rate int64)
	// Own is what it may use by itself, in bytes a second; 0 for all.
	Own() int64
	// To is the name of the node that it goes to.
	To() string
}

// Receiver is what a Transfers calls for machines that come to this node.
type Receiver interface {
	Prepare(ctx context.Context, o *migrationpb.Offer) (Machine, error)
	Owner(ctx context.Context, id string, o *migrationpb.Offer) (migration.Owner, error)
	Renounce(ctx context.Context, id string, o *migrationpb.Offer) error
	Finished(o *migrationpb.Offer, outcome migration.TargetOutcome, reason string)
}

// PowerSwitch switches a node's power.
type PowerSwitch interface {
	IsOn(ctx context.Context) (bool, error)
	On(ctx context.Context) error
	Off(ctx context.Context) error
}

// Commands are those of updates. They outlive clusterd, and what is known of them a restart.
type Commands interface {
	// BootID tells one start of this server from another.
	BootID() string
	Start(update uint64, run uint32, command string) error
	// Wait returns nil when a command does not run, and ErrTooLong when it was ended.
	Wait(ctx context.Context, update uint64, run uint32, limit time.Duration) error
	// Exit is how a command ended, and an error where that is not known.
	Exit(update uint64, run uint32) (int32, error)
	// Output is the end of what it printed.
	Output(update uint64, run uint32) string
}

// World is all that the agent reaches beside noded and the cluster.
type World struct {
	Clock     Clock
	Machines  Machines
	Transfers Transfers
	Services  Services
	Backups   backupjob.Data
	// Checkpoints are those of a server where it is left out.
	Checkpoints checkpoint.Folders
	// Guest is what is known of a machine's inside, nil where nobody watches it; lm is how its process
	// stands, and disk says that its disk answers.
	Guest    func(mc Machine, lm cluster.LocalMachine, disk bool) *cluster.LocalGuest
	Commands Commands
	Power    func(*pb.PowerSwitch) PowerSwitch
}
