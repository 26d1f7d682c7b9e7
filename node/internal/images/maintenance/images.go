// Package maintenance manages a node's disk. It imports, exports, verifies and collects images, builds
// delta packs, and keeps a reserve of space for the node's own records.
package maintenance

import (
	"context"
	"log/slog"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/internal/images/inventory"
	"github.com/starling-swarm/starling/node/internal/inspect/history"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/robot/programs"
	"github.com/starling-swarm/starling/node/internal/signed/documents"
	"github.com/starling-swarm/starling/node/internal/signed/plans"
)

// Images offers the operations on the images that a node stores. node.Config describes the settings.
type Images struct {
	Cluster   *cluster.State
	Cache     *inventory.Cache
	Documents *documents.Fetcher
	Plans     *plans.Tracker
	Programs  *programs.Set
	History   *history.Log
	Log       *slog.Logger

	ReserveBytes        int64
	StoreHigh, StoreLow Watermark

	operations operations
}

// Ping checks that the image cache and its disk respond. It only logs a read error, because
// restarting the node would not fix it.
func (im *Images) Ping(ctx context.Context) error {
	answered := make(chan struct{})
	go func() { // ends when the disk responds
		defer close(answered)
		im.Cache.At(manifest.Digest{})
		im.Cache.Refs.InUse(manifest.Digest{})
		if _, _, err := im.Cache.List(); err != nil {
			im.Log.Warn("cannot read the image directory", "err", err)
		}
	}()
	select {
	case <-answered:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
