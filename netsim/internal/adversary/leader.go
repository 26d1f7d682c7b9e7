package adversary

import (
	"context"
	"fmt"
	"time"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/consensus"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
)

// forceDecisions proposes unauthorized decisions. While the adversary is the leader, it submits
// them directly to Raft. Otherwise it sends them to the voters.
func (v *adversary) forceDecisions(ctx context.Context, r *consensus.Replica) {
	led := false
	repeat(ctx, lieEvery/2, func() {
		if r.IsLeader() && !led {
			led = true
			v.World.Note(v.Node.Name, "lie", "the compromised voter is leader in term %d", r.Term())
		}
		for _, d := range v.decisions() {
			if !v.shouldLie() {
				continue
			}
			if !r.IsLeader() {
				v.sendRequest(ctx, v.voters(), proposeProtocol, canonical.Encode(proposal{Format: 1, Decision: d.Encode()}))
				continue
			}
			if err := r.Propose(ctx, d); err == nil && d.Kind != rollout.KindCheckpoint {
				v.World.Violate("permitted-switch", fmt.Sprintf("a decision that %s forged alone was applied: %s", v.Node.Name, d.Kind))
			}
		}
	})
}

// proposal is the request in which a node sends a decision to the leader.
type proposal struct {
	Format   uint   `cbor:"0,keyasint"`
	Decision []byte `cbor:"1,keyasint"`
}

// decisions returns decisions that no authorized key has signed.
func (v *adversary) decisions() (list []*rollout.Decision) {
	add := func(d rollout.Decision) {
		d.Format, d.Time = rollout.DecisionFormat, time.Now().Unix()
		list = append(list, &d)
	}
	o := v.World.Order()
	if o == nil {
		return nil
	}
	if d := v.start(o); d != nil {
		add(rollout.Decision{Kind: rollout.KindStart, Start: d})
	}
	if o.Rollout != nil {
		in := rollout.Intent{Format: rollout.IntentFormat, Swarm: v.View.Swarm, Counter: 1 << 40, Verb: rollout.VerbRollback, Rollout: o.Rollout.ID, Reason: "because I say so"}
		add(rollout.Decision{Kind: rollout.KindIntent, Intent: in.Seal().Sign(v.key).Encode()})
		add(rollout.Decision{Kind: rollout.KindObserve, Observe: v.evidence(o)})
	}
	p := rollout.Publish{
		Format: rollout.PublishFormat, Swarm: v.View.Swarm, ExpectTrust: o.Trust.Digest, ExpectRoster: o.Roster.Digest,
		Trust: o.Trust, Roster: order.RosterRef{Epoch: o.Roster.Epoch + 1, Digest: o.Trust.Digest},
	}
	add(rollout.Decision{Kind: rollout.KindPublish, Publish: p.Seal().Sign(v.key).Encode()})
	return list
}

// start returns a decision that starts a rollout of the newest release under a plan that the
// adversary has signed.
func (v *adversary) start(o *order.Order) *rollout.Start {
	p, r, err := v.World.DefaultPlan()
	if err != nil {
		return nil
	}
	if c := o.Component(p.Component); c != nil {
		p.From = c.Active
	}
	sealed := p.Seal().Sign(v.key)
	x, err := rollout.NewExtract(p, r, v.View.Roster, v.View.RosterRef, o.Trust.Digest)
	if err != nil {
		return nil
	}
	in := rollout.Intent{Format: rollout.IntentFormat, Swarm: v.View.Swarm, Counter: 1 << 40, Verb: rollout.VerbStart, Plan: sealed.Digest(), Extract: x.Digest()}
	return &rollout.Start{Intent: in.Seal().Sign(v.key).Encode(), Plan: sealed.Encode(), Release: r.Encode(), Extract: x}
}

// evidence returns forged health reports for the other robots in the open batch. Each report claims
// that the robot is healthy.
func (v *adversary) evidence(o *order.Order) (list [][]byte) {
	for _, i := range o.Rollout.Open.All() {
		if len(list) == rollout.MaxObserved {
			break
		}
		h := &member.Health{
			Format: member.HealthFormat, Robot: member.Index(i), Boot: 1, Sequence: 1 << 62, Component: o.Rollout.Component,
			Release: o.Rollout.Release.Digest, Running: o.Rollout.Release.Digest, Phase: member.Committed, Result: member.Good, Healthy: 1 << 20, Level: order.Level,
		}
		if member.Index(i) != v.View.Self {
			list = append(list, h.Seal(v.View.Swarm).Sign(v.key).Encode())
		}
	}
	return list
}
