// Package vms has the commands for VMs and resource groups, with their images, checkpoints, migration, placement, quotas and trash.
package vms
