// Package service runs the services of resource groups on this node: commands, OCF agents, all processes that
// these start, and systemd units.
//
// Everything runs in cgroups (version 2) under one cgroup of the node. No process of a service can escape
// that cgroup by changing its session, environment or parent. So noded and its holder can kill everything at
// once when the node's lease expires, without the help of other processes (Host.Shut): the cgroup is frozen,
// which also applies to processes that join it later, and then killed. The next lease thaws it (Host.Admit).
//
// Systemd units run in their own slice, which is killed in the same way. Every start of a unit needs a
// permit: see permit.go, and docs/develop/architecture.md for the reasons.
//
// It makes no decisions: package resources decides through clusterd what is started, stopped and checked.
// Services outlive clusterd, and are found again by their cgroups and permits.
//
// Caveats: a process that is started in a frozen cgroup stops before its first instruction, and its parent
// blocks until the process is killed. So Shut is repeated for as long as there is no lease. If a command
// makes another daemon (systemd, docker) run a process, that process is in the daemon's cgroup and out of
// reach. systemd may be busy, so requests to it have a timeout, and no guarantee depends on it.
package service
