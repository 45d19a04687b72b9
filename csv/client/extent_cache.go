package client

import (
	"slices"
	"sort"

	"quorate/csv/volume"
)

// maxPage is the number of segments above which a page is split.
const maxPage = 1024

// extentCache holds the known extents of a file in sorted pages, none of which is empty. Its methods are
// those of segments. A VM's disk can have millions of extents, and an insertion into a single list would
// move megabytes while all I/O of the volume waits for the client's lock.
type extentCache []segments

func (s segments) end() uint64 { return end(s[len(s)-1]) }

// page returns the index of the first page that ends after block.
func (c extentCache) page(block uint64) int {
	return sort.Search(len(c), func(i int) bool { return c[i].end() > block })
}

func (c *extentCache) set(e volume.Extent) {
	if len(*c) == 0 {
		*c = extentCache{{e}}
		return
	}
	pages := *c
	p := min(pages.page(e.File), len(pages)-1)
	// Page p gets all of e, so the later pages lose the blocks that e covers.
	next := max(p+1, pages.page(end(e)))
	if next < len(pages) && pages[next][0].File < end(e) {
		rest := pages[next][pages[next].first(end(e)):]
		rest[0] = cut(rest[0], end(e), end(rest[0]))
		pages[next] = rest
	}
	pages = slices.Delete(pages, p+1, next)
	pages[p].set(e)
	if full := pages[p]; len(full) > maxPage {
		pages[p] = slices.Clone(full[:maxPage/2])
		pages = slices.Insert(pages, p+1, slices.Clone(full[maxPage/2:]))
	}
	*c = pages
}

func (c extentCache) get(from, to uint64) (out []volume.Extent, ok bool) {
	for p := c.page(from); from < to; p++ {
		if p == len(c) {
			return nil, false
		}
		stop := min(to, c[p].end())
		part, ok := c[p].get(from, stop)
		if !ok {
			return nil, false
		}
		from = stop
		if out == nil {
			out = part
		} else {
			out = append(out, part...)
		}
	}
	return out, true
}

func (c extentCache) find(block uint64, matches func(volume.Extent) bool) (_ uint64, found bool) {
	for _, page := range c[c.page(block):] {
		if block, found = page.find(block, matches); block < page.end() {
			break
		}
	}
	return block, found
}

func (c extentCache) writtenBefore(block, limit uint64) (n uint64) {
	for p := min(c.page(block), len(c)-1); p >= 0 && n < limit; p-- {
		if n += c[p].writtenBefore(block-n, limit-n); block-n > c[p][0].File {
			break
		}
	}
	return n
}
