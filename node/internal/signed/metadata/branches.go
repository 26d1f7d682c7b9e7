package metadata

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/inspect/history"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
)

const (
	branchFormat = 1
	// maxOfferedDigests bounds the documents that an offer names. A longer offer is refused.
	maxOfferedDigests = 2*verified.MaxBranches + 1
)

// branchProtocol passes on branches and discarded decisions. The first request names the documents, and
// one further request follows for each document that the member lacks.
var branchProtocol = rpc.Method[branchOffer, branchResponse]{
	Name: "/starling/branches/1", Format: branchFormat, Bulk: true, MaxRequest: trust.MaxBundleBytes + 1<<10, MaxResponse: 1 << 10,
}

type branchOffer struct {
	Format    uint                 `cbor:"0,keyasint"`
	Digests   []manifest.Digest    `cbor:"1,keyasint"`
	Discarded []verified.Discarded `cbor:"2,keyasint"`
	Roster    []byte               `cbor:"3,keyasint"`
	Trust     []byte               `cbor:"4,keyasint"`
	Genesis   manifest.Digest      `cbor:"5,keyasint"` // of the history that lacks the discarded decisions
}

type branchResponse struct {
	Format uint              `cbor:"0,keyasint"`
	Wanted []manifest.Digest `cbor:"1,keyasint"`
	Repeat bool              `cbor:"2,keyasint"` // the discarded decisions came too early
}

// Branches spreads what remains of other histories, and an unpublished roster that pulls would not
// spread; see ../DESIGN.md. Only a member that holds such documents sends requests.
type Branches struct {
	Syncer  *Syncer
	History *history.Log

	// stalled is set while the voters of a large swarm fail to publish this node's roster. No robot
	// of such a swarm pulls from an operator's node.
	stalled atomic.Bool
}

// A publicationTimer measures how long a roster has been waiting for the voters.
type publicationTimer struct {
	published order.RosterRef // the roster that the order named at the time since
	since     time.Time       // zero if no roster is waiting
}

// observe returns how long the node has had an unpublished roster while the voters published none.
func (t *publicationTimer) observe(v *verified.View, now time.Time) time.Duration {
	if !hasUnpublishedRoster(v) {
		t.since = time.Time{}
		return 0
	}
	if t.since.IsZero() || t.published != v.Order.Roster {
		t.published, t.since = v.Order.Roster, now
	}
	return now.Sub(t.since)
}

// Protocols lists the protocols that Branches serves.
func (bs *Branches) Protocols() []rpc.Protocol {
	return []rpc.Protocol{branchProtocol.Serve(bs.handle)}
}

// Spread passes the branches on until ctx ends.
func (bs *Branches) Spread(ctx context.Context) error {
	c := bs.Syncer.Cluster
	var waiting publicationTimer
	s := spreader{Cluster: c, History: bs.History, Log: bs.Syncer.Log, exchange: bs.offer, toOperators: true, holds: func(v *verified.View) (manifest.Digest, bool) {
		d := v.Split.Digest
		if v.Split.Ordered != nil {
			own := v.Trust.Ref().Digest
			d = manifest.Sum(append(d[:], own[:]...))
		}
		if hasUnpublishedRoster(v) {
			d = manifest.Sum(append(d[:], v.RosterRef.Digest[:]...))
		}
		// Without the delay, every admission would make the operator's node upload several rosters.
		stalled := waiting.observe(v, time.Now()) >= c.Timing.Call && c.IsLarge(v)
		bs.stalled.Store(stalled)
		if stalled {
			d = manifest.Sum(d[:]) // another digest repeats the offers
		}
		return d, len(branchDigests(v)) > 0
	}}
	return s.run(ctx)
}

// offeredTrust returns the branches of the trust metadata, and the current metadata if the order does not
// lead other members to it.
func offeredTrust(v *verified.View) []*trust.Set {
	if v.Split.Ordered != nil && v.TrustIsDecided() {
		return append([]*trust.Set{v.Trust}, v.Split.Trusts...)
	}
	return v.Split.Trusts
}

