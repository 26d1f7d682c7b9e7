package admin

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/internal/cluster"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/verified"
	"github.com/starling-swarm/starling/node/internal/voter"
)

// A publisher proposes the rosters and the trust metadata that the operator has signed.
type publisher struct {
	Cluster  *cluster.State
	Proposer *voter.Proposer
	Log      *slog.Logger
	key      func() ed25519.PrivateKey

	// Used by run only. The leader last accepted sent at sentAt; the order shows it a moment later.
	sent    rollout.Publish
	sentAt  time.Time
	refusal refusal
	// joinsOnly is a roster that differs from the swarm's only by new robots, and may wait for more.
	joinsOnly atomic.Pointer[manifest.Digest]
}

// refusedMost bounds how long the same content is not proposed again, in times of a
// call: each refusal is an entry of the log and of its history.
const refusedMost = 12

// A refusal is what the swarm has refused to publish, and until when it is not
// proposed again: twice as long each time. Other content is proposed at once.
type refusal struct {
	of    rollout.Publish
	until time.Time
	wait  time.Duration
}

// waits reports whether p was refused, and it is too early to propose it again.
func (r *refusal) waits(p *rollout.Publish, now time.Time) bool {
	return samePublish(&r.of, p) && now.Before(r.until)
}

// note records that p was refused.
func (r *refusal) note(p *rollout.Publish, now time.Time, t cluster.Timing) {
	if !samePublish(&r.of, p) {
		r.of, r.wait = *p, t.Retry
	} else {
		r.wait = min(2*r.wait, refusedMost*t.Call)
	}
	r.until = now.Add(r.wait)
}

// samePublish compares what is published and in place of what; roles come with the
// trust metadata.
func samePublish(p, q *rollout.Publish) bool {
	return p.Trust == q.Trust && p.Roster == q.Roster && p.ExpectTrust == q.ExpectTrust && p.ExpectRoster == q.ExpectRoster
}

// run brings the roster and the trust metadata to the voters, each time the
// swarm's are older than those here.
func (pb *publisher) run(ctx context.Context) error {
	retry := time.NewTimer(0)
	defer retry.Stop()
	for {
		v := pb.Cluster.View()
		select {
		case <-ctx.Done():
			return nil
		case <-v.Superseded:
		case <-retry.C:
			retry.Reset(pb.Cluster.Timing.Retry)
		}
		if err := pb.publishOnce(ctx, pb.Cluster.View()); err != nil && ctx.Err() == nil {
			pb.Log.Warn("the swarm does not have it yet, trying again", "err", err)
		}
	}
}

// owes reports whether v has trust metadata or a roster that is this node's to publish.
func (pb *publisher) owes(v *verified.View) bool {
	if v.Order == nil { // the genesis will carry it
		return false
	}
	if v.Order.Trust == v.Trust.Ref() && v.Order.Roster == v.RosterRef {
		return false
	}
	// Else what the order names is on its way here, and ours gives way to it.
	return v.MayPropose() && !pb.Cluster.Docs.Forked(v.Roster, v.RosterRef, v.Order.Roster)
}

// overtakes reports whether a start would reach the leader before the documents that it is made of,
// and be refused for good.
func (pb *publisher) overtakes(v *verified.View, x *rollout.Extract) bool {
	return pb.owes(v) && x.Trust == v.Trust.Ref().Digest && x.Roster == v.RosterRef
}

// publishOnce proposes what the order in v does not have yet, if it was made from what
// the order has.
func (pb *publisher) publishOnce(ctx context.Context, v *verified.View) error {
	if !pb.owes(v) {
		return nil
	}
	p := &rollout.Publish{
		Format: rollout.PublishFormat, Swarm: v.Swarm, ExpectTrust: v.Order.Trust.Digest, ExpectRoster: v.Order.Roster.Digest,
		Trust: v.Trust.Ref(), Roster: v.RosterRef, Roles: v.Trust.Roles(),
	}
	if err := p.Roles.Check(); err != nil {
		return fmt.Errorf("publish trust metadata %d.%d: %w", p.Trust.Root, p.Trust.Targets, err)
	}
	if pb.sent.Trust == p.Trust && pb.sent.Roster == p.Roster && time.Since(pb.sentAt) < pb.Cluster.Timing.Call {
		return nil
	}
	if pb.refusal.waits(p, time.Now()) {
		return nil
	}
	if v.Order.Trust == p.Trust && pb.mayWait(v) && time.Since(pb.sentAt) < pb.joinPause(v) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, pb.Cluster.Timing.Call)
	defer cancel()
	err := pb.Proposer.Submit(ctx, &rollout.Decision{
		Format: rollout.DecisionFormat, Kind: rollout.KindPublish, Publish: p.Seal().Sign(pb.key()).Encode(),
	})
	if errors.Is(err, model.ErrProposal) {
		pb.refusal.note(p, time.Now(), pb.Cluster.Timing)
	}
	if err == nil {
		pb.sent, pb.sentAt = *p, time.Now()
	}
	return err
}

// joinPause is how long a roster that only lets robots in waits for more of them. Each
// roster goes to all members whole: in a large swarm, one for each robot that joins would be
// megabytes for each. A swarm of 300 waits six seconds.
func (pb *publisher) joinPause(v *verified.View) time.Duration {
	if !pb.Cluster.IsLarge(v) {
		return 0
	}
	return time.Duration(len(v.Roster.Members)) * time.Second / 50
}

// mayWait reports whether the roster in v is the swarm's, or only lets robots in beside it.
func (pb *publisher) mayWait(v *verified.View) bool {
	p := pb.joinsOnly.Load()
	return v.Order != nil && (v.RosterRef == v.Order.Roster || p != nil && *p == v.RosterRef.Digest)
}
