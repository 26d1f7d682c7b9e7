package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/planted"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/text"
	"github.com/starling-swarm/starling/node/internal/verified"
	"github.com/starling-swarm/starling/node/update"
)

// wanted is what the newest order wants of a component on this robot, as the
// updater's event. It needs the release, and for a rollout the plan; it fetches
// them if they are not here.
func (n *Node) wanted(ctx context.Context, v *verified.View, component string, running manifest.Ref) (update.Event, error) {
	if v.Order == nil {
		return nil, nil
	}
	behind := v.Order.Level > n.level()
	if behind && component != manifest.AgentComponent { // else it would be left behind for good
		return update.Unwanted{Reason: fmt.Sprintf("the swarm is at feature level %d, this build reads up to %d: update starling", v.Order.Level, n.level())}, nil
	}
	t := rollout.TargetFor(v.Order, v.Self, component, running)
	if t.Cause == rollout.Stay {
		return update.Unwanted{Reason: t.Reason}, nil
	}
	if t.Cause == rollout.GoingBack && !v.Halted && n.failedWith(component, t.Release.Digest) { // only another release helps
		if turn, ok := rollout.Turn(v.Order, v.Self, component); ok {
			t = turn
		}
	}
	if p, ok := pinned(v, v.Me(), component, running.Digest); ok && t.Cause != rollout.GoingBack {
		return update.Unwanted{Reason: text.Clip(p.String(), member.MaxReason)}, nil
	}
	if t.Cause == rollout.GoingBack && t.Release.IsZero() {
		return update.Back{Reason: t.Reason}, nil
	}
	if v.Trust == nil {
		return nil, errors.New("no trust metadata yet")
	}
	rel, err := n.release(ctx, v, t.Release)
	if err != nil {
		return nil, err
	}
	if t.Cause == rollout.CatchingUp && !rel.MayReplace(running) {
		if rel, err = n.nextOnTheWay(ctx, v, rel, running, verified.MaxIntermediate); err != nil {
			return nil, err
		}
		t.Release = rel.Ref()
	}
	w := update.Wanted{Release: t.Release, MayArm: t.May == rollout.MayArm && (!v.Halted || t.Cause == rollout.GoingBack || planted.Is("ignore-halt")) && v.Alarm == ""}
	if me := v.Me(); me != nil {
		w.Variant = rel.For(labels(me))
	}
	if t.Cause != rollout.GoingBack && t.Release.Counter >= running.Counter { // going back waits for nothing
		never := false
		if w.Waits, never = n.lacksNeed(v, rel); never {
			w.Variant = nil
		}
	}
	switch t.Cause {
	case rollout.GoingBack:
		w.Kind = update.Revert
	case rollout.CatchingUp:
		w.Kind = update.CatchUp
	}
	if r := v.Order.Rollout; r != nil {
		w.Rollout = r.ID
		if r.Release.Digest == t.Release.Digest {
			switch p, err := n.plan(ctx, v, r.Plan); {
			case err == nil:
				w.MinHealthy = time.Duration(p.MinHealthySeconds) * time.Second
				w.HealthyDeadline = time.Duration(p.HealthyDeadlineSeconds) * time.Second
			case !behind: // else the plan may be of a format that this build cannot read: the usual bounds count
				return nil, err
			}
		}
	}
	return w, nil
}

// failedWith reports whether a component came back from a release on this robot, and tries nothing since.
func (n *Node) failedWith(component string, release manifest.Digest) bool {
	for _, r := range n.runners() {
		if s := r.Status(); r.Name() == component {
			return s.Phase == member.Reverted && s.Result == member.Failed && s.Release.Digest == release
		}
	}
	return false
}
