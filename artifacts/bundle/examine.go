package bundle

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/executable"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// A Found is the result of Examine: the entries that an image would have, and their problems.
type Found struct {
	Entries   []manifest.Entry // sorted by path
	Warnings  []string         // Odd, formatted as lines
	Odd       []Warning        // the warnings, bounded by MaxWarnings
	Faults    []Fault          // reasons why Build would fail; Entries omits the faulty names
	Container bool             // the tree is a flattened container image
	Platform  string           // platform of a container image that is not flattened: "linux/arm64"
	Omitted   Omitted
	// OpenFiles warns about files that another process has open for writing. One of them may be the caller's
	// own log, so print this warning only after the build.
	OpenFiles   []Warning
	dir         string   // the input, if it is a directory
	keys        []string // the entries that hold only a private key
	packed      bool
	displayPath func(entry string) string
	programs    map[string]executable.Program // by path
	linked      map[string]executable.Linked  // ELF files, by path
	dynamic     map[string]executable.Program // the ELF files that need libraries
	venv        virtualEnvs
	from        source // nil unless an Examined keeps the tree open
}

// Look lists the contents of an archive (see IsArchive) with its warnings. platform is as in
// VariantSpec.Match. It returns the same errors as Build.
func Look(path, platform string) (*Found, error) {
	f, err := Examine(path, Reading{Platform: platform})
	if err == nil && len(f.Faults) > 0 {
		err = &FaultsError{f.Faults}
	}
	if err != nil {
		return nil, err
	}
	return f, nil
}

// Examine lists the image that Build would make from path, with all faults and warnings. Faults are
// part of the result and do not cause an error. If path cannot be listed because it is missing or
// damaged, Examine returns an error, as Build does.
func Examine(path string, how Reading) (*Found, error) {
	var e Examined
	defer e.Close() //nolint:errcheck // open for reading only
	return e.Examine(path, how)
}

func (t *tree) examine() (*Found, error) {
	f := &Found{Entries: t.entries, Container: t.flattened, Omitted: t.omitted, OpenFiles: t.openFiles}
	if files, ok := t.from.(*directorySource); ok && files.only == "" {
		f.dir = t.path
	}
	if !t.imagePlatform.unknown() {
		f.Platform = t.imagePlatform.String()
	}
	var all *FaultsError
	if err := t.check(); errors.As(err, &all) {
		f.Faults = all.Faults
	} else if err != nil {
		return nil, err
	}
	w := warnings{}
	if t.relativized > 0 {
		t.notes = append(t.notes, Warning{Name: t.path, What: fmt.Sprintf("absolute symlinks to paths that exist in the image were made relative (%d in total)", t.relativized), Advice: "these symlinks now point into the release; to use files of the robot's system instead, the program must open them by their absolute paths"})
	}
	for _, n := range append(t.notes, t.dropped.warnings(t.path)...) {
		w.add(n)
	}
	// Reading a file that is being written fails, which must not hide the fault.
	if err := w.inspectTree(t); err != nil && !t.faults.has(beingWritten) {
		return nil, err
	}
	f.Odd, f.programs, f.keys = w.all(t.path), w.programs, w.keys
	f.linked, f.dynamic, f.venv = w.linked, w.dynamic, w.venv
	f.Warnings = texts(f.Odd)
	f.packed, f.displayPath = t.packed, t.displayPath
	return f, nil
}

// File returns the entry at path p in the image, following links. It returns nil if there is none.
func (f *Found) File(p string) *manifest.Entry { return fileAt(f.Entries, p) }

// fileAt is Found.File for sorted entries.
func fileAt(entries []manifest.Entry, p string) *manifest.Entry {
	at, rest := "", path.Clean(p)
	for links := 0; ; {
		var part string
		part, rest, _ = strings.Cut(rest, "/")
		at = path.Join(at, part)
		i, ok := entryAt(entries, at)
		if !ok {
			return nil
		}
		e := &entries[i]
		if e.Kind == manifest.Link {
			if links++; links > maxLinks {
				return nil
			}
			at, rest = "", path.Join(path.Dir(e.Path), e.Target, rest)
		} else if rest == "" {
			return e
		}
	}
}

// headBytes is how much of a file is inspected.
const headBytes = executable.HeadBytes

