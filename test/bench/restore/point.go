package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"time"

	"quorate/protection"
	"quorate/protection/store"
)

// addPoint writes a restore point of a VM with so many bytes of data. The data never was on the volume, which saves its space and time.
// The largest VM is only started, so its data compresses to almost nothing.
func (b bench) addPoint(ctx context.Context, vm string, data int64) error {
	err := b.ctl(ctx, "vm create "+vm+" --memory 128MiB --image "+b.image, fmt.Sprintf("vm disk add %s --size %dMiB", vm, data>>20))
	if err != nil {
		return err
	}
	settings, err := b.Exec(ctx, "s1", "cat", "/ClusterStorage/Volume1/"+vm+"/"+vm+".yaml")
	if err != nil {
		return err
	}
	system, err := os.ReadFile(b.image)
	if err != nil {
		return err
	}
	random, randomBytes := rand.NewChaCha8([32]byte{}), protection.BlockSize/2
	if vm == "large" {
		randomBytes = 0
	}
	s := snapshot{settings, []protection.Disk{
		disk{"disk0.raw", int64(len(system)), func(block []byte, at int64) { copy(block, system[at:]) }},
		disk{"disk1.raw", data, func(block []byte, at int64) {
			_, _ = random.Read(block[:randomBytes]) // never fails
			binary.BigEndian.PutUint64(block, uint64(at)+1)
		}},
	}}
	_, err = store.New(store.Options{Dir: b.target}).Write(ctx, store.Request{Machine: vm, ID: "1", Compress: true},
		func(context.Context, protection.Base) (protection.Snapshot, error) { return s, nil })
	if err != nil {
		return err
	}
	return b.ctl(ctx, "vm delete --yes "+vm)
}

// snapshot implements protection.Snapshot.
type snapshot struct {
	settings []byte
	disks    []protection.Disk
}

// Moment implements protection.Snapshot.
func (s snapshot) Moment() protection.Moment {
	return protection.Moment{Time: time.Now(), Consistency: protection.Off, Files: map[string][]byte{"settings.yaml": s.settings}}
}

// Disks implements protection.Snapshot.
func (s snapshot) Disks() []protection.Disk { return s.disks }

// Close implements protection.Snapshot.
func (snapshot) Close(context.Context, bool) error { return nil }

// disk implements protection.Disk with a function that fills a block of zeros.
type disk struct {
	name string
	size int64
	fill func(block []byte, at int64)
}

// Name implements protection.Disk.
func (d disk) Name() string { return d.name }

// Size implements protection.Disk.
func (d disk) Size() int64 { return d.size }

// Extents implements protection.Disk.
func (d disk) Extents(context.Context) ([]protection.Extent, bool, error) {
	return []protection.Extent{{Length: d.size}}, false, nil
}

// Read implements protection.Disk.
func (d disk) Read(_ context.Context, b []byte, offset int64) error {
	clear(b)
	for block := range slices.Chunk(b, protection.BlockSize) {
		d.fill(block, offset)
		offset += int64(len(block))
	}
	return nil
}
