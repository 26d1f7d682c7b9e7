package transfer

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/artifacts"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/internal/signed/plans"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/model"
)

// ApplyLimits sets the rate limits of the image exchange. For each limit it uses the lowest value
// among the configuration and the plans of the open rollouts. A node that lacks a plan uses its
// configured limits. Call ApplyLimits when the order may have changed or a plan has arrived.
func (ts *Service) ApplyLimits() {
	v := ts.Cluster.View()
	if r := plans.OpenRollout(v); r != nil && ts.Plans.Plan(v, r) == nil && len(ts.Programs.Components()) == 0 { // robots fetch the plan anyway in order to update
		if ts.planRequested.CompareAndSwap(false, true) && !ts.Documents.Want(join.PlanDocument, r.Plan) {
			ts.planRequested.Store(false)
		}
	}
	if l, fresh := ts.updateLimits(); fresh {
		ts.Log.Info("transfer rate limits", "up", l.Up, "down", l.Down, "peer", l.Peer)
		ts.History.NotifyChange()
	}
}

// updateLimits computes the limits from the newest order and the known plans, and passes them to
// the exchange if they have changed. The lock ensures that the last of several concurrent calls
// wins.
func (ts *Service) updateLimits() (l artifacts.Limits, fresh bool) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	l = ts.Limits
	for _, p := range ts.Plans.OpenPlans() {
		l = lowerLimits(l, p.Transfer)
	}
	if l == ts.limits {
		return l, false
	}
	ts.limits = l
	ts.Exchange.SetLimits(l)
	return l, true
}

// effectiveLimits returns the limits that the exchange currently applies.
func (ts *Service) effectiveLimits() artifacts.Limits {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	return ts.limits
}

// lowerLimits returns the lower value of each limit. Zero means unlimited.
func lowerLimits(l artifacts.Limits, t rollout.Transfer) artifacts.Limits {
	l.Up, l.Down, l.Peer = least(l.Up, t.UpBytesPerSec), least(l.Down, t.DownBytesPerSec), least(l.Peer, t.PeerBytesPerSec)
	return l
}

// planConditions returns the download conditions that a plan requires.
func planConditions(p *rollout.Plan) []model.Condition {
	return lists.Map(p.Transfer.OnlyWhen.Names(), func(name string) model.Condition { return model.Condition(name) })
}

// BlockedFor returns why the images of a release may not be downloaded now, or "" if they may.
// While the release's rollout is open, this node must have the plan, and the plan's conditions must
// hold in addition to the configured ones.
func (ts *Service) BlockedFor(release manifest.Digest) string {
	configured, planned, v := ts.BlockedByConfig(), "", ts.Cluster.View()
	if r := ts.Plans.RolloutFor(release); r != nil {
		p := ts.Plans.Plan(v, r)
		if p == nil {
			return joinReasons(configured, "rollout plan not received yet")
		}
		more := slices.DeleteFunc(planConditions(p), func(c model.Condition) bool { return slices.Contains(ts.conditions.need, c) })
		if why := ts.unmetOf(more); why != "" {
			planned = why + " (rollout plan)"
		}
	}
	return joinReasons(configured, planned)
}

// blocked returns why image downloads are currently forbidden, or "" if they are allowed. During an
// open rollout it applies BlockedFor to the rollout's release. Without an open rollout, or on a
// node without components, it checks only the configuration.
func (ts *Service) blocked() string {
	if r := plans.OpenRollout(ts.Cluster.ReadyView()); r != nil && len(ts.Programs.Components()) > 0 {
		return ts.BlockedFor(r.Release.Digest)
	}
	return ts.BlockedByConfig()
}

// PlanLimits returns the transfer limits of the open rollout's plan, or nil if there are none.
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
		OnlyWhen: append([]model.Condition{}, planConditions(p)...), Text: fmt.Sprintf("rollout %d limits transfers while it is in progress: %s", r.ID, t),
	}
}

// PlanFetched is called when a background fetch of a plan has ended.
func (ts *Service) PlanFetched(err error) {
	ts.planRequested.Store(false)
	if err == nil {
		ts.ApplyLimits()
	}
}

// viewCongestionControl describes the TCP congestion control in use, for the status. It prefers the
// state of the bulk host, which is the libp2p host whose connections carry the images. If the bulk
// host reports no algorithm, it uses the state of the control host.
func viewCongestionControl(configured, goos string, bulk, control p2p.CongestionControl) model.CongestionControl {
	c := bulk
	if c.Name == "" {
		c = control
	}
	out := model.CongestionControl{Configured: cmp.Or(configured, "auto"), InUse: c.Name}
	switch {
	case c.Err == nil:
	case goos != "linux":
		out.Reason = model.CongestionUnsupported
	case errors.Is(c.Err, p2p.ErrCongestionDenied):
		out.Reason = model.CongestionDenied
	case errors.Is(c.Err, p2p.ErrCongestionMissing):
		out.Reason = model.CongestionMissing
	default:
		out.Reason = model.CongestionFailed
	}
	return out
}
