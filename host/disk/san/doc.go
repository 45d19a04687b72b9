// Package san is one node's view of the SAN: the node's initiator name, its saved targets (favourites), their
// LUNs and the kernel's LUNs with their contents, and the steps of the validation's LUN test (Probe).
//
// The node's API calls it for `san discover`, `login`, `list`, cluster creation, and validation. It never
// decides which LUN the cluster uses, and keeps no session open except those of a probe, for at most
// ProbeIdle.
//
// Caveats: two sessions with the same initiator name, LUN and purpose terminate each other, so each scan has
// its own purpose. CHAP secrets are stored in clear text in san.yaml, mode 0600, because an initiator needs
// them. A probe preempts and clears keys, so it rejects a LUN that contains data or a foreign key.
package san
