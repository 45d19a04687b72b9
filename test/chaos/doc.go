// Package chaos runs the real daemons under the random commands of several administrators at once, with
// Ctrl-C and faults, and checks after each round that nothing was lost, left behind or stuck. `make chaos`
// runs it, and `make test` has a short run.
//
// It is called by its own tests, and knows the product only by its command line and its files. A seed fixes
// the random choices, but not the timing, so a failure is repeated in kind and not step by step.
//
// The parts:
//   - operations.go has a row for each command, with what it promises; faults.go has a row for each fault.
//   - admin.go draws them. It prefers a VM on which a slow operation is in progress.
//   - lead.go has one administrator arrange that slow operations begin, and are met by few others.
//   - effects.go judges whether the cluster's state follows from the commands and their exit statuses.
//   - disks.go judges whether what the guests found on their disks follows from their writes and the commands.
//   - checks.go looks for processes, files and work that should not be there.
//
// A VM is identified by the start of its name: m3 is renamed to m3-17. No name is used twice.
package chaos
