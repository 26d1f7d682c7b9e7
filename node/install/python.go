package install

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/starling-swarm/starling/node/install/internal/command"
	"github.com/starling-swarm/starling/node/internal/machine/localfs"
	"github.com/starling-swarm/starling/node/update"
)

const (
	pythonFolder = "python" // in $STARLING_CACHE; contains a-DIGEST, b-DIGEST and shared
	sharedFolder = "shared"
	pycache      = "__pycache__"
	// checkedFlags are bytes 4 to 7 of bytecode that Python compares with the hash of its source (PEP 552).
	checkedFlags = "\x03\x00\x00\x00"

	noPythonCache = "cannot prepare the cache for Python's bytecode; modules may be compiled at each start"
)

// A pythonCache holds the bytecode of a component's releases. Its value is $STARLING_CACHE.
//
// Bytecode compiled on the robot must not go into the slot, because peers download the slot's files.
// Each slot therefore has a directory that is passed as PYTHONPYCACHEPREFIX. Python then looks only
// there, so the directory starts with symlinks to the shipped bytecode. Only bytecode that Python checks
// by hash gets a link. Other bytecode may be stale, so Python compiles those modules once. All releases
// share one directory for modules outside the slot, such as the standard library.
type pythonCache string

// dir returns the bytecode directory of the release in a slot, or "" if there is none.
func (c pythonCache) dir(slot update.Slot) string {
	dir := filepath.Join(string(c), pythonFolder)
	all, err := os.ReadDir(dir)
	if err != nil {
		return "" // most payloads do not use Python
	}
	for _, e := range all {
		if strings.HasPrefix(e.Name(), slot.String()+"-") {
			return filepath.Join(dir, e.Name())
		}
	}
	return ""
}

// variable returns the assignment that makes Python use the slot's directory. It returns nil if there
// is none, or if isSet reports that the user has set one of Python's variables for bytecode.
func (c pythonCache) variable(slot update.Slot, isSet func(names ...string) bool) []string {
	dir := c.dir(slot)
	if dir == "" || isSet("PYTHONPYCACHEPREFIX", "PYTHONDONTWRITEBYTECODE") {
		return nil
	}
	return []string{"PYTHONPYCACHEPREFIX=" + dir}
}

// chown makes the program's user the owner of the slot's directory, which prepare has created as root.
func (c pythonCache) chown(to command.Account, slot update.Slot) error {
	dir := c.dir(slot)
	if dir == "" {
		return nil
	}
	return errors.Join(to.Chown(string(c), pythonFolder, false), to.Chown(string(c), path.Join(pythonFolder, filepath.Base(dir)), false))
}

// prepare sets up the directory for the release p, whose files are in slotDir. It keeps the links of
// the slot's previous release that are still right, and nothing that Python has compiled for it.
func (c pythonCache) prepare(ctx context.Context, p Payload, slotDir string) error {
	slot, err := filepath.EvalSymlinks(slotDir)
	if err != nil {
		return err
	}
	links, err := bytecodeLinks(ctx, slot)
	if err != nil || links == nil && c.dir(p.Slot) == "" {
		return err
	}
	if err := os.MkdirAll(string(c), 0o755); err != nil {
		return err
	}
	cache, err := os.OpenRoot(string(c)) // the payload's user may have created symlinks there
	if err != nil {
		return err
	}
	defer cache.Close()
	into := path.Join(pythonFolder, p.Slot.String()+"-"+p.Manifest.Short())
	if links != nil {
		if err = c.link(cache, p.Slot, into, slot, links); err == nil {
			return nil
		}
	}
	for old := c.dir(p.Slot); old != ""; old = c.dir(p.Slot) { // it may hold bytecode of another release
		if e := cache.RemoveAll(path.Join(pythonFolder, filepath.Base(old))); e != nil {
			return errors.Join(err, e)
		}
	}
	return err
}

// isOfOlderVersion reports whether an older version of Starling has prepared the slot's directory, which may
// then link to stale bytecode. Such a directory lacks the link for the path through "current".
func (c pythonCache) isOfOlderVersion(slot update.Slot, slotDir string) bool {
	dir := c.dir(slot)
	if dir == "" {
		return false
	}
	_, err := os.Lstat(filepath.Join(dir, currentLink(slotDir)))
	return err != nil
}

// currentLink returns the path of the slots' link "current" within a bytecode directory.
func currentLink(slotDir string) string { return path.Join(path.Dir(slotDir[1:]), linkCurrent) }

// link makes links the only content of the slot's directory, and renames it to into. It adds the links
// that do not depend on the release. slotDir has no symlinks.
func (c pythonCache) link(cache *os.Root, slot update.Slot, into, slotDir string, links symlinks) error {
	for _, top := range []string{"usr", "opt"} { // or the standard library would be compiled for each release
		if strings.HasPrefix(slotDir, "/"+top+"/") {
			continue
		}
		shared := path.Join(pythonFolder, sharedFolder, top)
		if err := cache.MkdirAll(shared, 0o755); err != nil {
			return err
		}
		links[top] = filepath.Join(string(c), shared)
	}
	// A unit's PYTHONPATH names the slot through its link.
	links[currentLink(slotDir)] = path.Base(slotDir)
	at := path.Join(pythonFolder, filepath.Base(cmp.Or(c.dir(slot), into)))
	if err := cache.MkdirAll(at, 0o755); err != nil {
		return err
	}
	dir, err := cache.OpenRoot(at)
	if err != nil {
		return err
	}
	defer dir.Close()
	if err := links.keepIn(dir); err != nil {
		return err
	}
	if err := localfs.CheckMoreInodes(string(c), 2*len(links)); err != nil { // a link and at most one directory each
		return err
	}
	if err := links.createIn(dir); err != nil || at == into {
		return err
	}
	return cache.Rename(at, into)
}

// bytecodeLinks returns the links to a slot's checked bytecode, at the paths where Python looks for it
// below its prefix. It returns nil if the slot has no Python sources.
func bytecodeLinks(ctx context.Context, slot string) (symlinks, error) {
	links, python := symlinks{}, false
	err := filepath.WalkDir(slot, func(p string, d fs.DirEntry, err error) error {
		if err != nil || ctx.Err() != nil {
			return errors.Join(err, ctx.Err())
		}
		python = python || strings.HasSuffix(p, ".py")
		if !d.Type().IsRegular() || !strings.HasSuffix(p, ".pyc") || filepath.Base(filepath.Dir(p)) != pycache {
			return nil
		}
		checked, err := isChecked(p)
		if checked {
			links[path.Join(path.Dir(path.Dir(p)), d.Name())[1:]] = p
		}
		return err
	})
	if !python {
		return nil, err
	}
	return links, err
}

// isChecked reports whether Python compares a bytecode file with the content of its source.
func isChecked(file string) (bool, error) {
	f, err := os.Open(file)
	if err != nil {
		return false, err
	}
	defer f.Close()
	head, err := io.ReadAll(io.LimitReader(f, 8))
	return len(head) == 8 && string(head[4:]) == checkedFlags, err
}
