// Package imports has the commands that import many VMs from another hypervisor, and rehearse their import.
package imports
