package series

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"strings"

	"quorate/cluster/clusterpb"
)

// Kind is the kind of object that a sample describes.
type Kind uint8

// The kinds of objects.
const (
	VM Kind = iota + 1
	Node
	Volume
)

// Key identifies an object, whatever its name.
type Key struct {
	Kind Kind
	ID   uint64
}

func hashOf(text string) uint64 {
	sum := sha256.Sum256([]byte(text))
	return binary.LittleEndian.Uint64(sum[:])
}

// OfVM returns the key of the VM with a UUID.
func OfVM(uuid string) Key { return Key{VM, hashOf(strings.ToLower(uuid))} }

// OfNode returns the key of the node with an ID.
func OfNode(id uint64) Key { return Key{Node, id} }

// OfVolume returns the key of a volume. Its ID has 32 bits, because each sample of a VM repeats it.
func OfVolume(v *clusterpb.Volume) Key {
	return Key{Volume, hashOf(cmp.Or(v.GetDisk(), v.GetDirectoryId())) >> 32}
}

// Sample is what a node has measured of one object in one period.
type Sample struct {
	Key Key
	// Node is the ID of the node that took the sample. It is stored with the frame.
	Node uint64
	// Seconds is the part of the period that was measured.
	Seconds int
	// Volume is the volume for which a VM waited longest. It is zero for other objects.
	Volume Key
	Values Values
}

// Mean combines samples of one object that follow each other in time. The result has the node on which the object was measured longest.
func Mean(samples []Sample) Sample {
	mean := Sample{Key: samples[0].Key, Values: Unknown()}
	var sums, weights Values
	longest, longestWait := -1, -1.0
	for i := range samples {
		s := &samples[i]
		mean.Seconds += s.Seconds
		for m := range metricCount {
			if s.Values.Has(m) {
				sums[m] += s.Values[m] * float64(s.Seconds)
				weights[m] += float64(s.Seconds)
			}
		}
		if s.Seconds > longest {
			longest, mean.Node = s.Seconds, s.Node
		}
		wait := 0.0
		if s.Values.Has(DiskTime) {
			wait = s.Values[DiskTime] * float64(s.Seconds)
		}
		if wait > longestWait {
			longestWait, mean.Volume = wait, s.Volume
		}
	}
	for m := range metricCount {
		if weights[m] > 0 {
			mean.Values[m] = sums[m] / weights[m]
		}
	}
	return mean
}

// OfAllNodes combines the samples of one object in one period. The nodes measure a VM one after the other, and a volume at the same time.
func OfAllNodes(samples []Sample) Sample {
	if samples[0].Key.Kind != Volume {
		return Mean(samples)
	}
	var ofNodes []Sample
	for _, ofNode := range groupBy(samples, func(s *Sample) uint64 { return s.Node }) {
		ofNodes = append(ofNodes, Mean(ofNode))
	}
	all := Mean(ofNodes)
	all.Seconds = slices.MaxFunc(ofNodes, func(a, b Sample) int { return cmp.Compare(a.Seconds, b.Seconds) }).Seconds
	for _, m := range traffic {
		all.Values[m] = Unknown()[m]
	}
	for _, s := range ofNodes {
		for _, m := range traffic {
			s.Values[m] *= float64(s.Seconds) / float64(all.Seconds)
		}
		all.Values.AddTraffic(&s.Values)
	}
	return all
}

// MeanOfEach returns one sample for each object and node.
func MeanOfEach(samples []Sample) (means []Sample) {
	type objectOnNode struct {
		key  Key
		node uint64
	}
	for _, group := range groupBy(samples, func(s *Sample) objectOnNode { return objectOnNode{s.Key, s.Node} }) {
		means = append(means, Mean(group))
	}
	return means
}

// groupBy returns the groups in the order of their first samples.
func groupBy[K comparable](samples []Sample, keyOf func(*Sample) K) (groups [][]Sample) {
	positions := map[K]int{}
	for i := range samples {
		key := keyOf(&samples[i])
		at, known := positions[key]
		if !known {
			at = len(groups)
			positions[key] = at
			groups = append(groups, nil)
		}
		groups[at] = append(groups[at], samples[i])
	}
	return groups
}
