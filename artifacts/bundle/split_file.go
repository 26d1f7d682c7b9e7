package bundle

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"github.com/starling-swarm/starling/artifacts/lists"
)

// A file is the storage of a bundle: a single file, or the parts that split(1) made of it for a USB
// stick whose file system limits files to 4 GiB.
type file interface {
	io.ReaderAt
	io.Closer
	size() (int64, error)
}

type wholeFile struct{ *os.File }

func (f wholeFile) size() (int64, error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

// A splitFile is the concatenation of NAME.1, NAME.2 and so on, or of NAME.001 and so on.
type splitFile struct {
	parts []*os.File
	ends  []int64 // end offset of each part in the concatenation
}

// openFile opens a bundle file. For a split bundle, path is either the name of the first part or
// the name without the part number.
func openFile(path string) (file, error) {
	if info, err := os.Stat(path); err == nil && info.Mode()&fs.ModeNamedPipe != 0 { // opening it may block
		return nil, fmt.Errorf("%w: %s is a pipe: save the release to a file first", ErrNotBundle, path)
	}
	f, err := os.Open(path)
	if err == nil {
		if whole, number, ok := cutPart(path); ok && strings.Trim(number, "0") == "1" {
			return openParts(whole, len(number), f)
		}
		return wholeFile{f}, nil
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for digits := 1; digits <= 3; digits++ {
		if first, err := os.Open(partName(path, digits, 1)); err == nil {
			return openParts(path, digits, first)
		}
	}
	return nil, err
}

func partName(whole string, digits, number int) string {
	return fmt.Sprintf("%s.%0*d", whole, digits, number)
}

// cutPart splits the name of a part into the bundle's name and the part number.
func cutPart(path string) (whole, number string, ok bool) {
	whole, number, _ = strings.CutLast(path, ".")
	if !strings.HasSuffix(whole, ".star") || number == "" || strings.Trim(number, "0123456789") != "" {
		return path, "", false
	}
	return whole, number, true
}

// openParts opens all parts of a split bundle. It takes ownership of the already open first part.
func openParts(whole string, digits int, first *os.File) (file, error) {
	p := &splitFile{}
	end := int64(0)
	for next := first; ; {
		p.parts = append(p.parts, next)
		info, err := next.Stat()
		if err != nil {
			return nil, errors.Join(err, p.Close())
		}
		end += info.Size()
		p.ends = append(p.ends, end)
		next, err = os.Open(partName(whole, digits, len(p.parts)+1))
		if errors.Is(err, fs.ErrNotExist) {
			return p, nil
		}
		if err != nil {
			return nil, errors.Join(err, p.Close())
		}
	}
}

// sizeSubject returns the start of an error message about the size of f.
func sizeSubject(f file) string {
	if p, ok := f.(*splitFile); ok {
		return fmt.Sprintf("parts 1 to %d have a total of", len(p.parts))
	}
	return "the file has"
}

func (p *splitFile) size() (int64, error) { return p.ends[len(p.ends)-1], nil }

// ReadAt implements io.ReaderAt.
func (p *splitFile) ReadAt(b []byte, at int64) (n int, err error) {
	begin := int64(0)
	for i, end := range p.ends {
		if at < end && n < len(b) {
			want := min(int64(len(b)-n), end-at)
			got, err := p.parts[i].ReadAt(b[n:n+int(want)], at-begin)
			n, at = n+got, at+int64(got)
			if int64(got) < want {
				return n, err
			}
		}
		begin = end
	}
	if n < len(b) {
		return n, io.EOF
	}
	return n, nil
}

// Close closes all parts.
func (p *splitFile) Close() error {
	return errors.Join(lists.Map(p.parts, (*os.File).Close)...)
}
