package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/store"
)

// readBackRate measures the rate, in bytes per second, at which a robot of f reads an image from
// disk and hashes it. All robots do so at the same time. The result is the value for the device
// parameter "hash" of the simulator, netsim.
//
// The measurement uses copies of the image and involves no node. The copies stay on disk until the
// fleet is removed, because deleting them would cause disk activity that disturbs the measurements.
func (f *fleet) readBackRate(ctx context.Context, im *image) (rate float64, err error) {
	dir := filepath.Dir(im.path)
	m, err := bundle.BuildImage(ctx, dir, nil)
	if err != nil {
		return 0, err
	}
	source, err := store.Open(store.Config{Dir: dir, ReadOnly: true, Manifest: m})
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, source.Close()) }()
	var copies []*store.Image
	for i := range f.robots {
		to := filepath.Join(f.dir, fmt.Sprintf("read-back-%d", i))
		c, unopened := store.Open(store.Config{Dir: to, Journal: to + ".journal", Manifest: m})
		if unopened != nil {
			return 0, unopened
		}
		defer func() { err = errors.Join(err, c.Close()) }()
		_, _, uncopied := c.CopyFrom(source)
		if err := errors.Join(uncopied, c.Flush()); err != nil {
			return 0, err
		}
		copies = append(copies, c)
	}
	if err := f.b.settle(); err != nil {
		return 0, err
	}
	began := time.Now()
	var g errgroup.Group
	for _, c := range copies {
		g.Go(func() error { return c.Seal(ctx) })
	}
	if err := g.Wait(); err != nil {
		return 0, err
	}
	return float64(im.size) / time.Since(began).Seconds(), nil
}
