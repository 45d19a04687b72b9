// Package storage has the commands for shared volumes, disks, the SAN, and physical and virtual networks.
package storage
