package metadata

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/node/internal/machine/statedir"
)

const (
	contactFile = "last-contact"
	// contactSaveInterval limits the writes of contactFile.
	contactSaveInterval = time.Minute
	// maxCatchUpPulls limits the members that CatchUp requests metadata from.
	maxCatchUpPulls = 16
)

// lastContact is when an operator's node has last pulled from another member, in Unix seconds.
type lastContact struct{ at, saved atomic.Int64 }

func (sy *Syncer) noteContact() {
	now := time.Now().Unix()
	sy.contact.at.Store(now)
	saved := sy.contact.saved.Load()
	if !sy.Cluster.OperatorNode || time.Since(time.Unix(saved, 0)).Abs() < contactSaveInterval || !sy.contact.saved.CompareAndSwap(saved, now) {
		return
	}
	if err := statedir.Save(sy.Cluster.Dir.Path(contactFile), now); err != nil {
		sy.Log.Warn("cannot save the time of the last contact", "err", err)
	}
}

// LastContact returns when this node has last compared its metadata with another member's. It is zero if
// that is unknown, as after a restore.
func (sy *Syncer) LastContact() time.Time {
	at := sy.contact.at.Load()
	if at == 0 {
		var err error
		if at, _, err = statedir.Load[int64](sy.Cluster.Dir.Path(contactFile)); err != nil || at == 0 {
			return time.Time{}
		}
	}
	return time.Unix(at, 0).UTC()
}

// CatchUp pulls from several members at once, and returns how many have responded. It includes members
// that gossip has not found yet. After the first response, it waits only briefly for the others.
func (sy *Syncer) CatchUp(ctx context.Context) int {
	v, t := sy.Cluster.View(), sy.Cluster.Timing
	from, timeout := sy.Cluster.Candidates(), t.Call
	if len(from) == 0 {
		timeout = t.Dial
	}
	from = append(from, sy.offline(v, sy.Discovery.Book.All())...)
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var reached atomic.Int32
	var pulls sync.WaitGroup
	for _, key := range from[:min(len(from), maxCatchUpPulls)] {
		pulls.Go(func() {
			if err := sy.Pull(ctx, key, ""); err != nil && !errors.Is(err, errRejected) {
				sy.Log.Debug("cannot pull the swarm state", "peer", key.Short(), "err", err)
			} else if reached.Add(1) == 1 {
				time.AfterFunc(t.HedgeDelay(), cancel)
			}
		})
	}
	pulls.Wait()
	return int(reached.Load())
}
