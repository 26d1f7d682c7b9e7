package bundle

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/executable"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// A Found is what an image would hold, and what is to be said of it.
type Found struct {
	Entries   []manifest.Entry // sorted by path
	Warnings  []string         // Odd, as lines
	Odd       []Warning        // bounded by MaxWarnings
	Faults    []Fault          // why a build refuses it; Entries has the rest then
	Container bool             // the tree of a container image
	Platform  string           // that a container image is for, if it is kept as such: "linux/arm64"
	packed    bool
	shown     func(entry string) string
	programs  map[string]executable.Program // by path
	linked    map[string]executable.Linked  // machine code, by path
	venv      environments
}

// Look lists what is in an archive (see IsArchive), and what is odd there. platform is
// as in VariantSpec.Match. Errors are those of Build.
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

// Examine lists what Build would make of path, whatever that is, and all that is wrong with it
// or odd. Errors are those of Build, for what has no list: nothing is there, or it is damaged.
func Examine(path string, how Reading) (*Found, error) {
	var e Examined
	defer e.Close() //nolint:errcheck // open for reading only
	return e.Examine(path, how)
}

func (t *tree) examine() (*Found, error) {
	f := &Found{Entries: t.entries, Container: t.contained}
	if !t.madeFor.unknown() {
		f.Platform = t.madeFor.String()
	}
	var all *FaultsError
	if err := t.fit(); errors.As(err, &all) {
		f.Faults = all.Faults
	} else if err != nil {
		return nil, err
	}
	w := warnings{}
	if t.rooted > 0 {
		t.notes = append(t.notes, Warning{Name: t.path, What: fmt.Sprintf("%d links from / lead to what the tree has there, and are made relative", t.rooted), Advice: "if the robot's own files are meant, have the program use those by their full path"})
	}
	for _, n := range append(t.notes, t.outcast.warnings(t.path)...) {
		w.add(n)
	}
	if err := w.tree(t); err != nil {
		return nil, err
	}
	f.Odd, f.programs = w.all(t.path), w.programs
	f.linked, f.venv = w.linked, w.venv
	f.Warnings = texts(f.Odd)
	f.packed, f.shown = t.packed, t.shown
	return f, nil
}

// File is the entry that a path in the image leads to, through links, or nil.
func (f *Found) File(p string) *manifest.Entry {
	at, rest := "", path.Clean(p)
	for links := 0; ; {
		var part string
		part, rest, _ = strings.Cut(rest, "/")
		at = path.Join(at, part)
		i, ok := slices.BinarySearchFunc(f.Entries, at, func(e manifest.Entry, p string) int { return strings.Compare(e.Path, p) })
		if !ok {
			return nil
		}
		e := &f.Entries[i]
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

// headBytes is how much of a file is looked at.
const headBytes = executable.HeadBytes

// tree looks at all of a tree.
func (w *warnings) tree(t *tree) error {
	w.programs, w.linked = map[string]executable.Program{}, map[string]executable.Linked{}
	w.foreign, w.able = map[string][]string{}, map[string][]string{}
	skip := ""
	for i := range t.entries {
		if t.ctx.Err() != nil {
			return context.Cause(t.ctx)
		}
		e := &t.entries[i]
		if skip != "" && strings.HasPrefix(e.Path, skip) {
			continue
		}
		shown := t.shown(e.Path)
		if w.name(shown, e.Path) {
			if e.Kind == manifest.Dir {
				skip = e.Path + "/"
			}
			continue
		}
		if e.Kind != manifest.File || !telling(shown, e) {
			continue
		}
		if e.Mode&0o100 != 0 {
			if set := t.capabilities(e); set != "" {
				w.able[set] = append(w.able[set], shown)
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
			w.linked[e.Path] = linkedTo(f)
		}
		if err = errors.Join(err, f.Close()); err != nil {
			return err
		}
		w.file(shown, e, head)
	}
	w.strangers()
	for _, script := range w.venv.readers {
		if found := w.venv.warning(script); found != nil {
			w.add(*found)
		}
	}
	w.capable(t)
	w.modes(t)
	w.leftovers()
	return nil
}

// shown is how people know an entry.
func (t *tree) shown(entry string) string {
	f, ok := t.from.(*directorySource)
	switch {
	case !ok:
		return t.path + ":" + entry
	case f.only != "":
		return t.path
	}
	return filepath.Join(t.path, filepath.FromSlash(entry))
}
