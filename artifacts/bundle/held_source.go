package bundle

import (
	"context"
	"io"
	"sort"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// ExamineImage returns the warnings about the files of an image that was built earlier. The parameter name
// identifies the image in them. An image does not show what its build has lost, such as the files' owners.
func ExamineImage(ctx context.Context, name string, img Held) ([]Warning, error) {
	m := img.Manifest()
	t := &tree{ctx: ctx, path: name, entries: m.Entries}
	t.system = isSystemRoot(func(name string) bool { _, there := entryAt(m.Entries, name); return there })
	t.from = &heldSource{img: img, entries: m.Entries, ends: newStreamAt(t).ends, layout: manifest.NewLayout(m), last: -1}
	found, err := t.examine()
	if err != nil {
		return nil, err
	}
	return found.Odd, nil
}

// A heldSource reads the files of a tree from an image's chunks.
type heldSource struct {
	img     Held
	entries []manifest.Entry
	ends    []int64 // as in streamAt
	layout  *manifest.Layout

	last int // the number of the chunk in data, which holds many small files
	data []byte
}

func (s *heldSource) open(e *manifest.Entry) (treeFile, error) {
	i, _ := entryAt(s.entries, e.Path)
	return packedFile{io.NewSectionReader(s, s.ends[i]-int64(e.Bytes), int64(e.Bytes))}, nil
}

// ReadAt implements io.ReaderAt for ranges within the image's stream.
func (s *heldSource) ReadAt(p []byte, at int64) (done int, err error) {
	for done < len(p) {
		n := sort.Search(len(s.img.Manifest().Chunks), func(n int) bool { return s.layout.Offset(n) > at }) - 1
		if n != s.last {
			s.last = -1
			if s.data, err = s.img.ReadChunk(n, s.data); err != nil {
				return done, err
			}
			s.last = n
		}
		more := copy(p[done:], s.data[at-s.layout.Offset(n):])
		done, at = done+more, at+int64(more)
	}
	return done, nil
}

func (*heldSource) times(*manifest.Entry) (fileTimes, error) { return fileTimes{}, nil }
func (*heldSource) checkUnchanged() error                    { return nil }
func (*heldSource) close() error                             { return nil }
