package bundle

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/internal/pyc"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// Python trusts a bytecode file as long as the source has the recorded modification time and size.
// Images store no times, so only the build can tell whether such a file is stale. The build omits
// stale bytecode. In all other bytecode it replaces the time with the source's hash, which Python
// compares at each import (PEP 552).

// renameTime is how long Python may take on a busy machine between writing a bytecode file and renaming it,
// which sets its change time. A file whose times are further apart is a copy.
const renameTime = 5 * time.Second

// fileTimes are the times of a file in a tree.
type fileTimes struct {
	modified time.Time
	changed  time.Time // the inode's change time; zero in an archive
}

// A compiledFile is a bytecode file that matches its source.
type compiledFile struct {
	header pyc.Header
	source manifest.Entry
}

// checkBytecode removes the stale bytecode from the tree's entries, and records the rest in t.compiled.
func (t *tree) checkBytecode() error {
	if t.faults.has(beingWritten) {
		return nil // the build fails, and reading that file would hide the fault
	}
	t.compiled = map[string]compiledFile{}
	stale := map[string]bool{}
	for i := range t.entries {
		e := &t.entries[i]
		name := pyc.SourceOf(e.Path)
		if name == "" || e.Kind != manifest.File || e.Bytes < pyc.HeaderBytes {
			continue
		}
		source := fileAt(t.entries, name)
		if source == nil || source.Kind != manifest.File {
			continue // Python ignores the file
		}
		c, err := t.readCompiled(e, source)
		if err != nil {
			return err
		}
		if !c.header.Known() {
			continue // robots do not use it, because its source gets another time there
		}
		switch matches, err := t.matchesSource(e, c); {
		case err != nil:
			return err
		case matches:
			t.compiled[e.Path] = c
		default:
			stale[e.Path], t.bytes = true, t.bytes-int64(e.Bytes)
			t.omitted.Bytecode = append(t.omitted.Bytecode, e.Path)
		}
	}
	t.entries = slices.DeleteFunc(t.entries, func(e manifest.Entry) bool { return stale[e.Path] })
	return nil
}

// readCompiled reads the header of the bytecode file e.
func (t *tree) readCompiled(e, source *manifest.Entry) (compiledFile, error) {
	c := compiledFile{source: *source}
	if err := t.ctx.Err(); err != nil {
		return c, err
	}
	f, err := t.from.open(e)
	if err != nil {
		return c, err
	}
	_, err = io.ReadFull(f, c.header[:])
	if err = errors.Join(err, f.Close()); err != nil {
		return c, fmt.Errorf("read image: %s: %w", t.displayPath(e.Path), err)
	}
	return c, nil
}

// matchesSource reports whether the bytecode file e was compiled from the present content of its source.
func (t *tree) matchesSource(e *manifest.Entry, c compiledFile) (bool, error) {
	if c.header.Hashed() {
		want, err := t.checkedHeader(c)
		return c.header.SameSource(&want), err
	}
	compiled, err := t.from.times(e)
	if err != nil {
		return false, err
	}
	source, err := t.from.times(&c.source)
	if err != nil {
		return false, err
	}
	// Python compares whole seconds, so it misses an edit in the second of the previous edit. Equal times,
	// as in an archive that keeps only seconds, do not show which file was written first.
	edited := !source.modified.Before(compiled.modified)
	// It also misses an edit that keeps the time. The change times show that, unless the files are copies.
	if compiledHere := compiled.changed.Sub(compiled.modified).Abs() < renameTime; compiledHere {
		edited = edited || !source.changed.Before(compiled.changed)
	}
	return !edited && c.header.Records(source.modified.Unix(), c.source.Bytes), nil
}

// checkedHeader reads the source of c, and returns the header that c has in the image.
func (t *tree) checkedHeader(c compiledFile) (pyc.Header, error) {
	f, err := t.from.open(&c.source)
	if err != nil {
		return pyc.Header{}, err
	}
	h, err := c.header.Checked(cancellableReader{t.ctx, f})
	if err = errors.Join(err, f.Close()); err != nil {
		return h, fmt.Errorf("read image: %s: %w", t.displayPath(c.source.Path), err)
	}
	return h, nil
}

// open opens a file with the content that it has in the image.
func (t *tree) open(e *manifest.Entry) (treeFile, error) {
	c, compiled := t.compiled[e.Path]
	if !compiled {
		return t.from.open(e)
	}
	header, err := t.checkedHeader(c)
	if err != nil {
		return nil, err
	}
	f, err := t.from.open(e)
	if err != nil {
		return nil, err
	}
	return struct {
		*io.SectionReader
		io.Closer
	}{io.NewSectionReader(withHeader{f, header}, 0, int64(e.Bytes)), f}, nil
}

// withHeader reads a bytecode file with another header.
type withHeader struct {
	file   io.ReaderAt
	header pyc.Header
}

// ReadAt implements io.ReaderAt.
func (w withHeader) ReadAt(p []byte, at int64) (int, error) {
	n, err := w.file.ReadAt(p, at)
	if at < pyc.HeaderBytes {
		copy(p[:n], w.header[at:])
	}
	return n, err
}
