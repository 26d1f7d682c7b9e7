package bundle

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// IsArchive reports whether an image at path is not the file or directory itself but
// what is packed in it: a tar or zip file, or a container image.
func IsArchive(path string) bool {
	path, _ = cutTag(path)
	return isArchive(path)
}

func isArchive(path string) bool {
	info, err := os.Stat(path)
	return err == nil && (isPacked(path, info) || isLayout(path, info) || isCopy(path, info))
}

// cutTag parts DIR:TAG, as umoci and skopeo name an image of a layout, from a path that
// has a colon in it, or none.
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

// An archiveSource is the source of a tree that was packed. Nothing is unpacked: an
// uncompressed tar file is read where it lies, others from a file without a name
// in the system's temporary directory.
type archiveSource struct {
	ctx    context.Context // of the tree
	path   string          // as the caller named it
	files  []*os.File
	before []fs.FileInfo            // of those files that have a name, nil for others
	parts  map[string]*archiveEntry // by path
	spool  *spool                   // of what does not lie in one piece in the archive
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

// An archiveEntry is one name in an archive.
type archiveEntry struct {
	mode   fs.FileMode
	target string // of a link
	bytes  *io.SectionReader
	// capability is the attribute of that name, if the archive has it.
	capability string
	owner      int
}

func (p *archiveEntry) size() int64 {
	if p.bytes == nil {
		return 0
	}
	return p.bytes.Size()
}

func (a *archiveSource) open(e *manifest.Entry) (treeFile, error) {
	b := a.parts[e.Path].bytes
	return packedFile{io.NewSectionReader(b, 0, b.Size())}, nil
}

// A packedFile is a file of an archive, open for reading.
type packedFile struct{ *io.SectionReader }

// Close implements io.Closer.
func (packedFile) Close() error { return nil }

func (a *archiveSource) same() error {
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
	var errs []error
	for _, f := range a.files {
		errs = append(errs, f.Close())
	}
	return errors.Join(errs...)
}

// openArchive lists a tar or zip file, or the container image in it.
func (t *tree) openArchive(real string) error {
	a := &archiveSource{ctx: t.ctx, path: t.path}
	t.from, t.packed = a, true
	if !isArchiveName(t.path) && !isArchiveName(real) {
		t.notes = append(t.notes, Warning{Name: t.path, What: "is an archive, and the image is what is in it", Advice: "to ship the file itself, name a directory that holds it"})
	}
	f, err := os.Open(real)
	if err != nil {
		return fmt.Errorf("read image: %w", err)
	}
	body, err := a.plain(f)
	if err != nil {
		return fmt.Errorf("read image %s: %w", t.path, err)
	}
	l := &layer{names: map[string]*archiveEntry{}, from: a, faults: &t.faults}
	if form := formOf(startOf(io.NewSectionReader(body, 0, body.Size()))); form != nil {
		err = l.readForm(form, body)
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
		return nil, fmt.Errorf("%s is not in it", name)
	}
	if l.names[layoutFile] != nil && l.names[indexFile] != nil {
		return t.openLayers(a, open)
	}
	if saved := savedImages(open); saved != nil {
		return t.openSaved(a, open, saved)
	}
	if t.container {
		return t.noContainer()
	}
	for name := range l.names {
		if l.names["repositories"] != nil && path.Base(name) == "layer.tar" {
			return fmt.Errorf("image %s is a container image in Docker's first form, which is not read here; docker load and docker save write it anew", t.path)
		}
	}
	if t.tag != "" {
		return fmt.Errorf("image %s: only container images have tags, and it is none; leave out :%s", t.path, t.tag)
	}
	if isSystemRoot(func(name string) bool { return l.names[name] != nil }) {
		t.confine(l.names)
	}
	return t.fill(a, l.names)
}

// readForm lists the names in an archive of another form than tar.
func (l *layer) readForm(form *archiveForm, r *io.SectionReader) error {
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
		p := &archiveEntry{mode: f.Mode}
		if f.Mode.IsRegular() || f.Mode&fs.ModeSymlink != 0 {
			body, err := f.Open()
			if err != nil {
				return err
			}
			p.bytes, err = l.from.keep(body)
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

// fill makes entries of all names, and of directories that only stand in them.
func (t *tree) fill(a *archiveSource, names map[string]*archiveEntry) error {
	for _, p := range sortedPaths(names) {
		if err := t.ctx.Err(); err != nil {
			return err
		}
		if len(names) > maxArchiveEntries {
			return fmt.Errorf("image %s: %w", t.path, errNames)
		}
		if len(p) > maxArchivePath { // links in the path have made it longer
			t.faults.add(badName, p, "")
			delete(names, p)
			continue
		}
		for i := strings.LastIndexByte(p, '/'); i > 0; i = strings.LastIndexByte(p[:i], '/') {
			switch dir := names[p[:i]]; {
			case dir == nil:
				names[p[:i]] = &archiveEntry{mode: fs.ModeDir | 0o755}
			case !dir.mode.IsDir():
				t.faults.add(within, p, "(in a "+kindName(dir.mode)+")")
				delete(names, p)
			}
		}
	}
	a.parts = names
	for _, p := range sortedPaths(names) {
		n := names[p]
		if n.mode.IsRegular() {
			t.modes.own(p, n.owner)
		}
		if err := t.add(p, n.mode, n.size(), t.straight(p, n.target, names)); err != nil {
			return err
		}
	}
	return nil
}

// straight is the target of a link at p as it leads through the names of an archive, where that
// is another way to say it: up again after a name, or from the root of a tree that has what it
// leads to.
func (t *tree) straight(p, target string, names map[string]*archiveEntry) string {
	if path.IsAbs(target) {
		to := inside("", target)
		if dir, base := path.Split(to); to == "" || to == p || names[path.Join(resolve(strings.TrimSuffix(dir, "/"), nil, names), base)] == nil {
			return target
		}
		t.rooted++
		return relative(path.Dir(p), to)
	}
	if !climbs(target) {
		return target
	}
	at := strings.TrimPrefix(path.Dir(p), ".")
	parts := strings.Split(target, "/")
	for i, part := range parts {
		switch {
		case part == ".." && at == "": // out of the image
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

func sortedPaths(names map[string]*archiveEntry) []string {
	out := make([]string, 0, len(names))
	for p := range names {
		out = append(out, p)
	}
	slices.Sort(out)
	return out
}

// plain returns what f holds uncompressed, and takes f over.
func (a *archiveSource) plain(f *os.File) (*io.SectionReader, error) {
	info, err := f.Stat()
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	a.files, a.before = append(a.files, f), append(a.before, info)
	return a.unpack(io.NewSectionReader(cancellableFile{a.ctx, f}, 0, info.Size()))
}

// unpack returns r, or if it is compressed, a spool of what it holds.
func (a *archiveSource) unpack(r *io.SectionReader) (*io.SectionReader, error) {
	u, err := decompressor(io.NewSectionReader(r, 0, r.Size()))
	if err != nil || u == nil {
		return r, err
	}
	defer u.Close() //nolint:errcheck // open for reading only
	return a.keep(u)
}
