package bundle

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"sort"
	"strings"
	"unicode/utf8"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// A tree is what makes an image, listed and ready to be read.
type tree struct {
	ctx     context.Context  // cancels the listing, and reads from archives
	path    string           // as the caller named it
	entries []manifest.Entry // sorted by path
	bytes   int64            // of all files
	from    source
	// platform is which image of an OCI layout is wanted, "linux/arm64"; empty is the
	// only one.
	platform  string
	tag       string      // under which it is listed there; empty is any
	container bool        // keep a container image as such
	contained bool        // it is one, as a tree
	madeFor   ociPlatform // what a container image says, if it is kept as such
	follow    bool        // what links out of it lead to is part of it
	notes     []Warning   // what the image does not keep of what it is made of
	faults    faults      // why it cannot be an image
	packed    bool        // in an archive
	system    bool        // of which it is the root directory, as a container image is
	outcast   outcast
	modes     modes // what they say that the image does not keep
	rooted    int   // links from the root of the tree, which were made relative
}

// A source holds the bytes of a tree's files.
type source interface {
	// open opens a file of the tree, which must still have the listed length.
	open(e *manifest.Entry) (treeFile, error)
	// same returns an error that names a file which changed since it was listed.
	same() error
	close() error
}

// A treeFile is a file of a tree, open for reading.
type treeFile interface {
	io.ReadCloser
	io.ReaderAt
}

// A Reading says how a tree is to be read.
type Reading struct {
	// Platform is which image of a container image for several is wanted, "linux/arm64";
	// empty is the only one.
	Platform string
	// FollowLinks puts into the image what links out of a directory lead to: a copy, as if
	// it stood there. Otherwise such links are faults.
	FollowLinks bool
	// Container keeps a container image as such, for ContainerDriver; otherwise it is the tree that a
	// container would see.
	Container bool
}

// openTree lists what is at p: a directory, a file, or an archive of a tree, which is
// taken for what it holds: a tar or zip file (see isPacked), or a container image, as an OCI
// image layout or as docker save writes it. Of several images it takes the one for the
// platform, with the tag after p and a colon.
func openTree(ctx context.Context, p string, how Reading) (*tree, error) {
	file, list := how.lister(p)
	return openOf(ctx, file, list)
}

// lister is what openOf and listOf take to read p in this way.
func (how Reading) lister(p string) (file string, list func(*tree, string, fs.FileInfo) error) {
	file, tag := cutTag(p)
	return file, func(t *tree, real string, info fs.FileInfo) error {
		t.platform, t.follow, t.tag, t.container = how.Platform, how.FollowLinks, tag, how.Container
		switch {
		case isLayout(real, info):
			return t.openLayout(real)
		case isPacked(file, info) || isPacked(real, info):
			return t.openArchive(real)
		case isCopy(real, info):
			return fmt.Errorf("image %s is a container image in a form of skopeo's own; convert it: skopeo copy dir:%s oci:DIR", t.path, t.path)
		case t.container:
			return t.noContainer()
		}
		return t.openFolder(real, info)
	}
}

// openOf is listOf for a tree that can be an image: all that this cannot hold is one
// *FaultsError that names it and says what to do.
func openOf(ctx context.Context, p string, list func(t *tree, real string, info fs.FileInfo) error) (*tree, error) {
	t, err := listOf(ctx, p, list)
	if err != nil {
		return nil, err
	}
	if err = t.fit(); err != nil {
		return nil, errors.Join(err, t.close())
	}
	return t, nil
}

// fit says why t cannot be an image.
func (t *tree) fit() error {
	if err := t.faults.err(t.path, t.packed); err != nil {
		return err
	}
	if len(t.entries) == 0 {
		return fmt.Errorf("image %s is empty; name the directory that holds the build's output", t.path)
	}
	return nil
}

// listOf lists what is at p by the function list, which sets from and adds entries and
// faults; it is told where links lead and what is there.
func listOf(ctx context.Context, p string, list func(t *tree, real string, info fs.FileInfo) error) (*tree, error) {
	real, err := filepath.EvalSymlinks(p)
	if err != nil {
		return nil, fmt.Errorf("read image: %w", err)
	}
	info, err := os.Stat(real)
	if err != nil {
		return nil, fmt.Errorf("read image: %w", err)
	}
	t := &tree{ctx: ctx, path: p}
	if err = list(t, real, info); err != nil {
		err = cmp.Or(context.Cause(ctx), err) // an interrupted read is not damage
		if t.from != nil {
			err = errors.Join(err, t.close())
		}
		return nil, err
	}
	sort.Slice(t.entries, func(i, j int) bool { return t.entries[i].Path < t.entries[j].Path }) // see package ordered
	return t, nil
}

func (t *tree) close() error { return t.from.close() }

