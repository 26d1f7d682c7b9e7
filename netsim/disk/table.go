//go:build linux && (amd64 || arm64)

package disk

import (
	"cmp"
	"slices"

	"golang.org/x/sys/unix"
)

// An inode identifies a file independently of its name.
type inode struct{ dev, ino uint64 }

func idOf(st *unix.Stat_t) inode { return inode{uint64(st.Dev), st.Ino} }

func (i inode) compare(j inode) int {
	return cmp.Or(cmp.Compare(i.dev, j.dev), cmp.Compare(i.ino, j.ino))
}

// A table maps inodes to values. It is a sorted slice instead of a map to keep replay exact. Inode
// numbers differ between runs, and the growth of a map depends on its keys, whereas the allocations
// of a table depend only on its length.
type table[T any] []entry[T]

type entry[T any] struct {
	id inode
	v  T
}

func (t table[T]) find(id inode) (int, bool) {
	return slices.BinarySearchFunc(t, id, func(e entry[T], id inode) int { return e.id.compare(id) })
}

// at returns the value for id, or the zero value.
func (t table[T]) at(id inode) (v T) {
	if i, ok := t.find(id); ok {
		v = t[i].v
	}
	return v
}

// put adds a value for id, which must not be in the table yet.
func (t *table[T]) put(id inode, v T) {
	i, _ := t.find(id)
	*t = slices.Insert(*t, i, entry[T]{id, v})
}

func (t *table[T]) remove(id inode) {
	if i, ok := t.find(id); ok {
		*t = slices.Delete(*t, i, i+1)
	}
}
