package volume

import (
	"slices"
	"sort"
)

// tree is the map of all metadata. There is always a leaf, and the first one's
// low is "".
type tree struct {
	leaves []*leaf
	// dropped are the blocks of leaves that no longer exist.
	dropped []uint64
}

func newTree() *tree { return &tree{leaves: []*leaf{{dirty: true}}} }

// at returns the index of the leaf that key belongs to.
func (t *tree) at(key string) int {
	return sort.Search(len(t.leaves), func(i int) bool { return t.leaves[i].low > key }) - 1
}

func (t *tree) get(key string) ([]byte, bool) {
	l := t.leaves[t.at(key)]
	if i, ok := l.find(key); ok {
		_, val := l.item(i)
		return val, true
	}
	return nil, false
}

// put sets an item to a copy of val.
func (t *tree) put(key string, val []byte) {
	n := t.at(key)
	l := t.leaves[n]
	l.put(key, val)
	if l.size > leafLimit && len(l.offsets) > 1 {
		t.split(n)
	}
}

func (t *tree) split(n int) {
	l := t.leaves[n]
	half, sum := 0, 0
	for half < len(l.offsets)-1 && sum < l.size/2 {
		sum += l.sizeOf(half)
		half++
	}
	right := &leaf{low: string(l.key(half)), items: pack(l.size-sum, items{l.data, l.offsets[half:]}), size: l.size - sum, dirty: true}
	l.items, l.size = pack(sum, items{l.data, l.offsets[:half]}), sum
	t.leaves = slices.Insert(t.leaves, n+1, right)
}

func (t *tree) del(key string) {
	n := t.at(key)
	if i, ok := t.leaves[n].find(key); ok {
		t.leaves[n].remove(i)
		t.join(n)
	}
}

// join merges leaf n with its right or left neighbour when both are small.
func (t *tree) join(n int) {
	if t.leaves[n].size > leafLimit/4 {
		return
	}
	for _, a := range []int{n, n - 1} {
		if a < 0 || a+1 >= len(t.leaves) || t.leaves[a].size+t.leaves[a+1].size > leafLimit/2 {
			continue
		}
		l, r := t.leaves[a], t.leaves[a+1]
		l.size += r.size
		l.items = pack(l.size, l.items, r.items)
		l.dirty = true
		if r.block != 0 {
			t.dropped = append(t.dropped, r.block)
		}
		t.leaves = slices.Delete(t.leaves, a+1, a+2)
		return
	}
}

// scan calls fn with each item from key on, until fn returns false. fn must change neither the tree nor its
// arguments.
func (t *tree) scan(key string, fn func(key, val []byte) bool) {
	n := t.at(key)
	i, _ := t.leaves[n].find(key)
	for _, l := range t.leaves[n:] {
		for ; i < len(l.offsets); i++ {
			if !fn(l.item(i)) {
				return
			}
		}
		i = 0
	}
}

// ascend is like scan, but allocates a string for each key.
func (t *tree) ascend(key string, fn func(key string, val []byte) bool) {
	t.scan(key, func(key, val []byte) bool { return fn(string(key), val) })
}

// scanBack is like scan for the items below key, in descending order.
func (t *tree) scanBack(key string, fn func(key, val []byte) bool) {
	n := t.at(key)
	i, _ := t.leaves[n].find(key)
	for {
		for i--; i >= 0; i-- {
			if !fn(t.leaves[n].item(i)) {
				return
			}
		}
		if n--; n < 0 {
			return
		}
		i = len(t.leaves[n].offsets)
	}
}
