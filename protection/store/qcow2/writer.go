package qcow2

import (
	"fmt"
	"io"
)

// Writer writes an image as a stream, except for its first cluster, which is known only at the end.
type Writer struct {
	header Header
	body   io.Writer
	at     int64 // where the next cluster will be in the file
	next   int64 // the lowest block that may follow
	l1     []Entry
	l2     []Entry // the L2 table of the block before next; nil once it is written
}

// NewWriter begins an image. body gets all that follows the first cluster.
func NewWriter(body io.Writer, h Header) (*Writer, error) {
	if h.Size <= 0 || h.Size > MaxSize || h.Size%512 != 0 {
		return nil, fmt.Errorf("a disk of %d bytes cannot be stored: its size must be a multiple of 512 bytes, and at most 64 TiB", h.Size)
	}
	if len(h.Backing) > maxBacking {
		return nil, fmt.Errorf("the name of the backing file has %d bytes; at most %d are allowed", len(h.Backing), maxBacking)
	}
	return &Writer{header: h, body: body, at: Cluster, l1: make([]Entry, h.Tables())}, nil
}

// Put adds a block after all earlier ones. data has Cluster bytes, or is nil for zeros.
func (w *Writer) Put(block int64, data []byte) (err error) {
	if block < w.next || block*Cluster >= w.header.Size || data != nil && len(data) != Cluster {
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
	if data != nil {
		w.l2[block%TableBlocks], err = w.add(data)
	}
	return err
}

func (w *Writer) add(clusters []byte) (Entry, error) {
	at := w.at
	w.at += int64(len(clusters))
	_, err := w.body.Write(clusters)
	return Entry(at), err
}

func (w *Writer) endTable() (err error) {
	if w.l2 != nil {
		w.l1[(w.next-1)/TableBlocks], err = w.add(encodeTable(w.l2, copied))
		w.l2 = nil
	}
	return err
}

// Finish writes the tables, and returns the first cluster.
func (w *Writer) Finish() (head []byte, err error) {
	if err := w.endTable(); err != nil {
		return nil, err
	}
	// The refcount blocks count themselves and the two tables that follow them.
	countTable := make([]Entry, w.header.countTableClusters()*TableBlocks)
	others := w.at/Cluster + w.header.countTableClusters() + ceil(w.header.Tables(), TableBlocks)
	blocks := ceil(others, counted-1)
	for i := range blocks {
		b := make([]byte, Cluster)
		for c := range min(counted, others+blocks-i*counted) {
			be.PutUint16(b[2*c:], 1)
		}
		if countTable[i], err = w.add(b); err != nil {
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

// Union writes the blocks of an image, plus the blocks that only its backing image has. step is called for
// each block, and can abort by returning an error.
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
				data, err = buffer, from.Read(buffer, e)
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
