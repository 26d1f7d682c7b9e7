package delta

import (
	"slices"
	"sort"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// windowBytes bounds the part of the old image that a builder searches at a time. The builder needs
// about four times as much memory.
const windowBytes = 32 << 20

// A reference is the part of an old image that is searched for matches: the chunks that the new
// image does not have, and their neighbours. Unchanged content is not searched, so that a small
// change in a large image is cheap.
type reference struct {
	old    Image
	m      *manifest.Manifest
	layout *manifest.Layout
	chunks []int                // chunk indexes of the old image, ascending
	starts []int64              // parallel to chunks: offset in the reference, plus the end offset
	paths  map[string]fileRange // files of the old image
	win    *window              // the current window; nil at first
}

// fileRange is the location of a file in an image's stream.
type fileRange struct{ offset, bytes int64 }

// newReference selects the chunks of the old image that may be needed to produce the new image,
// whose manifest is given as fresh.
func newReference(old Image, fresh *manifest.Manifest) *reference {
	m := old.Manifest()
	g := &reference{old: old, m: m, layout: manifest.NewLayout(m), paths: files(m), starts: []int64{0}}
	has := digests(fresh)
	near := func(k int) bool {
		return k >= 0 && k < len(m.Chunks) && old.HasChunk(k) && !has[m.Chunks[k].Digest]
	}
	for k := range m.Chunks {
		if old.HasChunk(k) && (near(k) || near(k-1) || near(k+1)) {
			g.chunks = append(g.chunks, k)
			g.starts = append(g.starts, g.starts[len(g.starts)-1]+int64(m.Chunks[k].Bytes))
		}
	}
	return g
}

// files returns the location of each file of m.
func files(m *manifest.Manifest) map[string]fileRange {
	out := map[string]fileRange{}
	var offset int64
	for _, e := range m.Entries {
		if e.Kind == manifest.File {
			out[e.Path] = fileRange{offset, int64(e.Bytes)}
			offset += int64(e.Bytes)
		}
	}
	return out
}

func digests(m *manifest.Manifest) map[manifest.Digest]bool {
	return lists.SetOf(m.Chunks, func(c manifest.Chunk) manifest.Digest { return c.Digest })
}

// position converts an offset in the old image to the nearest position in the reference.
func (g *reference) position(offset int64) int64 {
	i := sort.Search(len(g.chunks), func(i int) bool { return g.layout.Offset(g.chunks[i]) > offset }) - 1
	if i < 0 {
		return 0
	}
	return min(g.starts[i]+offset-g.layout.Offset(g.chunks[i]), g.starts[i+1])
}

// A window is a part of the reference in memory, with its matcher.
type window struct {
	*matcher
	reference   *reference
	first, last int // half-open range of indexes in reference.chunks
}

// sameFilePosition returns the likely position of chunk n of a new image: the same offset in the
// old file of the same name. ok is false if there is no such file.
func (g *reference) sameFilePosition(m *manifest.Manifest, l *manifest.Layout, n int) (place int64, ok bool) {
	x := l.Extents(n)[0]
	old, ok := g.paths[m.Entries[x.Entry].Path]
	if !ok {
		return 0, false
	}
	return g.position(old.offset + min(x.Offset, old.bytes)), true
}

// inWindow reports whether the given position in the reference lies in the current window, with a
// wide margin on both sides.
func (g *reference) inWindow(place int64) bool {
	w, total := g.win, g.starts[len(g.chunks)]
	if w == nil {
		return false
	}
	lo, hi := g.starts[w.first], g.starts[w.last]
	return (lo == 0 || place >= lo+windowBytes/4) && (hi == total || place <= hi-windowBytes/4)
}

// windowAround returns a window that contains the given position in the reference, with a wide
// margin on both sides. It may reuse the memory of the previous window, which is then invalid.
func (g *reference) windowAround(place int64) (*window, error) {
	if g.inWindow(place) {
		return g.win, nil
	}
	n := len(g.chunks)
	total := g.starts[n]
	from := max(0, min(place-windowBytes/2, total-windowBytes))
	w := &window{reference: g, first: sort.Search(n, func(i int) bool { return g.starts[i+1] > from })}
	for w.last = w.first; w.last < n && g.starts[w.last+1]-g.starts[w.first] <= windowBytes; w.last++ {
	}
	var last matcher
	if g.win != nil {
		last = *g.win.matcher
	}
	g.win = nil
	data := slices.Grow(last.old[:0], int(g.starts[w.last]-g.starts[w.first]))
	var buf []byte
	for _, k := range g.chunks[w.first:w.last] {
		var err error
		if buf, err = g.old.ReadChunk(k, buf); err != nil {
			return nil, err
		}
		data = append(data, buf...)
	}
	w.matcher = last.reuseFor(data)
	g.win = w
	return w, nil
}

// toWindow converts a position in the reference to a position in the window. The result may be out
// of range.
func (w *window) toWindow(place int64) int { return int(place - w.reference.starts[w.first]) }

// ranges appends the ranges of the old image's stream that correspond to the window's bytes [from,
// to).
func (w *window) ranges(out []Range, from, to int) []Range {
	g := w.reference
	lo := g.starts[w.first] + int64(from)
	hi := g.starts[w.first] + int64(to)
	for i := sort.Search(len(g.chunks), func(i int) bool { return g.starts[i+1] > lo }); lo < hi; i++ {
		end := min(hi, g.starts[i+1])
		r := Range{Offset: uint64(g.layout.Offset(g.chunks[i]) + lo - g.starts[i]), Bytes: uint32(end - lo)}
		if k := len(out) - 1; k >= 0 && out[k].end() == r.Offset {
			out[k].Bytes += r.Bytes
		} else {
			out = append(out, r)
		}
		lo = end
	}
	return out
}
