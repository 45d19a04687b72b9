// Package chaos runs the real daemons under random commands from several concurrent administrators, with
// Ctrl-C and faults. After each round it checks that nothing was lost, leaked or stuck. `make soak SUITE=chaos` runs it,
// and the suite `e2e` includes a short run.
//
// Only its own tests call it, and it accesses the product only through the command line and files. A seed
// fixes the random choices but not the timing, so a failure does not replay step by step.
//
// The parts:
//   - operations.go has a row for each command, with its guarantees; faults.go has a row for each fault.
//   - admin.go picks commands at random. It prefers a VM on which a slow operation is in progress.
//   - lead.go has one administrator start slow operations, and limits how many other commands overlap them.
//   - effects.go checks that the cluster's state follows from the commands and their exit statuses.
//   - disks.go checks that the guests' disk contents follow from their writes and the commands.
//   - kills.go checks that no VM's process ends without a fence, a power cut or a request.
//   - checks.go looks for leftover processes, files and unfinished work.
//   - teams.go follows each round with two administrators by tag, whose VMs root hands over; team_operations.go has their
//     commands. markers.go checks that what one team writes reaches the other only by a handover.
//
// A VM is identified by the prefix of its name: m3 is renamed to m3-17. No name is used twice.
package chaos
