package drivercheck

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/node/update"
)

// images writes slots in the same way as a robot, so that the script sees the same names and modes.
type images struct {
	dir string
	of  [2]image // by slot
}

type image struct {
	bundle   *bundle.Bundle
	manifest *manifest.Manifest
	run      []string
}

// open prepares the release for slot s from the given path. If the path is a .star file, that file
// is opened. For any other file or directory, a release is built from it.
func (i *images) open(ctx context.Context, s update.Slot, from string) error {
	b, err := bundle.Open(from)
	if err != nil {
		if b, err = i.build(ctx, s, from); err != nil {
			return err
		}
	}
	v := &b.Release().Variants[0]
	i.of[s] = image{bundle: b, run: v.Run}
	i.of[s].manifest, err = b.Manifest(v.Manifest)
	return err
}

func (i *images) build(ctx context.Context, s update.Slot, from string) (*bundle.Bundle, error) {
	spec := bundle.Spec{Component: Component, Version: "1.0", Counter: 1, Variants: []bundle.VariantSpec{{Name: "all", Path: from}}, Plain: true}
	if found, err := bundle.Look(from, ""); err == nil && found.File("run") != nil {
		spec.Variants[0].Run = []string{"run"} // the default of a real build
	}
	_, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		return nil, err
	}
	at := filepath.Join(i.dir, s.String()+".star")
	if _, err := bundle.Build(ctx, spec, key, at, nil); err != nil {
		return nil, err
	}
	return bundle.Open(at)
}

func (i *images) close() {
	for _, m := range i.of {
		if m.bundle != nil {
			_ = m.bundle.Close() // read-only
		}
	}
}

// write writes the image of slot s to dir, replacing its contents.
func (i *images) write(ctx context.Context, s update.Slot, dir string) (err error) {
	m, journal := i.of[s], filepath.Join(i.dir, s.String()+".journal")
	if err := os.Remove(journal); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err // a stale journal would mark damaged chunks as valid
	}
	img, err := store.Open(store.Config{Dir: dir, Manifest: m.manifest, Journal: journal})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, img.Close()) }()
	for n, c := range m.manifest.Chunks {
		if img.HasChunk(n) {
			continue
		}
		data, err := m.bundle.ReadChunk(c)
		if err != nil {
			return err
		}
		if err := img.WriteChunk(n, data); err != nil {
			return fmt.Errorf("write slot %s: %w", s, err)
		}
	}
	return img.Seal(ctx)
}

// clearDir removes the contents of dir.
func clearDir(dir string) error {
	return errors.Join(store.Remove(dir), os.Mkdir(dir, 0o755))
}

// truncateFiles empties every file in dir. This simulates a power cut before the files were synced.
func truncateFiles(dir string) error {
	return filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() {
			return err
		}
		return errors.Join(os.Chmod(path, 0o755), os.Truncate(path, 0))
	})
}
