package install

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/starling-swarm/starling/node/update"
)

// Python keeps what it has compiled (bytecode) beside each source, in __pycache__, and believes it
// while the source has the time and length that stand in it. Two things follow for a slot:
//
//   - Images hold no times. What was compiled before the release was built would be stale, so each
//     source gets the time that its bytecode knows.
//   - What is compiled on the robot must not go into the slot, where it changes files that others
//     fetch. It goes to a folder of the release's own in $STARLING_CACHE, which begins with links to
//     what came with the release, for Python looks there only. Of what lies outside of the slot,
//     such as Python's own library, all releases share one.
const (
	pythonFolder = "python" // in the cache; below it are a-DIGEST, b-DIGEST and shared
	sharedFolder = "shared"
	pycache      = "__pycache__"
	// bytecodeHead is how long the head of a compiled file is (PEP 552).
	bytecodeHead = 16
)

// A bytecode is a compiled file that came with a release.
type bytecode struct {
	path   string // of the compiled file
	source string
}

// datePython gives the Python sources in a slot the times that their bytecode knows, and returns
// that. python says whether there are sources at all.
func restorePythonTimes(ctx context.Context, slot string) (compiled []bytecode, python bool, err error) {
	err = filepath.WalkDir(slot, func(p string, d fs.DirEntry, err error) error {
		if err != nil || ctx.Err() != nil {
			return errors.Join(err, ctx.Err())
		}
		python = python || strings.HasSuffix(p, ".py")
		module, rest, _ := strings.Cut(d.Name(), ".")
		if !d.Type().IsRegular() || !strings.HasSuffix(rest, ".pyc") || filepath.Base(filepath.Dir(p)) != pycache {
			return nil
		}
		b := bytecode{p, filepath.Join(filepath.Dir(filepath.Dir(p)), module+".py")}
		is, err := b.restoreTime()
		if is {
			compiled = append(compiled, b)
		}
		return err
	})
	return compiled, python, err
}

// date gives b's source the time that b knows. It reports whether b was made of that source.
func (b bytecode) restoreTime() (bool, error) {
	f, err := os.Open(b.path)
	if err != nil {
		return false, err
	}
	defer f.Close()
	var head [bytecodeHead]byte
	if _, err := io.ReadFull(f, head[:]); err != nil {
		return false, nil //nolint:nilerr // cut off: Python compiles it anew
	}
	source, err := os.Lstat(b.source)
	if err != nil || !source.Mode().IsRegular() {
		return false, nil //nolint:nilerr // a module without its source
	}
	if flags := binary.LittleEndian.Uint32(head[4:]); flags != 0 {
		return true, nil // it knows a hash of the source, and no time
	}
	if uint32(source.Size()) != binary.LittleEndian.Uint32(head[12:]) {
		return false, nil
	}
	at := time.Unix(int64(binary.LittleEndian.Uint32(head[8:])), 0)
	if source.ModTime().Equal(at) {
		return true, nil
	}
	return true, os.Chtimes(b.source, at, at)
}

// preparePython makes the folder where Python keeps what it compiles of a release, and removes
// that of the one which was in the slot before.
func (d *DirSlot) preparePython(ctx context.Context, p Payload) error {
	slot, err := filepath.EvalSymlinks(d.SlotDir(p.Slot))
	if err != nil {
		return err
	}
	compiled, python, err := restorePythonTimes(ctx, slot)
	if err != nil {
		return fmt.Errorf("give Python sources their times: %w", err)
	}
	cache, err := os.OpenRoot(d.cfg.Cache) // the payload's user may have put links there
	if err != nil {
		return err
	}
	defer cache.Close()
	for old := d.pythonCache(p.Slot); old != ""; old = d.pythonCache(p.Slot) {
		if err := cache.RemoveAll(filepath.Join(pythonFolder, filepath.Base(old))); err != nil {
			return err
		}
	}
	if !python {
		return nil
	}
	into := filepath.Join(pythonFolder, p.Slot.String()+"-"+p.Manifest.Short())
	if err := sharePython(cache, into, slot); err != nil {
		return err
	}
	made := ""
	for _, b := range compiled {
		dir := filepath.Join(into, filepath.Dir(b.source))
		if dir != made {
			if err := cache.MkdirAll(dir, 0o755); err != nil {
				return err
			}
			made = dir
		}
		if err := cache.Symlink(b.path, filepath.Join(dir, filepath.Base(b.path))); err != nil {
			return err
		}
	}
	return nil
}

// sharePython has bytecode of what lies outside of the slot go to one folder for all releases:
// Python's own library would be compiled anew for each.
func sharePython(cache *os.Root, into, slot string) error {
	if err := cache.MkdirAll(into, 0o755); err != nil {
		return err
	}
	for _, top := range []string{"usr", "opt"} {
		if strings.HasPrefix(slot, "/"+top+"/") {
			continue
		}
		shared := filepath.Join(pythonFolder, sharedFolder, top)
		if err := cache.MkdirAll(shared, 0o755); err != nil {
			return err
		}
		if err := cache.Symlink(filepath.Join(cache.Name(), shared), filepath.Join(into, top)); err != nil {
			return err
		}
	}
	return nil
}

// pythonCache is the folder of what Python compiles of the release in a slot; empty if there is none.
func (d *DirSlot) pythonCache(slot update.Slot) string {
	dir := filepath.Join(d.cfg.Cache, pythonFolder)
	all, err := os.ReadDir(dir)
	if err != nil {
		return "" // most payloads are no Python
	}
	for _, e := range all {
		if strings.HasPrefix(e.Name(), slot.String()+"-") {
			return filepath.Join(dir, e.Name())
		}
	}
	return ""
}
