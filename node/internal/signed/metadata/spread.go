package metadata

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/inspect/history"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// maxRetryDoublings bounds the backoff for a member that gossip lists but that does not respond.
const maxRetryDoublings = 8

// A spreader passes on documents that no order names.
type spreader struct {
	Cluster *cluster.State
	History *history.Log
	Log     *slog.Logger
	// holds returns the digest of the documents, or zero if there are none. They are pending if every
	// member needs them.
	holds       func(*verified.View) (digest manifest.Digest, pending bool)
	exchange    func(ctx context.Context, to envelope.Key) error
	toOperators bool // always choose the operators' nodes
}

// callEach calls a function concurrently for several members, and returns one result per member.
func callEach[Member any](members []Member, call func(Member) error) []error {
	results := make([]error, len(members))
	var g errgroup.Group
	g.SetLimit(rpc.MaxPushes)
	for i, to := range members {
		g.Go(func() error {
			results[i] = call(to)
			return nil
		})
	}
	_ = g.Wait() // always nil: the errors are in results
	return results
}

// exchangeAll calls exchange for several members, and returns one result per member.
func (sp spreader) exchangeAll(ctx context.Context, v *verified.View, peers []member.Index) []error {
	results := callEach(peers, func(to member.Index) error { return sp.exchange(ctx, v.KeyOf(to)) })
	if err := cmp.Or(results...); err != nil && ctx.Err() == nil {
		sp.Log.Debug("cannot forward documents to all members", "err", err)
	}
	return results
}

// A contact is the state of the exchange with one online member.
type contact struct {
	digest   manifest.Digest // of the documents that this entry is about
	since    time.Time       // the member's gossip.Member.Since, which changes when it returns
	due      time.Time       // zero if the member needs no exchange
	failures int
}

// run passes this node's documents on whenever they change or a member comes online, until ctx
// ends. Each holder chooses about haltFanOut members, so each member gets about as many requests
// regardless of the swarm's size. A relay and its relayed members always choose each other.
func (sp spreader) run(ctx context.Context) error {
	contacts := map[member.Index]*contact{}
	repeated := time.Now()
	for {
		changed, v := sp.History.Changed(), sp.Cluster.View()
		var again <-chan time.Time
		if digest, pending := sp.holds(v); digest.IsZero() {
			changed = nil
		} else {
			// While a document is pending, one exchange per interval finds a member that all holders missed.
			repeat := pending && time.Since(repeated) >= sp.Cluster.Timing.Pull
			if repeat {
				repeated = time.Now()
			}
			due := sp.dueMembers(v, digest, contacts, repeat)
			for i, err := range sp.exchangeAll(ctx, v, due) {
				c := contacts[due[i]]
				if c.due = (time.Time{}); err != nil && (c.failures == 0 || !errors.Is(err, p2p.ErrRefused)) { // a node that is starting refuses too
					c.due = time.Now().Add(sp.Cluster.Timing.Retry << min(c.failures, maxRetryDoublings))
					c.failures++
				}
			}
			async.Sleep(ctx, sp.Cluster.Timing.Retry/4) // changes come in bursts
			again = time.After(sp.Cluster.Timing.Retry)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-v.Superseded:
		case <-changed:
		case <-again:
		}
	}
}

// dueMembers updates the contacts from gossip, and returns the members to exchange documents with
// now. If repeat is true, it adds a random member, unless that would use a metered link.
func (sp spreader) dueMembers(v *verified.View, digest manifest.Digest, contacts map[member.Index]*contact, repeat bool) (due []member.Index) {
	g := sp.Cluster.Gossip
	online := slices.DeleteFunc(slices.Clone(g.Members()), func(m gossip.Member) bool {
		return m.Index == v.Self || m.State > gossip.Suspect || v.KeyOf(m.Index).IsZero()
	})
	extra := -1
	if repeat && len(online) > 0 && !sp.Cluster.Metered.Load() {
		extra = rand.IntN(len(online))
	}
	for i, m := range online {
		c := contacts[m.Index]
		if c == nil || c.digest != digest || !c.since.Equal(m.Since) {
			c = &contact{digest: digest, since: m.Since}
			if rand.IntN(len(online)) < haltFanOut || sp.toOperators && v.Roster.At(m.Index).Role == member.Operator ||
				slices.Contains(g.Relays(m.Index), v.Self) || slices.Contains(g.Relays(v.Self), m.Index) {
				c.due = time.Now()
			}
			contacts[m.Index] = c
		}
		if !c.due.IsZero() && !time.Now().Before(c.due) || i == extra && !m.Metered {
			due = append(due, m.Index)
		}
	}
	return due
}
