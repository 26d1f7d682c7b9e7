package bundle

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// IsArchive reports whether path is a tar file, a zip file or a container image. An image built
// from such a path contains the archive's contents instead of the archive itself.
func IsArchive(path string) bool {
	path, _ = cutTag(path)
	return isArchive(path)
}

func isArchive(path string) bool {
	info, err := os.Stat(path)
	return err == nil && (isArchiveFile(path, info) || isLayout(path, info) || isSkopeoDir(path, info))
}

// cutTag splits PATH:TAG, the notation of umoci and skopeo for an image in an OCI layout. If the
// whole of path names an existing file, cutTag returns no tag, even if path contains a colon.
func cutTag(path string) (file, tag string) {
	if _, err := os.Lstat(path); err == nil {
		return path, ""
	}
	for i := range path {
		if path[i] == ':' && i+1 < len(path) && isArchive(path[:i]) {
			return path[:i], path[i+1:]
		}
	}
	return path, ""
}

// An archiveSource reads the files of a tree from an archive without extracting them. An
// uncompressed tar file is read in place. Other archives are decompressed into an unlinked file in
// the system's temporary directory.
type archiveSource struct {
	ctx     context.Context // the tree's context
	path    string          // as given by the caller
	files   []*os.File
	before  []fs.FileInfo            // parallel to files: the state when opened, or nil for the spool
	entries map[string]*archiveEntry // by path
	spool   *spool                   // holds compressed and sparse files in expanded form
}

// A cancellableFile fails all reads once its context is cancelled.
type cancellableFile struct {
	ctx  context.Context
	file *os.File
}

// ReadAt implements io.ReaderAt.
func (f cancellableFile) ReadAt(p []byte, offset int64) (int, error) {
	if f.ctx.Err() != nil {
		return 0, context.Cause(f.ctx)
	}
	return f.file.ReadAt(p, offset)
}

// An archiveEntry is a file, directory or link in an archive.
type archiveEntry struct {
	mode   fs.FileMode
	target string // set for symbolic links
	bytes  *io.SectionReader
	// capability is the security.capability extended attribute, if the archive records it.
	capability string
	owner      int
	modified   time.Time
}

func (p *archiveEntry) size() int64 {
	if p.bytes == nil {
		return 0
	}
	return p.bytes.Size()
}

func (a *archiveSource) open(e *manifest.Entry) (treeFile, error) {
	b := a.entries[e.Path].bytes
	return packedFile{io.NewSectionReader(b, 0, b.Size())}, nil
}

func (a *archiveSource) times(e *manifest.Entry) (fileTimes, error) {
	return fileTimes{modified: a.entries[e.Path].modified}, nil
}

// A packedFile is a file of an archive, open for reading.
type packedFile struct{ *io.SectionReader }

// Close implements io.Closer.
func (packedFile) Close() error { return nil }

func (a *archiveSource) checkUnchanged() error {
	for i, f := range a.files {
		if a.before[i] == nil {
			continue
		}
		now, err := f.Stat()
		if err != nil {
			return fmt.Errorf("read image %s: %w", a.path, err)
		}
		if now.Size() != a.before[i].Size() || !now.ModTime().Equal(a.before[i].ModTime()) {
			return changedError(a.path, f.Name())
		}
	}
	return nil
}

func (a *archiveSource) close() error {
	return errors.Join(lists.Map(a.files, (*os.File).Close)...)
}

// openArchive lists a tar or zip file, or the container image that it contains.
func (t *tree) openArchive(real string) error {
	a := &archiveSource{ctx: t.ctx, path: t.path}
	t.from, t.packed = a, true
	if !isArchiveName(t.path) && !isArchiveName(real) {
		t.notes = append(t.notes, Warning{Name: t.path, What: "is an archive, so the release contains its unpacked files", Advice: "to ship the archive itself, specify a directory that contains it"})
	}
	f, err := os.Open(real)
	if err != nil {
		return fmt.Errorf("read image: %w", err)
	}
	body, err := a.track(f)
	if err == nil {
		body, err = a.decompress(body)
	}
	if err != nil {
		return fmt.Errorf("read image %s: %w", t.path, err)
	}
	l := &layer{names: map[string]*archiveEntry{}, from: a, faults: &t.faults}
	if form := archiveFormatOf(readHead(io.NewSectionReader(body, 0, body.Size()))); form != nil {
		err = l.readFormat(form, body)
	} else {
		err = l.readTar(body, nil)
	}
	if err != nil {
		return fmt.Errorf("read image %s: %w", t.path, err)
	}
	open := func(name string) (*io.SectionReader, error) {
		if p := l.names[resolve(name, nil, l.names)]; p != nil && p.bytes != nil {
			return p.bytes, nil
		}
		return nil, fmt.Errorf("%s is not in the archive", name)
	}
	if l.names[layoutFile] != nil && l.names[indexFile] != nil {
		return t.openLayers(a, open)
	}
	if saved := savedImages(open); saved != nil {
		return t.openSaved(a, open, saved)
	}
	if t.container {
		return t.notContainerError()
	}
	for name := range l.names {
		if l.names["repositories"] != nil && path.Base(name) == "layer.tar" {
			return fmt.Errorf("image %s uses Docker's legacy image format, which is not supported; convert it with docker load and docker save", t.path)
		}
	}
	if t.tag != "" {
		return fmt.Errorf("image %s: not a container image, so it has no tags; remove :%s from the path", t.path, t.tag)
	}
	if isSystemRoot(func(name string) bool { return l.names[name] != nil }) {
		t.adaptSystemRoot(l.names)
	}
	return t.addArchiveEntries(a, l.names)
}