// hasUnpublishedRoster reports whether this node's roster is newer than the one that the order names.
// That lasts for as long as the voters have no quorum.
func hasUnpublishedRoster(v *verified.View) bool {
	return v.Order != nil && v.RosterRef.Epoch > v.Order.Roster.Epoch
}

func branchDigests(v *verified.View) (all []manifest.Digest) {
	all = lists.Map(offeredTrust(v), func(s *trust.Set) manifest.Digest { return s.Ref().Digest })
	for _, r := range v.Split.Rosters {
		all = append(all, r.Ref.Digest)
	}
	return all
}

func (bs *Branches) offer(ctx context.Context, to envelope.Key) error {
	c := bs.Syncer.Cluster
	v := c.View()
	q := branchOffer{Format: branchFormat, Digests: branchDigests(v), Genesis: v.GenesisRef}
	// Otherwise the periodic pulls spread the roster.
	needsOffer := c.Metered.Load() || c.IsMetered(to) || bs.stalled.Load()
	if needsOffer && hasUnpublishedRoster(v) && len(q.Digests) < maxOfferedDigests {
		q.Digests = append(q.Digests, v.RosterRef.Digest)
	}
	for _, d := range v.Split.Discarded {
		// Laptops that passed on each other's reports would keep them alive.
		own := !c.OperatorNode || d.Kind == verified.RosterDecision && slices.Equal(d.Members, []member.ID{v.ID})
		if c.IsPerson(to) && d.IsReported() && len(q.Discarded) < verified.MaxDiscarded && (own || d.Kind == verified.RollbackDecision) {
			q.Discarded = append(q.Discarded, d)
		}
	}
	if len(q.Digests)+len(q.Discarded) == 0 {
		return nil
	}
	a, err := branchProtocol.Call(ctx, bs.Syncer.RPC, to, q)
	if err != nil {
		return err
	}
	if a.Repeat {
		err = verified.ErrOtherGenesis
	}
	send := func(d manifest.Digest, q branchOffer) {
		if q.Format = branchFormat; slices.Contains(a.Wanted, d) {
			_, failed := branchProtocol.Call(ctx, bs.Syncer.RPC, to, q)
			err = errors.Join(err, failed)
		}
	}
	for _, s := range offeredTrust(v) {
		send(s.Ref().Digest, branchOffer{Trust: s.Bundle().Encode()})
	}
	for _, r := range v.Split.Rosters {
		send(r.Ref.Digest, branchOffer{Roster: r.Sealed})
	}
	send(v.RosterRef.Digest, branchOffer{Roster: v.SealedRoster})
	if len(v.Split.Rosters) > 0 && c.IsPerson(to) && async.Sleep(ctx, c.Timing.HedgeDelay()) {
		bs.Syncer.schedulePull(to) // the merge may have a gossip key that this node lacks
	}
	return err
}

func (bs *Branches) handle(ctx context.Context, peer envelope.Key, q *branchOffer) (*branchResponse, error) {
	c := bs.Syncer.Cluster
	switch {
	case cluster.IsJob(c.View().Member(peer)):
		return nil, errors.New("node: a CI job must publish through the voters")
	case len(q.Digests) > maxOfferedDigests || len(q.Discarded) > verified.MaxDiscarded:
		return nil, fmt.Errorf("branches: %w: too many entries", canonical.ErrMalformed)
	}
	err := c.Keeper.OfferDecided(ctx, &join.MetaReply{Trust: q.Trust, Roster: q.Roster})
	if err == nil && c.OperatorNode && len(q.Discarded) > 0 {
		err = c.Keeper.OfferDiscarded(ctx, q.Genesis, q.Discarded)
	}
	repeat := errors.Is(err, verified.ErrOtherGenesis)
	if repeat || len(q.Trust) > 0 { // a key rotation also needs the member's genesis and roster
		bs.Syncer.schedulePull(peer)
	}
	if err != nil && !repeat {
		return nil, err
	}
	v := c.View()
	held := append(branchDigests(v), v.Trust.Ref().Digest, v.RosterRef.Digest)
	return &branchResponse{branchFormat, slices.DeleteFunc(q.Digests, func(d manifest.Digest) bool { return slices.Contains(held, d) }), repeat}, nil
}
