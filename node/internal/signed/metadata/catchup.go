package metadata

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/internal/membership/policy"
	"github.com/starling-swarm/starling/node/internal/peers/network"
)

const (
	contactFile = "last-contact"
	// contactSaveInterval limits the writes of contactFile.
	contactSaveInterval = time.Minute
	// maxCatchUpPulls limits the members that CatchUp requests metadata from.
	maxCatchUpPulls = 16
	// CatchUp retries for startRetries times Timing.Retry after the node's start, but at most for maxStartWait.
	startRetries, maxStartWait = 5, 15 * time.Second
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

// CatchUp pulls from several members at once, and reports whether one has responded. A node that has just
// started retries briefly, because robots are often switched on together with it.
func (sy *Syncer) CatchUp(ctx context.Context) bool {
	t := sy.Cluster.Timing
	for began := time.Now().Unix(); !sy.pullFromSeveral(ctx) && sy.contact.at.Load() <= began; {
		if time.Since(sy.Cluster.Started) >= min(startRetries*t.Retry, maxStartWait) || !async.Sleep(ctx, t.Retry/4) {
			return false
		}
	}
	return true
}

// PullWhileAlone searches for members while gossip finds none, in a small swarm that is mostly off. A robot
// there has often missed a gossip key or a new laptop, and is on for only a few minutes.
func (sy *Syncer) PullWhileAlone(ctx context.Context) error {
	c := sy.Cluster
	for pause := c.Timing.Retry; async.Sleep(ctx, async.Jitter(pause)); pause = min(2*pause, 2*c.Timing.Pull) {
		if v := c.View(); c.IsEager(v) && !c.Metered.Load() && policy.ExpectsPowerCuts(v.Roster, v.Electorate) && c.MissesMembers(v, false) {
			sy.pullFromSeveral(ctx)
		}
	}
	return nil
}

// pullFromSeveral includes members that gossip has not found yet. After the first response, it waits only
// briefly for the others.
func (sy *Syncer) pullFromSeveral(ctx context.Context) bool {
	v, t := sy.Cluster.View(), sy.Cluster.Timing
	online, timeout := sy.Cluster.Candidates(), t.Call
	if len(online) == 0 {
		timeout = t.Dial + t.HedgeDelay()
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var reached atomic.Bool
	pull := func(key envelope.Key, addr string) {
		if err := sy.Pull(ctx, key, addr); err != nil && !errors.Is(err, errRejected) {
			sy.Log.Debug("cannot pull the swarm state", "peer", key.Short(), "err", err)
		} else if !reached.Swap(true) {
			time.AfterFunc(t.HedgeDelay(), cancel)
		}
	}
	var pulls sync.WaitGroup
	from := slices.Concat(online, sy.offline(v, sy.Discovery.Book.All()))
	for _, key := range from[:min(len(from), maxCatchUpPulls)] {
		pulls.Go(func() { pull(key, "") })
	}
	if len(online) == 0 { // a neighbour may have joined, or have a new address
		for _, near := range sy.Discovery.Neighbours(ctx, v.Swarm) {
			pulls.Go(func() {
				if key, err := sy.RPC.Bulk.Identify(ctx, network.BulkAddr(near)); err == nil {
					pull(key, network.BulkAddr(near))
				}
			})
		}
	}
	pulls.Wait()
	return reached.Load()
}
