package component

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/starling-swarm/starling/artifacts/delta"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/node/internal/images/inventory"
	"github.com/starling-swarm/starling/node/update"
)

const (
	// patchShare is the share of the progress, in per mille, for downloading the pack. The rest is
	// for applying it.
	patchShare = 900
	// packStallCalls is how long a pack download may stall, in multiples of Env.RequestTimeout. After that
	// the chunks are downloaded instead, because the pack may be unavailable.
	packStallCalls = 12
	// announceFanOut is how many members are notified of an image that was obtained locally.
	// Operators' nodes come first, because they wait for the notification before they report that
	// they may go offline.
	announceFanOut = 2
)

// errStalled means that no piece of a pack has arrived for a long time.
var errStalled = errors.New("node: no member is serving the delta pack")

// patch builds as much of img as possible by applying a delta pack to the installed image. This
// requires that the operator has signed a pack from the installed image to img. Patching is only an
// optimization: errors are logged, and the caller downloads what is still missing. The return value
// reports whether a pack may still become available later.
func (r *Runner) patch(ctx context.Context, release manifest.Digest, into update.Slot, img *store.Image, progress func(permille int)) (later bool) {
	old := r.images.At(into.Other())
	_, missing := img.Missing()
	if old == nil || missing < inventory.MinPackBytes {
		return false
	}
	x, err := r.node.Packs.Notice(ctx, old.Digest(), img.Digest())
	if err != nil {
		r.log.Debug("no delta pack available", "err", err)
		return true
	}
	if !x.Worth(missing) || r.images.IsBadPack(x.Pack) {
		return false
	}
	bytes := img.Manifest().Bytes()
	share := func(permille int64) { progress(int(((bytes-missing)*1000 + missing*permille) / bytes)) }
	pack, err := r.fetchPack(ctx, release, x, img, packStallCalls*r.env.RequestTimeout, func(permille int) { share(int64(permille) * patchShare / 1000) })
	if err != nil {
		r.log.Warn("cannot use a delta pack", "pack", x.Pack.Short(), "err", err)
		return false
	}
	a, err := inventory.ApplyPack(ctx, x, pack, old, img, func(done, total int64) {
		share(patchShare + (1000-patchShare)*done/total)
	})
	if a.Chunks > 0 {
		r.log.Info("applied a delta pack", "chunks", a.Chunks, "bytes", a.Bytes, "fetched", x.Bytes)
		r.note("patched", fmt.Sprintf("%d bytes of the image were rebuilt from a delta pack of %d bytes", a.Bytes, x.Bytes))
	}
	switch {
	case ctx.Err() != nil:
	case errors.Is(err, delta.ErrBad) || errors.Is(err, delta.ErrNotPack):
		r.log.Error("the delta pack is invalid; downloading chunks instead", "pack", x.Pack.Short(), "err", err)
		r.note("pack-dropped", fmt.Sprintf("delta pack %s does not produce the expected image; downloading the chunks instead", x.Pack.Short()))
		if err := r.images.DropBadPack(x.Pack); err != nil {
			r.log.Warn("cannot remove a delta pack", "err", err)
		}
	case err != nil:
		r.log.Warn("cannot finish applying a delta pack", "err", err)
	}
	return false
}

// awaitPack waits for a new delta pack and reports whether using that pack would shorten the
// remaining download. If no pack appears, awaitPack returns false.
func (r *Runner) awaitPack(ctx context.Context, into update.Slot, img *store.Image) bool {
	old := r.images.At(into.Other())
	if old == nil {
		return false
	}
	x, err := r.node.Packs.AwaitNotice(ctx, old.Digest(), img.Digest())
	if err != nil {
		return false // the download has ended
	}
	_, missing := img.Missing()
	return missing >= inventory.MinPackBytes && x.Worth(missing)
}

// fetchPack downloads the delta pack that the signed announcement x describes. It fails if no piece
// arrives for stallTimeout. Downloaded pieces are kept for the next attempt and served to other
// members.
func (r *Runner) fetchPack(ctx context.Context, release manifest.Digest, x *delta.Notice, img *store.Image, stallTimeout time.Duration, progress func(permille int)) (*store.Image, error) {
	m, err := r.node.Documents.Manifest(ctx, x.Pack)
	if err != nil {
		return nil, err
	}
	if err := x.Fits(m); err != nil {
		return nil, err
	}
	pack, err := r.images.OpenPack(m, img.Digest())
	if err != nil {
		return nil, err
	}
	r.env.Cache.CopyTo(pack) // it may have come in a .star file
	if err := r.images.CheckPackSpace(pack, img); err != nil {
		return nil, errors.Join(err, r.images.DropPack(manifest.Digest{}))
	}
	return pack, r.underConditions(ctx, release, func(ctx context.Context) error { return r.fetchUnlessStalled(ctx, pack, stallTimeout, progress) })
}

// fetchUnlessStalled is like Downloads.Fetch, but fails if no piece arrives for stallTimeout.
func (r *Runner) fetchUnlessStalled(ctx context.Context, pack *store.Image, stallTimeout time.Duration, progress func(permille int)) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stall := time.AfterFunc(stallTimeout, func() { cancel(errStalled) })
	defer stall.Stop()
	err := r.node.Downloads.Fetch(ctx, pack, func(permille int) {
		stall.Reset(stallTimeout)
		progress(permille)
	})
	if err != nil && errors.Is(context.Cause(ctx), errStalled) {
		err = errStalled
	}
	return err
}
