package qcow2

import (
	"fmt"
	"io"
	"slices"
)

// Writer writes an image as a stream, except for its first cluster, which is known only at the end.
type Writer struct {
	header Header
	body   io.Writer
	at     int64 // the length of the file so far
	next   int64 // the lowest block that may follow
	l1     []Entry
	l2     []Entry // the L2 table of the block before next; nil once it is written
	// waiting has the indexes in l2 of the blocks in waitingData, which are not written yet.
	waiting     []int64
	waitingData []byte
	// countTable has the refcount blocks that are written, and usage the clusters after those that they count.
	countTable []Entry
	usage      usage
}

// NewWriter begins an image. body gets all that follows the first cluster.
func NewWriter(body io.Writer, h Header) (*Writer, error) {
	if h.Size <= 0 || h.Size > MaxSize || h.Size%512 != 0 {
		return nil, fmt.Errorf("a disk of %d bytes cannot be stored: its size must be a multiple of 512 bytes, and at most 64 TiB", h.Size)
	}
	if len(h.Backing) > maxBacking {
		return nil, fmt.Errorf("the name of the backing file has %d bytes; at most %d are allowed", len(h.Backing), maxBacking)
	}
	return &Writer{header: h, body: body, at: Cluster, l1: make([]Entry, h.Tables()), usage: usage{whole}}, nil
}

// Put adds a block after all earlier ones. data has Cluster bytes, or is nil for zeros. In a compressed image it may be
// the result of Compress.
func (w *Writer) Put(block int64, data []byte) (err error) {
	compressed := w.header.Compressed && len(data) > 0 && len(data) < Cluster && len(data)%sector == 0
	if block < w.next || block*Cluster >= w.header.Size || data != nil && len(data) != Cluster && !compressed {
		return fmt.Errorf("qcow2: block %d with %d bytes cannot follow block %d of a disk of %d bytes", block, len(data), w.next-1, w.header.Size)
	}
	if block/TableBlocks != (w.next-1)/TableBlocks {
		if err := w.endTable(); err != nil {
			return err
		}
	}
	if w.l2 == nil {
		w.l2 = make([]Entry, TableBlocks)
	}
	w.next, w.l2[block%TableBlocks] = block+1, Zero
	switch {
	case compressed:
		w.l2[block%TableBlocks] = compressedAt(w.at, int64(len(data)))
		return w.write(data, true)
	case data == nil:
		return nil
	case w.at%Cluster == 0:
		w.l2[block%TableBlocks], err = w.add(data)
		return err
	}
	w.waiting, w.waitingData = append(w.waiting, block%TableBlocks), append(w.waitingData, data...)
	if len(w.waiting) < maxWaiting {
		return nil
	}
	return w.addWaiting()
}

// maxWaiting is how many uncompressed blocks share the padding to the next cluster, which compressed blocks make necessary.
const maxWaiting = 32

func (w *Writer) addWaiting() error {
	if len(w.waiting) == 0 {
		return nil
	}
	first, err := w.add(w.waitingData)
	for i, index := range w.waiting {
		w.l2[index] = first + Entry(i*Cluster)
	}
	w.waiting, w.waitingData = w.waiting[:0], w.waitingData[:0]
	return err
}

// add writes whole clusters.
func (w *Writer) add(clusters []byte) (Entry, error) {
	padding := -w.at & (Cluster - 1)
	if _, err := w.body.Write(zeros[:padding]); err != nil {
		return 0, err
	}
	w.at += padding
	at := w.at
	return Entry(at), w.write(clusters, false)
}

func (w *Writer) write(b []byte, compressed bool) error {
	for cluster := w.at / Cluster; cluster*Cluster < w.at+int64(len(b)); cluster++ {
		w.usage.add(cluster-int64(len(w.countTable))*counted, compressed)
	}
	w.at += int64(len(b))
	_, err := w.body.Write(b)
	return err
}

// endTable also writes the refcount blocks that are complete, so that the memory does not depend on the image's size.
func (w *Writer) endTable() (err error) {
	if w.l2 == nil {
		return nil
	}
	if err := w.addWaiting(); err != nil {
		return err
	}
	w.l1[(w.next-1)/TableBlocks], err = w.add(encodeTable(w.l2, copied))
	for w.l2 = nil; err == nil && len(w.usage) >= counted; {
		var at Entry
		at, err = w.add(w.usage.refcountBlock(0))
		w.countTable, w.usage = append(w.countTable, at), w.usage[counted:]
	}
	return err
}

// Finish writes the tables, and returns the first cluster.
func (w *Writer) Finish() (head []byte, err error) {
	if err := w.endTable(); err != nil {
		return nil, err
	}
	// The last refcount blocks count themselves and the two tables that follow them.
	countTable := make([]Entry, w.header.countTableClusters()*TableBlocks)
	tables := w.header.countTableClusters() + ceil(w.header.Tables(), TableBlocks)
	blocks := ceil(int64(len(w.usage))+tables, counted-1)
	final := slices.Concat(w.usage, slices.Repeat(usage{whole}, int(blocks+tables)))
	rest := countTable[copy(countTable, w.countTable):]
	for i := range blocks {
		if rest[i], err = w.add(final.refcountBlock(i * counted)); err != nil {
			return nil, err
		}
	}
	countTableAt, err := w.add(encodeTable(countTable, 0))
	if err != nil {
		return nil, err
	}
	l1At, err := w.add(encodeTable(w.l1, copied))
	return w.header.encode(int64(l1At), int64(countTableAt)), err
}

// Union writes the blocks of an image, plus the blocks that only its backing image has. w must allow compressed blocks if
// either image does. step is called for each block, and can abort by returning an error.
func Union(w *Writer, top, base *Image, step func() error) error {
	buffer := make([]byte, Cluster)
	for n := range top.Tables() {
		upper, err := top.Table(n)
		if err != nil {
			return err
		}
		lower, err := base.Table(n)
		if err != nil {
			return err
		}
		for i := range max(len(upper), len(lower)) {
			from, e := base, Absent
			if upper != nil && upper[i] != Absent {
				from, e = top, upper[i]
			} else if lower != nil {
				e = lower[i]
			}
			if e == Absent {
				continue
			}
			var data []byte
			if err = step(); err == nil && e.HasData() {
				data, err = from.readStored(buffer, e)
			}
			if err == nil {
				err = w.Put(n*TableBlocks+int64(i), data)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}
