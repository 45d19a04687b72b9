// Package backups has the command `clusterctl backup`: targets, schedules, restore points and restores.
package backups
