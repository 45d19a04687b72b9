// Package migration holds the logic of live migration: the six phases that operators see, implemented by the
// state machines Source and Target; progress calculation; the compatibility check of two nodes; and recovery
// of both ends after the agent restarts.
//
// migration/agent feeds it the reports of QEMU, the other end and the database, and executes the returned
// effects in order. The package has no clock, does no I/O and starts nothing.
//
// It guarantees, whichever messages are lost or reordered:
//
//   - The two ends never run at the same time. The source runs until QEMU pauses it; the target starts paused
//     and runs only once its ownership is committed.
//   - Until the switch is proposed, the source owns the VM and can always be resumed. After that, only the
//     result of the proposal decides.
//   - A QEMU process is killed once its node is certain not to be the owner.
//
// Caveats: QEMU resumes a source automatically when its stream breaks, even if the target has received
// everything. That is correct, because the target is paused. AnswerRefused must be final: it is allowed only
// if no earlier proposal can still be committed (after the epoch was raised), and must never be derived from
// reading the owner.
package migration
