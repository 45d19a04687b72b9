// Package protection has what backups and replicas share: a snapshot of a machine's disks, and a
// point, which is a snapshot that was stored.
//
// It is pure. protection/capture makes snapshots, protection/store keeps points, and
// protection/export shows them to other programs. These know each other only by the types here.
package protection