// add lists one name, or notes why it cannot be in an image. Modes keep one fact, whether
// the owner may execute: the rest is the umask's and would differ between two checkouts of
// one source. raw is where a link points.
func (t *tree) add(p string, mode fs.FileMode, size int64, raw string) error {
	if err := t.ctx.Err(); err != nil {
		return err
	}
	if !validPath(p) {
		if dir := path.Dir(p); dir == "." || validPath(dir) { // else the directory is named already
			t.faults.add(badName, p, "")
		}
		return nil
	}
	t.modes.add(p, mode)
	e := manifest.Entry{Path: p}
	switch {
	case mode.IsRegular() && mode&(fs.ModeSetuid|fs.ModeSetgid) != 0 && !t.system:
		t.faults.add(setID, p, "")
		return nil
	case mode.IsRegular():
		e.Kind, e.Mode, e.Bytes = manifest.File, 0o644, uint64(size)
		if mode&0o100 != 0 {
			e.Mode = 0o755
		}
		if mode&(fs.ModeSetuid|fs.ModeSetgid) != 0 {
			t.outcast.setID++
		}
		t.bytes += size
	case mode.IsDir():
		e.Kind, e.Mode = manifest.Dir, 0o755
	case mode&fs.ModeSymlink != 0:
		target, kind := cleanTarget(p, raw)
		if target == "" {
			t.faults.link(kind, p, raw)
			return nil
		}
		e.Kind, e.Target = manifest.Link, target
	case t.system:
		t.outcast.special++
		return nil
	default:
		t.faults.add(special, p, "("+kindName(mode)+")")
		return nil
	}
	t.entries = append(t.entries, e)
	return t.checkLimits()
}

func validPath(p string) bool {
	if len(p) > manifest.MaxPathBytes || !utf8.ValidString(p) || strings.Contains(p, "\x00") {
		return false
	}
	for part := range strings.SplitSeq(p, "/") {
		if len(part) > manifest.MaxNameBytes {
			return false
		}
	}
	return true
}

// cleanTarget makes the target of the link at p clean: ".." only at its start, where
// it climbs real directories, so that what it says is where it leads, through other
// links too. If that cannot be, the target is empty, and the kind says why.
func cleanTarget(p, raw string) (target string, why faultKind) {
	clean := path.Clean(raw)
	to := path.Join(path.Dir(p), clean)
	switch {
	case path.IsAbs(raw) && isSystem(clean):
		return "", linkSystem
	case path.IsAbs(raw), climbs(raw), to == "..", strings.HasPrefix(to, "../"):
		return "", linkOut
	case len(clean) > manifest.MaxPathBytes || !utf8.ValidString(clean) || strings.Contains(clean, "\x00"):
		return "", linkBad
	}
	return clean, 0
}

// climbs reports whether a link goes up again after a name, which may be a link itself.
func climbs(raw string) bool {
	up := true
	for part := range strings.SplitSeq(raw, "/") {
		if part == ".." && !up {
			return true
		}
		up = up && (part == ".." || part == "." || part == "")
	}
	return false
}

func kindName(mode fs.FileMode) string {
	switch {
	case mode.IsRegular():
		return "file"
	case mode&fs.ModeSymlink != 0:
		return "link"
	case mode&fs.ModeNamedPipe != 0:
		return "named pipe"
	case mode&fs.ModeSocket != 0:
		return "socket"
	case mode&fs.ModeDevice != 0:
		return "device"
	}
	return "special file"
}

// A stream reads the files of a tree, one after the other in the order of the
// entries. It fails if a file is no longer as long as it was listed.
type stream struct {
	ctx  context.Context // ends a long read; the stream lives no longer than the call that made it
	tree *tree
	next int // entry to open
	file io.ReadCloser
	left int64 // of file
}

func (t *tree) stream(ctx context.Context) *stream { return &stream{ctx: ctx, tree: t} }

// Read implements io.Reader.
func (s *stream) Read(p []byte) (int, error) {
	if s.ctx.Err() != nil {
		return 0, context.Cause(s.ctx)
	}
	if s.left == 0 {
		if err := s.advance(); err != nil {
			return 0, err
		}
	}
	n, err := s.file.Read(p[:min(int64(len(p)), s.left)])
	s.left -= int64(n)
	if err == io.EOF {
		if err = nil; s.left > 0 {
			err = changedError(s.tree.path, s.tree.entries[s.next-1].Path)
		}
	}
	return n, err
}

// advance opens the next file that holds bytes.
func (s *stream) advance() error {
	if err := s.close(); err != nil {
		return err
	}
	for ; s.next < len(s.tree.entries); s.next++ {
		if s.tree.entries[s.next].Bytes > 0 {
			break
		}
	}
	if s.next == len(s.tree.entries) {
		return io.EOF
	}
	e := &s.tree.entries[s.next]
	s.next++
	f, err := s.tree.from.open(e)
	if err != nil {
		return err
	}
	s.file, s.left = f, int64(e.Bytes)
	return nil
}

// changedError is for a file that is not what was listed.
func changedError(tree, file string) error {
	return fmt.Errorf("image %s: %q changed while it was read; stop what writes there and build again", tree, file)
}

func (s *stream) close() error {
	if s.file == nil {
		return nil
	}
	err := s.file.Close()
	s.file, s.left = nil, 0
	return err
}
