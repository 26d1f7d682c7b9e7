package transfer

import (
	"fmt"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/plans"
	"github.com/starling-swarm/starling/node/join"
)

// ApplyLimits makes the exchange keep to the lower of the configuration's limits and the open
// plan's. Call it when the order may be another one, or a plan has come. A node that has
// not got the plan goes on by its configuration.
func (ts *Service) ApplyLimits() {
	v := ts.Cluster.View()
	if r := plans.OpenRollout(v); r != nil && ts.Plans.Plan(v, r) == nil && len(ts.Programs.Components) == 0 { // robots fetch it to switch; nobody else here does
		if ts.planRequested.CompareAndSwap(false, true) && !ts.Documents.Want(join.PlanDocument, r.Plan) {
			ts.planRequested.Store(false)
		}
	}
	if l, fresh := ts.updateLimits(); fresh {
		ts.Log.Info("limits of transfers", "up", l.Up, "down", l.Down, "peer", l.Peer)
		ts.History.NotifyChange()
	}
}

// updateLimits hands the exchange the limits of the newest order and the plan that is known, if
// they are fresh. The lock makes the last call win that any goroutine makes.
func (ts *Service) updateLimits() (l artifacts.Limits, fresh bool) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	l = ts.Limits
	for _, p := range ts.Plans.OpenPlans() {
		l = narrower(l, p.Transfer)
	}
	if l == ts.limits {
		return l, false
	}
	ts.limits = l
	ts.Exchange.SetLimits(l)
	return l, true
}

// effectiveLimits are the limits that the exchange keeps to now.
func (ts *Service) effectiveLimits() artifacts.Limits {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	return ts.limits
}

// narrower is the lower of each limit; zero is none.
func narrower(l artifacts.Limits, t rollout.Transfer) artifacts.Limits {
	least := func(a, b int64) int64 {
		if a == 0 || (b != 0 && b < a) {
			return b
		}
		return a
	}
	l.Up, l.Down, l.Peer = least(l.Up, t.UpBytesPerSec), least(l.Down, t.DownBytesPerSec), least(l.Peer, t.PeerBytesPerSec)
	return l
}

// neededBy are the conditions that a plan asks for.
func neededBy(p *rollout.Plan) []model.Condition {
	var out []model.Condition
	for _, name := range p.Transfer.OnlyWhen.Names() {
		out = append(out, model.Condition(name))
	}
	return out
}

// BlockedFor says why no image of a release may be fetched now; empty if one may. While its
// rollout is open the plan's conditions must hold beside the configuration's, and the
// plan must be here.
func (ts *Service) BlockedFor(release manifest.Digest) string {
	var out []string
	if why := ts.blockedByConfig(); why != "" {
		out = append(out, why)
	}
	v := ts.Cluster.View()
	if r := ts.Plans.RolloutFor(release); r != nil {
		p := ts.Plans.Plan(v, r)
		if p == nil {
			return strings.Join(append(out, "the plan of the rollout is not here yet"), ", ")
		}
		more := slices.DeleteFunc(neededBy(p), func(c model.Condition) bool { return slices.Contains(ts.conditions.need, c) })
		if why := ts.unmetOf(more); why != "" {
			out = append(out, why+" (by the plan)")
		}
	}
	return strings.Join(out, ", ")
}

// blocked is lacksFor the release that this robot would fetch, if it has any payload:
// that of the open rollout.
func (ts *Service) blocked() string {
	if r := plans.OpenRollout(ts.Cluster.ReadyView()); r != nil && len(ts.Programs.Components) > 0 {
		return ts.BlockedFor(r.Release.Digest)
	}
	return ts.blockedByConfig()
}

// PlanLimits is what narrows transfers now beside the configuration, nil if nothing does.
func (ts *Service) PlanLimits() *model.PlanTransfer {
	v := ts.Cluster.ReadyView()
	r := plans.OpenRollout(v)
	if r == nil {
		return nil
	}
	p := ts.Plans.Plan(v, r)
	if p == nil || p.Transfer.IsZero() {
		return nil
	}
	t := p.Transfer
	return &model.PlanTransfer{
		Rollout: r.ID, Release: r.Release.Version, MaxUp: t.UpBytesPerSec, MaxDown: t.DownBytesPerSec, MaxPeer: t.PeerBytesPerSec,
		OnlyWhen: append([]model.Condition{}, neededBy(p)...), Text: fmt.Sprintf("the plan of rollout %d narrows transfers while it is open: %s", r.ID, t),
	}
}

// PlanFetched is called when a background fetch of a plan has ended.
func (ts *Service) PlanFetched(err error) {
	ts.planRequested.Store(false)
	if err == nil {
		ts.ApplyLimits()
	}
}
