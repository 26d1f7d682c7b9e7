package component

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/store"
)

const (
	// UnavailablePrefix follows WaitingPrefix in the reported reason when no reachable member has some pieces of
	// the image. Released builds match the text, so rollout.Named rewords it for display.
	UnavailablePrefix = "nobody who is there has "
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
	err := r.node.Fetch(ctx, img, progress)
	cancel()
	watch.Wait()
	return err
}

func (r *Runner) watchAvailability(ctx context.Context, img *store.Image) {
	tick := time.NewTicker(availabilityPollInterval)
	defer tick.Stop()
	since, said := time.Now(), ""
	say := func(why string) {
		if said != why {
			said = why
			r.setWaitReason(why)
		}
	}
	defer say("")
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		missing, all := r.node.UnavailablePieces(img.Digest())
		if missing == 0 {
			since = time.Now()
			say("")
			continue
		}
		if time.Since(since) < unavailableAfter {
			continue
		}
		if said == "" {
			r.note("fetch-waits", fmt.Sprintf("%s: download paused: %d of %d parts of the image are not available from any online member", r.cfg.Name, missing, all))
		}
		say(fmt.Sprintf("%s%d of its %d pieces", UnavailablePrefix, missing, all))
	}
}
