package notify

// Meaning says what an event means for users, and what they can do.
type Meaning struct{ Means, Remedy string }

// Meanings are those of warnings and errors. Other events are understood by their text.
var Meanings = map[string]Meaning{
	"backup-damaged":       {"This point, and later ones that build on it, cannot be restored. The next backup of the machine is a full one.", "Check the target's disks, and run: clusterctl backup run NAME"},
	"backup-failed":        {"The machine has no new point. It runs as before.", "Solve what the text says, and run: clusterctl backup run NAME"},
	"backup-missed":        {"These machines have no point of that time.", "Back them up now, and give the schedule a longer window if this happens again: clusterctl backup status"},
	"backup-not-pruned":    {"The target fills up. It is tried again after the next backup.", "Check the target: clusterctl backup target list"},
	"backup-not-thawed":    {"Programs in the machine may wait whenever they write.", "Look at the machine. If it hangs, stop and start it."},
	"checkpoint-failed":    {"The machine has lost nothing.", "Solve what the text says. Check the free space of its volume: clusterctl csv list"},
	"checkpoint-old":       {"All that the machine writes takes space beside what the checkpoint keeps.", "Delete it if you do not need it: clusterctl checkpoint list NAME"},
	"checkpoint-reverted":  {"The machine's disks are as they were at the checkpoint.", "Nothing is to be done."},
	"checkpoints-large":    {"The volume may become full, which pauses its machines.", "Delete those that you do not need: clusterctl checkpoint list NAME"},
	"cluster-disarmed":     {"The cluster starts, moves and fences nothing by itself until this ends.", "When the work is done: clusterctl arm"},
	"fence-agent-failed":   {"The node could not be switched off.", "Check the address and the password of its power device: clusterctl fence test"},
	"group-not-moved":      {"It continues where it was.", "See which nodes can run it: clusterctl explain group NAME"},
	"group-not-saved":      {"It runs on, or was stopped, as the next events say.", "Check the free space of its volume: clusterctl csv list"},
	"group-not-started":    {"Its priority says that it is not started after the loss of a node.", "Start it yourself, or change that: clusterctl group set NAME --priority medium"},
	"group-state-lost":     {"What was only in the machine's memory is lost, as after a loss of power.", "Check the programs in the machine."},
	"guest-failed":         {"Something that watches the machine has no answer from it.", "Look at its screen: clusterctl vm screenshot NAME screen.png"},
	"network-path-lost":    {"The nodes use their other networks. If those are lost too, the node is taken for dead.", "Check cables, switches and firewalls: clusterctl network list"},
	"node-down":            {"The cluster heard nothing of the node for longer than its lease. What ran there starts on other nodes when it is certain that the node writes nothing any more.", "Look at the power, the network and the journal of the node. It comes back by itself."},
	"node-drain-waits":     {"Something cannot leave the node now. The drain continues by itself when it can.", "Make room on another node, or run: clusterctl node drain NAME --force stop"},
	"node-fenced":          {"The node can write to no volume any more, so its machines can start elsewhere without damage to their disks.", "Nothing is to be done: it comes back with a new key."},
	"node-held":            {"The node would be taken for dead, but the cluster is disarmed.", "If nobody works on it: clusterctl arm"},
	"node-quarantined":     {"It was lost again and again, and each time its machines had to start anew.", "Find out why it fails, and then run: clusterctl node quarantine clear NAME"},
	"node-unmonitored":     {"The machines there run on. Nobody starts them again if they fail.", "On that node: systemctl status clusterd"},
	"notify-failed":        {"The messages are kept, and sent when the target can be reached.", "Check its settings: clusterctl notify test NAME"},
	"quorum-forced":        {"What only the other nodes had committed may be lost.", "Check the machines, and bring the other nodes back: clusterctl status"},
	"resource-failed":      {"One part of the group does not run. It is tried again, and then on another node.", "See why: clusterctl group show NAME"},
	"room-short":           {"After the loss of a node, not all machines would start.", "Add memory or nodes, or stop machines: clusterctl placement show"},
	"storage-move-failed":  {"The machine has lost nothing, and stays on its volume.", "Solve what the text says, and move it again."},
	"update-stopped":       {"The other nodes are not updated.", "Solve the problem, and run: clusterctl update run --resume"},
	"volume-full":          {"Machines that need more space are paused, and lose nothing.", "Delete or move something, or make the LUN larger and run: clusterctl csv grow NAME"},
	"volume-moved":         {"Another node coordinates the volume now. Machines saw a slow disk for a moment.", "Nothing is to be done."},
	"witness-lost":         {"The witness gives no vote, so the cluster survives fewer losses.", "Check the SAN or the share: clusterctl quorum show"},
	"group-state-refused":  {"The machine does not start by itself, so that its saved state is not lost.", "Start it again, or discard the state: clusterctl vm discard-state NAME"},
	"resource-forced":      {"Its processes were killed, so they had no time to finish their work.", "See why it did not stop: clusterctl group show NAME"},
	"node-not-quarantined": {"Other nodes are quarantined already, so this one is still used.", "Find out why it fails."},
}
