package operator

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/delta"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/node/internal/images/inventory"
)

var errNotStored = errors.New("the release's image is not stored on this machine")

// OpenImage opens an image in the directory Images for reading. The caller must close it.
func (v *Operator) OpenImage(ctx context.Context, d manifest.Digest) (*store.Image, error) {
	if v.Images == "" {
		return nil, errNotStored
	}
	m, err := v.Manifest(ctx, d)
	if err != nil {
		return nil, err
	}
	dir, pool := filepath.Join(v.Images, d.String()), store.PoolIn(v.Images)
	if _, err := os.Stat(dir); err == nil {
		return store.Open(store.Config{Dir: dir, Manifest: m, ReadOnly: true})
	}
	if missing, _ := pool.Missing(m); len(missing) > 0 {
		return nil, errNotStored
	}
	return pool.Open(m, nil)
}

// sampleBytes is how much of a large change is examined to estimate its download. That takes about a second.
const sampleBytes = 16 << 20

// packedBytes is like downloadBytes for stored images. The newer one is in file, unless that is nil.
func (v *Operator) packedBytes(ctx context.Context, from, to manifest.Digest, file *bundle.Bundle) (int64, error) {
	if from == to {
		return 0, nil
	}
	old, err := v.OpenImage(ctx, from)
	if err != nil {
		return 0, err
	}
	defer old.Close() //nolint:errcheck // open for reading only
	if file != nil {
		fresh, err := file.Image(to)
		if err != nil {
			return 0, err
		}
		return downloadBytes(ctx, old, fresh)
	}
	fresh, err := v.OpenImage(ctx, to)
	if err != nil {
		return 0, err
	}
	defer fresh.Close() //nolint:errcheck // open for reading only
	return downloadBytes(ctx, old, fresh)
}

// downloadBytes returns how much a robot with the image old downloads for the image fresh, with compression
// and a delta pack.
func downloadBytes(ctx context.Context, old, fresh delta.Image) (int64, error) {
	sampling, enough := context.WithCancel(ctx)
	defer enough()
	var sampled int64
	s, err := delta.Build(sampling, old, fresh, io.Discard, func(done, _ int64) {
		if sampled = done; done >= sampleBytes {
			enough()
		}
	})
	bytes, _ := inventory.FetchBytes(s)
	if errors.Is(err, context.Canceled) && ctx.Err() == nil {
		return int64(float64(bytes) * float64(s.Missing) / float64(sampled)), nil
	}
	return bytes, err
}
