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

// A tree is the listed input of an image, ready to be read.
type tree struct {
	ctx     context.Context  // cancels the listing, and reads from archives
	path    string           // as given by the caller
	entries []manifest.Entry // sorted by path
	bytes   int64            // total size of all files
	from    source
	// platform selects an image of an OCI layout, such as "linux/arm64". Empty selects the only
	// image.
	platform      string
	tag           string      // selects an image by its tag; empty matches any
	container     bool        // do not flatten a container image
	flattened     bool        // the tree is a flattened container image
	imagePlatform ociPlatform // platform of a container image that is not flattened
	follow        bool        // include the targets of links that leave the tree
	notes         []Warning   // warnings about what the image does not preserve
	faults        faults      // reasons why the tree cannot become an image
	packed        bool        // the tree is in an archive
	system        bool        // the tree is a root file system, such as a container image
	dropped       dropped
	modes         modes // permissions and owners that the image does not preserve
	relativized   int   // number of absolute links that were made relative
	// compiled holds the Python bytecode that matches its source, by path; see checkBytecode.
	compiled  map[string]compiledFile
	ignore    *IgnoreRules // nil if ignore files do not apply
	omitted   Omitted
	openFiles []Warning // see checkWriters
}

// A source provides the contents of a tree's files.
type source interface {
	// open opens a file of the tree, which must still have the listed length.
	open(e *manifest.Entry) (treeFile, error)
	times(e *manifest.Entry) (fileTimes, error)
	// checkUnchanged returns an error that names a file that has changed since it was listed.
	checkUnchanged() error
	close() error
}

// A treeFile is a file of a tree, open for reading.
type treeFile interface {
	io.ReadCloser
	io.ReaderAt
}

// A Reading holds the options for reading a tree.
type Reading struct {
	// Platform selects one image of a multi-platform container image, such as "linux/arm64". Empty
	// selects the only image.
	Platform string
	// FollowLinks replaces each link that leaves the directory with a copy of its target. Otherwise
	// such links are faults.
	FollowLinks bool
	// Container keeps a container image in loadable form, for ContainerDriver. Otherwise its layers
	// are flattened into the tree that a container would see.
	Container bool
}

// openTree lists the directory, file or archive at p. For an archive, it lists the archive's
// contents. The archive can be a tar or zip file (see isArchiveFile), or a container image as an
// OCI layout or in the format of docker save. If the archive holds several container images,
// openTree selects an image by platform and by the tag in PATH:TAG.
func openTree(ctx context.Context, p string, how Reading) (*tree, error) {
	t, err := how.list(ctx, p)
	if err != nil {
		return nil, err
	}
	return t.ifValid()
}

// list is like openTree, but leaves the faults in the tree.
func (how Reading) list(ctx context.Context, p string) (*tree, error) {
	file, list := how.lister(p)
	t, err := listOf(ctx, file, list)
	if err != nil {
		return nil, err
	}
	if files, ok := t.from.(*directorySource); ok {
		err = files.checkWriters(t)
	}
	if err == nil {
		err = t.checkBytecode()
	}
	if err != nil {
		return nil, errors.Join(cmp.Or(context.Cause(ctx), err), t.close())
	}
	return t, nil
}

// lister returns the two arguments that listOf needs to read p with the receiver's
// options. file is p without its ":TAG" suffix, and list is the function that lists the tree.
func (how Reading) lister(p string) (file string, list func(*tree, string, fs.FileInfo) error) {
	file, tag := cutTag(p)
	return file, func(t *tree, real string, info fs.FileInfo) error {
		t.platform, t.follow, t.tag, t.container = how.Platform, how.FollowLinks, tag, how.Container
		switch {
		case isLayout(real, info):
			return t.openLayout(real)
		case isArchiveFile(file, info) || isArchiveFile(real, info):
			return t.openArchive(real)
		case isSkopeoDir(real, info):
			return fmt.Errorf("image %s uses skopeo's dir: format, which is not supported; to convert it, run: skopeo copy dir:%s oci:DIR", t.path, t.path)
		case t.container:
			return t.notContainerError()
		}
		t.ignore = &IgnoreRules{}
		return t.openDirectory(real, info)
	}
}