// readFormat lists the entries of an archive in a format other than tar.
func (l *layer) readFormat(form *archiveFormat, r *io.SectionReader) error {
	files, err := form.list(r, r.Size())
	if err != nil {
		return err
	}
	if len(files) > maxArchiveEntries {
		return errNames
	}
	for _, f := range files {
		name, ok := l.name(f.Name)
		if !ok {
			continue
		}
		p := &archiveEntry{mode: f.Mode, modified: f.Modified}
		if f.Mode.IsRegular() || f.Mode&fs.ModeSymlink != 0 {
			body, err := f.Open()
			if err != nil {
				return err
			}
			p.bytes, err = l.from.spoolAll(body)
			if err = errors.Join(err, body.Close()); err != nil {
				return err
			}
		}
		if f.Mode&fs.ModeSymlink != 0 {
			target, err := io.ReadAll(io.LimitReader(p.bytes, maxArchivePath+1))
			if err != nil {
				return err
			}
			p.target, p.bytes = string(target), nil
			if !l.checkTarget(name, p.target) {
				continue
			}
		}
		dir, base := path.Split(name)
		l.names[path.Join(resolve(strings.TrimSuffix(dir, "/"), l.names, nil), base)] = p
	}
	return nil
}

// addArchiveEntries adds all entries in names to the tree. It also adds parent directories that
// have no entry of their own in the archive.
func (t *tree) addArchiveEntries(a *archiveSource, names map[string]*archiveEntry) error {
	for _, p := range slices.Sorted(maps.Keys(names)) {
		if err := t.ctx.Err(); err != nil {
			return err
		}
		if len(names) > maxArchiveEntries {
			return fmt.Errorf("image %s: %w", t.path, errNames)
		}
		if len(p) > maxArchivePath { // resolving links has lengthened the path
			t.faults.add(badName, p, "")
			delete(names, p)
			continue
		}
		for i := strings.LastIndexByte(p, '/'); i > 0; i = strings.LastIndexByte(p[:i], '/') {
			switch dir := names[p[:i]]; {
			case dir == nil:
				names[p[:i]] = &archiveEntry{mode: fs.ModeDir | 0o755}
			case !dir.mode.IsDir():
				t.faults.add(parentNotDir, p, "(in a "+kindName(dir.mode)+")")
				delete(names, p)
			}
		}
	}
	a.entries = names
	for _, p := range slices.Sorted(maps.Keys(names)) {
		n := names[p]
		if n.mode.IsRegular() {
			t.modes.own(p, n.owner)
		}
		if err := t.add(p, n.mode, n.size(), t.normalizeTarget(p, n.target, names)); err != nil {
			return err
		}
	}
	return nil
}

// normalizeTarget rewrites the target of the link at p as a simple relative path. The map names
// holds the archive's entries. Two kinds of target are rewritten: a relative target in which ".."
// follows a name, such as "a/../b", and an absolute target that exists in the tree. All other
// targets are returned unchanged.
func (t *tree) normalizeTarget(p, target string, names map[string]*archiveEntry) string {
	if path.IsAbs(target) {
		to := resolveInRoot("", target)
		if dir, base := path.Split(to); to == "" || to == p || names[path.Join(resolve(strings.TrimSuffix(dir, "/"), nil, names), base)] == nil {
			return target
		}
		t.relativized++
		return relative(path.Dir(p), to)
	}
	if !hasInnerDotDot(target) {
		return target
	}
	at := strings.TrimPrefix(path.Dir(p), ".")
	parts := strings.Split(target, "/")
	for i, part := range parts {
		switch {
		case part == ".." && at == "": // leaves the image
			return target
		case part == "..":
			at = strings.TrimPrefix(path.Dir(at), ".")
		case i == len(parts)-1:
			at = path.Join(at, part)
		default:
			at = resolve(path.Join(at, part), nil, names)
		}
	}
	return relative(path.Dir(p), at)
}

// track returns a reader for f. The source closes f in the end, and checkUnchanged checks it.
func (a *archiveSource) track(f *os.File) (*io.SectionReader, error) {
	info, err := f.Stat()
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	a.files, a.before = append(a.files, f), append(a.before, info)
	return io.NewSectionReader(cancellableFile{a.ctx, f}, 0, info.Size()), nil
}

// decompress returns the uncompressed contents of r. If r is compressed, it decompresses r into a
// temporary file, the spool. Otherwise it returns r itself.
func (a *archiveSource) decompress(r *io.SectionReader) (*io.SectionReader, error) {
	u, err := decompressor(io.NewSectionReader(r, 0, r.Size()))
	if err != nil || u == nil {
		return r, err
	}
	defer u.Close() //nolint:errcheck // open for reading only
	return a.spoolAll(u)
}