// inspectTree collects the warnings for all entries of t.
func (w *warnings) inspectTree(t *tree) error {
	w.programs, w.linked = map[string]executable.Program{}, map[string]executable.Linked{}
	w.hostScripts, w.withCapabilities = map[string][]string{}, map[string][]string{}
	w.dynamic = map[string]executable.Program{}
	skip := ""
	for i := range t.entries {
		if t.ctx.Err() != nil {
			return context.Cause(t.ctx)
		}
		e := &t.entries[i]
		if skip != "" && strings.HasPrefix(e.Path, skip) {
			continue
		}
		shown := t.displayPath(e.Path)
		if w.inspectName(shown, e) {
			if e.Kind == manifest.Dir {
				skip = e.Path + "/"
			}
			continue
		}
		if e.Kind != manifest.File || !worthInspecting(shown, e) {
			continue
		}
		if e.Mode&0o100 != 0 {
			if set := t.capabilities(e); set != "" {
				w.withCapabilities[set] = append(w.withCapabilities[set], shown)
			}
		}
		f, err := t.from.open(e)
		if err != nil {
			return err
		}
		head := make([]byte, headBytes)
		n, err := f.ReadAt(head, 0)
		if errors.Is(err, io.EOF) {
			err = nil
		}
		head = head[:n]
		if linkedTo != nil && bytes.HasPrefix(head, []byte("\x7fELF")) {
			if w.linked[e.Path] = linkedTo(f); len(w.linked[e.Path].Needs) > 0 {
				w.dynamic[e.Path] = executable.Of(head)
			}
		}
		if err = errors.Join(err, f.Close()); err != nil {
			return err
		}
		w.inspect(shown, e, head)
	}
	w.warnHostInterpreters()
	for _, script := range w.venv.readers {
		if found := w.venv.warning(script); found != nil {
			w.add(*found)
		}
	}
	w.warnCapabilities(t)
	w.warnModes(t)
	w.warnLeftovers()
	w.warnIgnoredTargets(t)
	return nil
}

// displayPath returns the name of an entry for messages.
func (t *tree) displayPath(entry string) string {
	f, ok := t.from.(*directorySource)
	switch {
	case !ok:
		return t.path + ":" + entry
	case f.only != "":
		return t.path
	}
	return filepath.Join(t.path, filepath.FromSlash(entry))
}

// Examined keeps examined trees open for a following Build, which then need not list directories or
// decompress archives again. That Build fails if a file has changed since it was examined. The zero
// value is ready for use. It is not safe for concurrent use.
type Examined struct{ trees map[examinedKey]*tree }

type examinedKey struct {
	path string
	how  Reading
}

// Examine is like the function [Examine], but keeps the listed tree open, so that a later Build or
// Check can reuse it.
func (e *Examined) Examine(path string, how Reading) (*Found, error) {
	return e.ExamineContext(context.Background(), path, how)
}

// ExamineContext is like Examine, but stops when ctx is cancelled. If a Build or Check follows, ctx
// must not be cancelled before that call has returned.
func (e *Examined) ExamineContext(ctx context.Context, path string, how Reading) (*Found, error) {
	t, err := how.list(ctx, path)
	if err != nil {
		return nil, err
	}
	f, err := t.examine()
	key := examinedKey{path, how}
	if err != nil || len(f.Faults) > 0 || e.trees[key] != nil {
		_ = t.close() // open for reading only
		return f, err
	}
	if e.trees == nil {
		e.trees = map[examinedKey]*tree{}
	}
	f.from = t.from
	e.trees[key], f.Entries = t, slices.Clone(f.Entries) // a build adds entries to the tree
	return f, nil
}

// take is like openTree, but reuses earlier work. If e holds a tree that was examined with the same
// path and options, take removes that tree from e and returns it. e may be nil.
func (e *Examined) take(ctx context.Context, path string, how Reading) (*tree, error) {
	key := examinedKey{path, how}
	if e == nil || e.trees[key] == nil {
		return openTree(ctx, path, how)
	}
	defer delete(e.trees, key)
	return e.trees[key], nil
}

// Close closes the trees that no build has used.
func (e *Examined) Close() error {
	var errs []error
	for _, t := range e.trees {
		errs = append(errs, t.close())
	}
	e.trees = nil
	return errors.Join(errs...)
}

// Open opens a regular file of the image, following links. It implements fs.FS, except for
// directories. It works only while an Examined keeps the image open, which requires an image without
// faults. Only the first result for each image has access to its files.
func (f *Found) Open(name string) (fs.File, error) {
	e := f.File(name)
	if !fs.ValidPath(name) || e == nil || e.Kind != manifest.File || f.from == nil {
		return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrNotExist}
	}
	in, err := f.from.open(e)
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: name, Err: err}
	}
	return foundFile{in, e}, nil
}

// A foundFile is an open file of an image. It is its own fs.FileInfo.
type foundFile struct {
	treeFile
	entry *manifest.Entry
}

func (f foundFile) Stat() (fs.FileInfo, error) { return f, nil }
func (f foundFile) Name() string               { return path.Base(f.entry.Path) }
func (f foundFile) Size() int64                { return int64(f.entry.Bytes) }
func (f foundFile) Mode() fs.FileMode          { return fs.FileMode(f.entry.Mode).Perm() }
func (f foundFile) ModTime() time.Time         { return time.Time{} }
func (f foundFile) IsDir() bool                { return false }
func (f foundFile) Sys() any                   { return nil }
