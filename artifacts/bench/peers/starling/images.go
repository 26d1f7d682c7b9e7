package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/delta"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
)

// openImages opens the images that the options specify: the new image, the old image that the robot
// has installed, and the delta pack that converts the old image into the new image.
func (r *robot) openImages() (err error) {
	source := r.spec.Source
	if r.spec.Options["tree"] == "" { // one file
		source = filepath.Dir(source)
	}
	if r.image, err = r.open(r.spec.Source, source, r.spec.Meta, "slot"); err != nil {
		return err
	}
	if pack := r.spec.Options["pack"]; pack != "" {
		if r.pack, err = r.open(pack, pack, r.spec.Meta+".pack", "pack"); err != nil {
			return err
		}
	}
	old := r.spec.Options["old"]
	if old == "" {
		return nil
	}
	m, err := r.manifest(old, r.spec.Meta+".old") // a real robot has the manifest of its running release
	if err != nil {
		return err
	}
	r.old, err = store.Open(store.Config{Dir: old, ReadOnly: true, Manifest: m})
	return err
}

// open opens a store for the content at path and serves the store to other members. On the seed,
// the store is dir, opened read-only. On a downloader, it is a writable store with the given name
// in the downloader's own directory.
func (r *robot) open(path, dir, meta, name string) (*store.Image, error) {
	m, err := r.manifest(path, meta)
	if err != nil {
		return nil, err
	}
	c := store.Config{Dir: dir, ReadOnly: true, Manifest: m}
	if !r.spec.Seed {
		c = store.Config{Dir: filepath.Join(r.spec.Dir, name), Journal: filepath.Join(r.spec.Dir, name+".journal"), Manifest: m}
	}
	img, err := store.Open(c)
	if err == nil {
		r.release = append(r.release, r.exchange.Hold(img))
	}
	return img, err
}

// manifest returns the manifest of the content at path. The seed builds it and writes it to a file,
// which the other members read.
func (r *robot) manifest(path, meta string) (*manifest.Manifest, error) {
	file := meta + ".manifest"
	encoded, err := os.ReadFile(file)
	if r.spec.Seed && errors.Is(err, os.ErrNotExist) {
		m, err := bundle.BuildImage(context.Background(), path, nil)
		if err != nil {
			return nil, err
		}
		return m, os.WriteFile(file, m.Encode(), 0o600)
	}
	if err != nil {
		return nil, err
	}
	return manifest.Decode(encoded)
}

// update reconstructs as much of the new image as possible without downloading its chunks. It first
// copies the chunks that also occur in the installed image. It then downloads and applies the delta
// pack.
func (r *robot) update(ctx context.Context) error {
	if r.old == nil {
		return nil
	}
	if _, _, err := r.image.CopyFrom(r.old); err != nil || r.pack == nil {
		return err
	}
	if err := r.exchange.Fetch(ctx, r.pack, func(int) {}); err != nil {
		return err
	}
	p, err := delta.Open(delta.NewReader(r.pack), r.pack.Manifest().Bytes())
	if err != nil {
		return err
	}
	if _, err := p.Apply(ctx, r.old, r.image, nil); err != nil {
		return err
	}
	_, _, err = r.image.CopyFrom(r.image) // the pack produces each duplicate chunk only once
	return err
}

func (r *robot) closeImages() error {
	for _, release := range r.release {
		release()
	}
	var errs []error
	for _, img := range []*store.Image{r.image, r.pack, r.old} {
		if img != nil {
			errs = append(errs, img.Close())
		}
	}
	return errors.Join(errs...)
}