// openOf is like listOf, but fails if the tree cannot become an image. It reports all faults in one
// *FaultsError.
func openOf(ctx context.Context, p string, list func(t *tree, real string, info fs.FileInfo) error) (*tree, error) {
	t, err := listOf(ctx, p, list)
	if err != nil {
		return nil, err
	}
	return t.ifValid()
}

// ifValid returns t if it can become an image. Otherwise it closes t.
func (t *tree) ifValid() (*tree, error) {
	if err := t.check(); err != nil {
		return nil, errors.Join(err, t.close())
	}
	return t, nil
}

// check returns an error if t cannot become an image.
func (t *tree) check() error {
	if err := t.faults.err(t.path, t.packed); err != nil {
		return err
	}
	if len(t.entries) == 0 && len(t.omitted.Ignored) > 0 {
		return fmt.Errorf("image %s is empty, because its %s excludes all files; remove a pattern from that file", t.path, IgnoreFile)
	}
	if len(t.entries) == 0 {
		return fmt.Errorf("image %s is empty; specify the directory that contains the build output", t.path)
	}
	return nil
}

// listOf lists the tree at p. It resolves the links in p, and passes the resolved path and its file
// info to the callback list. The callback must set t.from and add the entries and faults.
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

// add lists one entry, or records why an image cannot contain it. Of the mode, only the owner's
// execute bit is kept. The other bits depend on the umask and would differ between two checkouts of
// the same source. raw is the target of a link.
func (t *tree) add(p string, mode fs.FileMode, size int64, raw string) error {
	if err := t.ctx.Err(); err != nil {
		return err
	}
	if !validPath(p) {
		if dir := path.Dir(p); dir == "." || validPath(dir) { // otherwise the directory has already been reported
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
			t.dropped.setID++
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
		t.dropped.special++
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

// cleanTarget returns the cleaned target of the link at p. A clean target has ".." only at its
// start, so each ".." leaves a real directory and never a link. Resolving a clean target as text
// therefore gives the same result as the kernel's resolution, even if the path passes through other
// links. If the target cannot be cleaned, cleanTarget returns an empty target and the kind of
// fault.
func cleanTarget(p, raw string) (target string, why faultKind) {
	clean := path.Clean(raw)
	switch {
	case path.IsAbs(raw) && isSystem(clean):
		return "", linkSystem
	case path.IsAbs(raw), escapes(p, raw):
		return "", linkOut
	case len(clean) > manifest.MaxPathBytes || !utf8.ValidString(clean) || strings.Contains(clean, "\x00"):
		return "", linkBad
	}
	return clean, 0
}

// hasInnerDotDot reports whether a link target has ".." after a name, as in "a/../b". Such a target
// cannot be resolved as text, because "a" may itself be a link.
func hasInnerDotDot(raw string) bool {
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

// A stream reads the concatenated files of a tree, in the order of the entries. It fails if a file
// is shorter than its listed size.
type stream struct {
	ctx  context.Context // cancels a long read; the stream does not outlive the call that created it
	tree *tree
	next int // index of the next entry to open
	file io.ReadCloser
	left int64 // bytes of file still to read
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

// advance opens the next file that is not empty.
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
	f, err := s.tree.open(e)
	if err != nil {
		return err
	}
	s.file, s.left = f, int64(e.Bytes)
	return nil
}

// changedError returns the error for a file that has changed since it was listed.
func changedError(tree, file string) error {
	return fmt.Errorf("image %s: %q changed during the build; stop the process that writes to it, then build again", tree, file)
}

func (s *stream) close() error {
	if s.file == nil {
		return nil
	}
	err := s.file.Close()
	s.file, s.left = nil, 0
	return err
}
