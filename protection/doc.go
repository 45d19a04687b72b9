// Package protection defines the types that backups and replicas share: a snapshot of a VM's disks, and a
// restore point, which is a stored snapshot.
//
// It is pure. protection/capture takes snapshots, protection/store stores restore points, and
// protection/export exposes them to other programs. They depend on each other only through these types.
package protection
