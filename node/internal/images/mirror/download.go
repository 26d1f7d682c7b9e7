package mirror

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/node/internal/async"
	"github.com/starling-swarm/starling/node/internal/images/inventory"
)

const (
	// checkInterval is how often a download checks its conditions, the free disk space and its progress.
	checkInterval = time.Second
	// stallCalls is how long a download without a source continues, in multiples of Timing.Call.
	stallCalls = 3
	// announceFanOut is how many members are notified of an image that was built from local data.
	announceFanOut = 2
)

// The reasons for interrupting a download.
var (
	errNoSource = errors.New("no online member has the image")
	errPaused   = errors.New("the download must wait")
	errImported = errors.New("the image was imported")
)

// download adds the image or pack d to the cache, unless it is complete there. It calls prepare before
// it requests any chunk.
func (t *task) download(ctx context.Context, d manifest.Digest, prepare func(*inventory.Incoming) error) error {
	cache := t.m.Images.Cache
	if cache.Complete(d) {
		return nil
	}
	if err := t.awaitTurn(ctx); err != nil {
		return err
	}
	m, err := t.m.Documents.Manifest(ctx, d)
	if err != nil {
		return err
	}
	in, err := cache.OpenIncoming(m, t.image)
	if err != nil {
		return err
	}
	if err = t.fill(ctx, in, prepare); err == nil {
		err = in.Commit(ctx)
	}
	closeErr := in.Close()
	if errors.Is(err, errImported) {
		t.m.removeIncoming(func(target manifest.Digest) bool { return target == t.image })
		return closeErr
	} else if err == nil {
		t.stored(d)
	}
	return errors.Join(err, closeErr)
}

// fill completes an image from local data, and then from other members.
func (t *task) fill(ctx context.Context, in *inventory.Incoming, prepare func(*inventory.Incoming) error) error {
	err := t.checkSpace(in)
	if errors.Is(err, store.ErrFull) {
		if _, err := t.m.Images.Collect(ctx, false); err != nil {
			return err
		}
		err = t.checkSpace(in)
	}
	if err != nil {
		return err
	}
	t.m.Images.Cache.CopyTo(in.Image) // from a damaged or partly imported copy
	if err := prepare(in); err != nil {
		return err
	}
	if in.Complete() { // the operator's node counts the copies that it knows of
		t.m.Transfer.Exchange.Tell(ctx, in.Image, announceFanOut)
		return nil
	}
	for {
		if err := t.fetch(ctx, in); !errors.Is(err, errPaused) {
			return err
		}
		if err := t.awaitTurn(ctx); err != nil {
			return err
		}
	}
}

// checkSpace returns an error if completing this download and those before it would use the reserve.
func (t *task) checkSpace(in *inventory.Incoming) error {
	_, missing := in.Missing()
	t.update(func(s *state) { s.missing = missing })
	_, others := t.m.ahead(t)
	return store.Admit(in.Dir(), store.WithHeadroom(missing+others), t.m.Images.ReserveBytes)
}

// mustWait reports whether a more urgent download is running, or the configuration forbids downloads
// now. The conditions of a plan do not apply, because they describe the state of a robot.
func (t *task) mustWait() bool {
	wait, _ := t.m.ahead(t)
	return wait || t.m.Transfer.BlockedByConfig() != ""
}

func (t *task) awaitTurn(ctx context.Context) error {
	for {
		turn := t.m.turns.Next()
		if !t.mustWait() {
			return nil
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-turn:
		case <-time.After(checkInterval):
		}
	}
}

// fetch downloads the missing chunks. If watch interrupts the download, fetch returns its reason.
func (t *task) fetch(ctx context.Context, in *inventory.Incoming) error {
	during, cancel := context.WithCancelCause(ctx)
	var watching sync.WaitGroup
	watching.Go(func() { cancel(t.watch(during, in)) })
	err := t.m.Transfer.Exchange.Fetch(during, in.Image, func(permille int) {
		if in.Digest() == t.image {
			t.update(func(s *state) { s.progress = uint16(min(permille, 999)) })
		}
	})
	if err != nil && during.Err() != nil {
		err = context.Cause(during)
	}
	cancel(nil)
	watching.Wait()
	return err
}

// watch returns when a running download must be interrupted, or ctx ends.
func (t *task) watch(ctx context.Context, in *inventory.Incoming) error {
	_, before := in.Missing()
	for alive := time.Now(); async.Sleep(ctx, checkInterval); {
		_, missing := in.Missing()
		if missing < before {
			t.update(func(s *state) { s.busy, s.problem, s.diskFull = true, "", false })
		}
		if stats, _ := t.m.Transfer.Exchange.Stats(in.Digest()); missing < before || stats.Nowhere == 0 {
			alive, before = time.Now(), missing
		}
		switch {
		case t.m.Images.Cache.Complete(in.Digest()):
			return errImported
		case t.mustWait():
			return errPaused
		case time.Since(alive) > stallCalls*t.m.Cluster.Timing.Call:
			return errNoSource
		}
		if err := t.checkSpace(in); err != nil {
			return err
		}
	}
	return ctx.Err()
}
