package transfer

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/node/internal/images/inventory"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// configStall is how long the download of a fleet configuration may make no progress.
const configStall = 30 * time.Second

// FleetConfig returns the encoded document of a signed version of the fleet configuration. If this
// node does not have the image, it downloads the image into its cache.
func (ts *Service) FleetConfig(ctx context.Context, version string) ([]byte, error) {
	v := ts.Cluster.ReadyView()
	if v == nil || v.Trust == nil {
		return nil, nodeerr.ErrNotReady
	}
	l, ok := v.Trust.Release(fleetconfig.Component, version)
	if !ok {
		return nil, fmt.Errorf("%w: %s %s is not signed", nodeerr.ErrNoRelease, fleetconfig.Component, version)
	}
	rel, err := ts.Documents.Release(ctx, v, l.Ref)
	if err != nil {
		return nil, err
	}
	if len(rel.Variants) != 1 || rel.Variants[0].Driver != fleetconfig.Component || rel.Variants[0].Bytes > fleetconfig.MaxLargeBytes {
		return nil, fmt.Errorf("%w: %s does not contain a fleet configuration", nodeerr.ErrRequest, rel.Describe())
	}
	image := rel.Variants[0].Manifest
	// On a full disk, the collector removes an unneeded image as soon as it has been downloaded.
	defer ts.Cache.Refs.Hold(image)()
	data, err := ts.Cache.ReadFile(image, fleetconfig.File, fleetconfig.MaxLargeBytes)
	if !errors.Is(err, inventory.ErrNotFound) {
		return data, err
	}
	if err := ts.download(ctx, image); err != nil {
		return nil, fmt.Errorf("download %s: %w", rel.Describe(), err)
	}
	return ts.Cache.ReadFile(image, fleetconfig.File, fleetconfig.MaxLargeBytes)
}

// download fetches an image into the cache, and gives up if it makes no progress.
func (ts *Service) download(ctx context.Context, image manifest.Digest) error {
	m, err := ts.Documents.Manifest(ctx, image)
	if err != nil {
		return err
	}
	return ts.Cache.Download(ctx, m, func(img *store.Image) error {
		fetching, cancel := context.WithCancel(ctx)
		stalled := time.NewTimer(configStall)
		var watch sync.WaitGroup
		defer watch.Wait()
		defer cancel()
		watch.Go(func() {
			ts.awaitStall(fetching, image, stalled)
			cancel()
		})
		err := ts.Exchange.Fetch(fetching, img, func(int) { stalled.Reset(configStall) })
		if err != nil && fetching.Err() != nil && ctx.Err() == nil {
			return fmt.Errorf("%w: no reachable member has the image", verified.ErrNoDocument)
		}
		return err
	})
}

// awaitStall returns when ctx ends or the timer fires. It restarts the timer while the download
// waits for cheap sources, because the expensive sources have not been tried yet.
func (ts *Service) awaitStall(ctx context.Context, image manifest.Digest, stalled *time.Timer) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-stalled.C:
		}
		if s, _ := ts.Exchange.Stats(image); !s.Deferring {
			return
		}
		stalled.Reset(configStall)
	}
}
