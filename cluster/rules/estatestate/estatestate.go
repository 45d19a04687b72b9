// Package estatestate answers questions about the import of an estate from the database. It is pure.
//
// cluster/vm_estate_apply.go changes that state, and node/imports/estate does the work.
package estatestate

import (
	"maps"
	"slices"

	pb "quorate/cluster/clusterpb"
)

// IsOpen reports whether there is an import that has not ended.
func IsOpen(s *pb.State) bool { return s.EstateImport != nil && s.EstateImport.EndedMs == 0 }

// Task returns the task under which a node works on the import, or nil.
func Task(s *pb.State) *pb.Task {
	for _, t := range s.Claims {
		if t.Operation == pb.Operation_OPERATION_ESTATE_IMPORT {
			return t
		}
	}
	return nil
}

// NeedsNode reports whether an import waits for a node to begin or continue it.
func NeedsNode(s *pb.State) bool { return IsOpen(s) && Task(s) == nil }

// IsFinished reports whether no further attempt is made for an item.
func IsFinished(item *pb.EstateItem) bool { return item.Imported || item.Fault != "" }

// Count returns how many items are imported, and how many have a fault. One that has not started is both.
func Count(run *pb.EstateImport) (imported, faulty int) {
	for _, item := range run.Items {
		if item.Imported {
			imported++
		}
		if item.Fault != "" {
			faulty++
		}
	}
	return imported, faulty
}

// Origin returns Group.ImportedFrom for a VM of a source. It has the address, so that it outlives the removal of the source.
func Origin(source *pb.EstateSource, id string) string {
	return source.GetAccess().GetAddress() + "/" + id
}

// Readers returns the VMs whose disks are still being copied from a source.
func Readers(s *pb.State, source string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.Groups)), func(name string) bool {
		return s.Groups[name].GetCheckpoints().GetFill().GetSource().GetImport().GetEstateSource() != source
	})
}

// Repeats reports whether the import repeats a task that has ended with its node: its own, or that of its current VM.
func Repeats(s *pb.State, t *pb.Task) bool {
	isCurrent := func(item *pb.EstateItem) bool {
		return item.Choice.GetName() == t.Machine && item.Attempts > 0 && !IsFinished(item)
	}
	return IsOpen(s) && (t.Operation == pb.Operation_OPERATION_ESTATE_IMPORT || slices.ContainsFunc(s.EstateImport.Items, isCurrent))
}
