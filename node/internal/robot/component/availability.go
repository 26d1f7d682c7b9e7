package component

import (
	"context"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/store"
)

const (
	// availabilityPollInterval is how often a download is checked for unavailable pieces. They are
	// reported only after unavailableAfter, because members come and go and advertise their pieces
	// at different times.
	availabilityPollInterval = 5 * time.Second
	unavailableAfter         = 30 * time.Second
)

// fetchFromPeers downloads the rest of an image from other members. If no member has the missing
// pieces, the robot's status reports that they are unavailable.
func (r *Runner) fetchFromPeers(ctx context.Context, img *store.Image, progress func(permille int)) error {
	during, cancel := context.WithCancel(ctx)
	var watch sync.WaitGroup
	watch.Go(func() { r.watchAvailability(during, img) })
	err := r.node.Downloads.Fetch(ctx, img, progress)
	cancel()
	watch.Wait()
	return err
}

func (r *Runner) watchAvailability(ctx context.Context, img *store.Image) {
	tick := time.NewTicker(availabilityPollInterval)
	defer tick.Stop()
	since, reported := time.Now(), 0 // the number of pieces
	defer func() {
		if reported > 0 {
			r.setWaitCause(cause.Cause{})
		}
	}()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		missing, all := r.node.Downloads.UnavailablePieces(img.Digest())
		var c cause.Cause
		if missing == 0 {
			since = time.Now()
		} else {
			c = cause.Cause{Code: cause.PiecesUnavailable, Count: missing, Total: all}
		}
		if missing == reported || missing > 0 && time.Since(since) < unavailableAfter {
			continue
		}
		if reported == 0 {
			r.note("fetch-waits", r.cfg.Name+": "+cause.DescribeRobot(c))
		}
		reported = missing
		r.setWaitCause(c)
	}
}
