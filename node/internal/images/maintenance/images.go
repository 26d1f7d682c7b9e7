// Package maintenance manages a node's disk. It imports, exports, verifies and collects images, builds
// delta packs, and keeps a reserve of space for the node's own records.
package maintenance

import (
	"context"
	"log/slog"
	"slices"
	"sync"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node/internal/images/inventory"
	"github.com/starling-swarm/starling/node/internal/inspect/history"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/robot/programs"
	"github.com/starling-swarm/starling/node/internal/signed/documents"
	"github.com/starling-swarm/starling/node/internal/signed/plans"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/model"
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
	StoreHigh, StoreLow model.Watermark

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

// needs returns the reasons for keeping releases.
func (im *Images) needs(v *verified.View) *inventory.Needs {
	concurrent := lists.Map(im.Plans.ConcurrentViews(v), func(w *verified.View) *order.Rollout { return w.Order.Rollout })
	for _, r := range append(slices.Clip(concurrent), plans.OpenRollout(v)) {
		if r == nil {
			continue
		}
		if settings := im.Plans.CarriedSettings(v, r); settings != nil {
			concurrent = append(concurrent, settings)
		}
	}
	return im.Cache.Needs(v, im.Cluster.Releases, concurrent)
}

// Seeded returns the signed releases that describe the served images; see inventory.Cache.Seeded.
func (im *Images) Seeded(v *verified.View) []trust.Listed {
	return im.Cache.Seeded(v, im.Cluster.Releases)
}

// MarkInUse sets InUse for each release in the list, and returns the list.
func (im *Images) MarkInUse(list *model.Releases) *model.Releases {
	if v := im.Cluster.ReadyView(); v != nil {
		needs := im.needs(v)
		for i, r := range list.Releases {
			list.Releases[i].InUse = needs.InUse(r.Component, r.Digest)
			if s := list.Signing; s != nil && needs.Requires(r.Digest) && !slices.Contains(s.Keep, r.Digest) {
				s.Keep = append(s.Keep, r.Digest)
			}
		}
	}
	return list
}

// DocumentsInUse returns the documents of a kind that belong to a served image or to a release in
// use. Without this protection, the releases of a frequently updated component would evict the
// documents of a rarely updated one, and its image could not be served after a restart.
func (im *Images) DocumentsInUse(k join.DocumentKind) map[manifest.Digest]bool {
	if k != join.ManifestDocument && k != join.ReleaseDocument && k != join.ProvenanceDocument {
		return nil
	}
	inUse := map[manifest.Digest]bool{} // of all three kinds, whose digests differ
	var releases []manifest.Digest
	if v := im.Cluster.ReadyView(); v != nil {
		releases = slices.Collect(im.needs(v).Releases())
	}
	for _, image := range im.Cache.Held() {
		inUse[image] = true
		if with := im.Cluster.Releases.WithImage(image); len(with) > 0 {
			releases = append(releases, with[len(with)-1].Ref.Digest)
		}
	}
	for _, d := range releases {
		inUse[d] = true
		if rel := im.Cluster.Releases.Get(d); rel != nil {
			inUse[rel.Provenance] = true
			for _, variant := range rel.Variants {
				inUse[variant.Manifest] = true
			}
		}
	}
	return inUse
}

// operations tracks the running operations. The zero value is ready to use, and it is safe for
// concurrent use.
type operations struct {
	mu  sync.Mutex // guards all and its elements
	all []*model.Work
}

// begin adds an operation to the list of running operations. The returned function progress updates
// the operation's byte counts, and the returned function end removes the operation from the list.
func (l *operations) begin(kind, name string) (progress func(done, total int64), end func()) {
	w := &model.Work{Kind: kind, Name: name}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all = append(l.all, w)
	progress = func(done, total int64) {
		l.mu.Lock()
		defer l.mu.Unlock()
		w.Done, w.Total = done, total
	}
	return progress, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.all = slices.DeleteFunc(l.all, func(o *model.Work) bool { return o == w })
	}
}

// Works returns the running operations, oldest first.
func (im *Images) Works() *model.Works {
	im.operations.mu.Lock()
	defer im.operations.mu.Unlock()
	out := &model.Works{Schema: model.WorksSchema, Works: []model.Work{}}
	for _, w := range im.operations.all {
		out.Works = append(out.Works, *w)
	}
	return out
}
