package cluster

import (
	"hash/fnv"
	"slices"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/mutant"
)

func proves(f *pb.Fence, kind pb.ProofKind, disk string) bool {
	return slices.ContainsFunc(f.GetProofs(), func(p *pb.Proof) bool { return p.Kind == kind && p.Disk == disk })
}

// provesStopped reports whether there is a proof that the node can neither write nor answer.
func provesStopped(f *pb.Fence) bool {
	return proves(f, pb.ProofKind_PROOF_KIND_SAID_STOPPED, "") || proves(f, pb.ProofKind_PROOF_KIND_POWER_OFF, "")
}

// CannotWrite reports whether it is proved that the node cannot write to any shared disk.
func CannotWrite(f *pb.Fence) bool {
	if provesStopped(f) {
		return true
	}
	for _, disk := range f.GetDisks() {
		if !CannotWriteTo(f, disk) {
			return false
		}
	}
	return true
}

// CannotWriteTo is CannotWrite for one disk.
func CannotWriteTo(f *pb.Fence, disk string) bool {
	return provesStopped(f) || proves(f, pb.ProofKind_PROOF_KIND_KEYS_REMOVED, disk)
}

// mayTakeDisk reports whether another node may take over a lost node's groups and volumes on a disk: the lost
// node cannot write there, and its lease has expired. Until then it could register its key again, if the
// target restarts and forgets the removal.
func mayTakeDisk(f *pb.Fence, disk string) bool { return CannotWriteTo(f, disk) && DoesNotAnswer(f) }

// DoesNotAnswer reports whether it is proved that the node's VMs do not respond on the network.
func DoesNotAnswer(f *pb.Fence) bool {
	return provesStopped(f) || proves(f, pb.ProofKind_PROOF_KIND_LEASE_OVER, "")
}

func describeProofs(f *pb.Fence) message.Text {
	var parts []message.Text
	for _, p := range f.Proofs {
		text := DescribeProof(p.Kind, p.Disk)
		if p.Kind != pb.ProofKind_PROOF_KIND_SAID_STOPPED {
			text = message.Concat(text, catalog.AfterMilliseconds.With(max(p.AtMs-f.SinceMs, 0)))
		}
		parts = append(parts, text)
	}
	return message.Join(parts, ", ")
}

// DescribeProof returns a proof in words. disk is the disk from which the key was removed.
func DescribeProof(kind pb.ProofKind, disk string) message.Text {
	switch kind {
	case pb.ProofKind_PROOF_KIND_SAID_STOPPED:
		return catalog.ProofStopped.With()
	case pb.ProofKind_PROOF_KIND_KEYS_REMOVED:
		return catalog.ProofKeyRemoved.With(disk)
	case pb.ProofKind_PROOF_KIND_LEASE_OVER:
		return catalog.ProofLeaseExpired.With()
	case pb.ProofKind_PROOF_KIND_POWER_OFF:
		return catalog.ProofPowerOff.With()
	}
	return catalog.ProofUnknown.With()
}

// Key returns the reservation key of a node at an epoch: cluster, node and epoch, never zero. tag
// is that of the cluster (KeyTag).
func Key(tag uint32, node, epoch uint64) uint64 {
	if mutant.On("one key for all epochs") {
		epoch = 1
	}
	return uint64(tag)<<32 | (node&0xffff)<<16 | epoch&0xffff
}

// KeyTag returns the part of reservation keys that identifies the cluster, a hash of its id
// (FNV-1a).
func KeyTag(clusterID string) uint32 {
	h := fnv.New32a()
	_, _ = h.Write([]byte(clusterID)) // never fails
	return h.Sum32()
}
