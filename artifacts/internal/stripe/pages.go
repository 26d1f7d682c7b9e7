package stripe

import (
	"slices"
	"sync"
)

const pageBytes = 32 << 10

type page [pageBytes]byte

var freePages = sync.Pool{New: func() any { return new(page) }}

// pages is a sparse buffer, addressed by stream offset. It allocates memory only for pages that
// were written.
type pages struct {
	first int64 // page number of list[0]
	list  []*page
}

// put stores b at an offset that has not been discarded.
func (p *pages) put(offset int64, b []byte) {
	for len(b) > 0 {
		i := int(offset/pageBytes - p.first)
		for len(p.list) <= i {
			p.list = append(p.list, nil)
		}
		if p.list[i] == nil {
			p.list[i] = freePages.Get().(*page)
		}
		n := copy(p.list[i][offset%pageBytes:], b)
		offset, b = offset+int64(n), b[n:]
	}
}

// get fills b with the data stored at offset.
func (p *pages) get(offset int64, b []byte) {
	for len(b) > 0 {
		n := copy(b, p.list[offset/pageBytes-p.first][offset%pageBytes:])
		offset, b = offset+int64(n), b[n:]
	}
}

// discard frees the whole pages before the given offset. All data before that offset must have been
// stored.
func (p *pages) discard(before int64) {
	n := int(before/pageBytes - p.first)
	for _, free := range p.list[:n] {
		freePages.Put(free)
	}
	p.first, p.list = p.first+int64(n), slices.Delete(p.list, 0, n)
}
