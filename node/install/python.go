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

	"github.com/starling-swarm/starling/artifacts/filetime"
	"github.com/starling-swarm/starling/node/internal/machine/localfs"
	"github.com/starling-swarm/starling/node/update"
)

// Python caches bytecode in __pycache__ next to each source file. It trusts the bytecode as long as
// the source has the recorded modification time and size. This affects slots in two ways:
//
//   - Images store no modification times, so bytecode shipped with a release would be stale. Each
//     source file therefore gets the time recorded in its bytecode.
//   - Bytecode compiled on the robot must not go into the slot, because peers download the slot's
//     files. It goes to a per-release directory in $STARLING_CACHE. Python then looks only there,
//     so the directory starts with symlinks to the shipped bytecode. All releases share one
//     directory for modules outside the slot, such as the standard library.
const (
	pythonFolder = "python" // in the cache; contains a-DIGEST, b-DIGEST and shared
	sharedFolder = "shared"
	pycache      = "__pycache__"
	// bytecodeHead is the size of a .pyc header (PEP 552).
	bytecodeHead = 16
)

// A bytecode is a compiled file that came with a release.
type bytecode struct {
	path   string // of the compiled file
	source string
}

// restorePythonTimes sets the modification time of each Python source file in a slot to the time
// recorded in its bytecode file. It returns the valid bytecode files, and whether the slot has any
// Python sources.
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

// restoreTime sets the modification time of b's source file to the time recorded in b. It reports
// whether b matches the source.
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
		return true, nil // hash-based bytecode records no time
	}
	if uint32(source.Size()) != binary.LittleEndian.Uint32(head[12:]) {
		return false, nil
	}
	at := time.Unix(int64(binary.LittleEndian.Uint32(head[8:])), 0)
	if filetime.Modified(source).Equal(at) {
		return true, nil
	}
	return true, os.Chtimes(b.source, at, at)
}

// preparePython creates the bytecode directory for a release, and removes that of the slot's
// previous release.
func (d *DirSlot) preparePython(ctx context.Context, p Payload) error {
	slot, err := filepath.EvalSymlinks(d.SlotDir(p.Slot))
	if err != nil {
		return err
	}
	compiled, python, err := restorePythonTimes(ctx, slot)
	if err != nil {
		return fmt.Errorf("restore the modification times of Python sources: %w", err)
	}
	cache, err := os.OpenRoot(d.cfg.Cache) // the payload's user may have created symlinks there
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
	if err := localfs.CheckMoreInodes(d.cfg.Cache, 2*len(compiled)); err != nil { // a link and at most one directory each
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

// sharePython links the bytecode of modules outside the slot to a directory that all releases
// share. Otherwise the standard library would be recompiled for each release.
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

// pythonCache returns the bytecode directory of the release in a slot, or "" if there is none.
func (d *DirSlot) pythonCache(slot update.Slot) string {
	dir := filepath.Join(d.cfg.Cache, pythonFolder)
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
