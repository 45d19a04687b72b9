package qcow2

// usage says for each cluster of a file how many compressed blocks it has a part of, or that it is used as a whole.
type usage []uint8

// whole marks a cluster with a table or an uncompressed block.
const whole = 0xff

// clusters returns the first and the last cluster that an entry with data uses.
func (e Entry) clusters() (first, last int64) {
	return e.offset() / Cluster, (e.offset() + e.length() - 1) / Cluster
}

func (u usage) of(cluster int64) uint8 {
	if cluster >= int64(len(u)) {
		return 0
	}
	return u[cluster]
}

func (u *usage) add(cluster int64, compressed bool) {
	*u = append(*u, make(usage, max(0, cluster+1-int64(len(*u))))...)
	(*u)[cluster]++
	if !compressed {
		(*u)[cluster] = whole
	}
}

func (u usage) remove(cluster int64) {
	if u[cluster] == whole {
		u[cluster] = 1
	}
	u[cluster]--
}

// refcountBlock encodes the refcounts from a cluster on ("Host cluster management").
func (u usage) refcountBlock(first int64) []byte {
	b := make([]byte, Cluster)
	for i := range int64(counted) {
		count := u.of(first + i)
		if count == whole {
			count = 1
		}
		be.PutUint16(b[2*i:], uint16(count))
	}
	return b
}

// page is the unit in which common file systems free space, in bytes.
const page = 4096

// discarder frees the space of blocks. It joins neighbors, because a page that two of them share is freed only with both.
type discarder struct {
	file     File
	from, to int64
}

func (d *discarder) add(e Entry) {
	if e.offset() != d.to {
		d.flush()
		d.from = e.offset()
	}
	d.to = e.offset() + e.length()
}

func (d *discarder) flush() {
	if from, to := ceil(d.from, page)*page, d.to/page*page; from < to {
		d.file.Discard(from, to-from)
	}
	d.from, d.to = 0, 0
}
