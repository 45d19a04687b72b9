// Package agent migrates running VMs by executing the decisions of package migration. A Source controls the
// sending QEMU, and a Server the receiving ones. They use one control connection, plus one for each
// connection that QEMU opens, all to one port of the target node and each with its own TLS.
//
// The node's agent calls it. That agent knows who owns the VM, and starts the receiving process. This package
// never starts QEMU, chooses a target, opens a port or decides ownership.
//
// Dial must return mutually authenticated connections, and Accept must be given such connections: anyone who
// can connect to a Server can stop and start VMs on this node. The tls.Config of both sides should set
// DynamicRecordSizingDisabled, since all records are large.
//
// Caveats: QEMU uses the first connection that arrives as its main channel, so connections are forwarded
// strictly in order. A stalled write breaks a stream, but an idle read does not, because QEMU may send
// nothing for a long time. Most importantly, if the context of a Source's Run is cancelled, both processes
// are left as they are, for Recover.
package agent
