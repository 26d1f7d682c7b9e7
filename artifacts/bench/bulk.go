package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// The benchmark case "bulk" runs complete Starling nodes. It checks whether an image transfer that
// saturates every link disturbs gossip and Raft, which use the same links.

const (
	bulkRobots = 6
	bulkUplink = 2 * mib // bytes per second, like a good mesh; 128 MiB take a minute
	passphrase = "bench-only"
)

func (b *bench) bulk(ctx context.Context) (err error) {
	if err := canUseNetns(); err != nil {
		return fmt.Errorf("%w: %w", errSkip, err)
	}
	ctx, cancel := context.WithTimeout(ctx, 2*runLimit)
	defer cancel()
	self, err := b.starling(ctx)
	if err != nil {
		return err
	}
	f, err := b.newFleet(ctx, self, bulkRobots, bulkUplink)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.close()) }()
	quiet, err := f.watch(ctx, func(s []*node.Status, since time.Duration) bool { return since > 10*time.Second })
	if err != nil {
		return err
	}
	im, err := b.image(128 / b.scale)
	if err != nil {
		return err
	}
	if err := f.publish(ctx, "1.1", im); err != nil {
		return err
	}
	if _, err := f.run(ctx, rolloutStart("1.1")...); err != nil {
		return err
	}
	busy, err := f.watch(ctx, fetched("1.1"))
	if err != nil {
		return err
	}
	rate := float64(bulkRobots) * 128 / float64(b.scale) / busy.took.Seconds()
	b.say("%d robots downloaded %d MiB in %.0f s: %.1f MiB/s in total, %.0f%% of all uplinks", bulkRobots, 128/b.scale, busy.took.Seconds(),
		rate, 100*rate*mib/float64(bulkUplink*(bulkRobots+1)))
	var t table
	t.add("", "looked", "suspected or dead, at most", "leaders seen", "terms seen")
	for i, w := range []*observed{quiet, busy} {
		t.add([]string{"quiet", "bulk"}[i], fmt.Sprint(w.looks), fmt.Sprint(w.worst), fmt.Sprint(len(w.leaders)), fmt.Sprint(len(w.terms)))
	}
	return t.print(b.out)
}

// fetched returns a condition that holds once every robot has finished downloading this release.
func fetched(version string) func([]*node.Status, time.Duration) bool {
	return func(all []*node.Status, _ time.Duration) bool {
		return !slices.ContainsFunc(all[1:], func(s *node.Status) bool {
			if s == nil || len(s.Here) == 0 || s.Here[0].Release == nil || s.Here[0].Release.Version != version {
				return true
			}
			return s.Here[0].Phase == "fetching"
		})
	}
}

// observed summarizes the node statuses that watch has polled.
type observed struct {
	took    time.Duration
	looks   int // number of polling rounds
	worst   int // most members that one node considered suspect or dead at once
	leaders map[string]bool
	terms   map[uint64]bool
}

// watch polls the status of every node until the condition holds. The statuses are indexed by
// member, and are nil for nodes that did not respond.
func (f *fleet) watch(ctx context.Context, until func(all []*node.Status, since time.Duration) bool) (*observed, error) {
	w := &observed{leaders: map[string]bool{}, terms: map[uint64]bool{}}
	clients := make([]*api.Client, f.robots+1)
	for i := range clients {
		clients[i] = api.Dial(f.socket(i))
		defer clients[i].Close()
	}
	began := time.Now()
	for {
		all := make([]*node.Status, len(clients))
		for i, c := range clients {
			s, err := c.Status(ctx)
			if err != nil {
				continue // the node is busy or has not started yet
			}
			all[i] = s
			w.worst = max(w.worst, s.Members.Suspect+s.Members.Dead)
			if s.Quorum.Leader != "" {
				w.leaders[string(s.Quorum.Leader)] = true
			}
			if s.Quorum.Term > 0 {
				w.terms[s.Quorum.Term] = true
			}
		}
		w.looks++
		if w.took = time.Since(began); until(all, w.took) {
			return w, nil
		}
		if !async.Sleep(ctx, 200*time.Millisecond) {
			return nil, fmt.Errorf("%w; leaders %v, terms %v\n%s", context.Cause(ctx), slices.Collect(maps.Keys(w.leaders)), slices.Collect(maps.Keys(w.terms)), f.logs())
		}
	}
}
