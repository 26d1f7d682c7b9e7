package reports

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/plans"
	"github.com/starling-swarm/starling/node/internal/verified"
)

// reportRepeats is how often a robot says again what has changed before it rests: a report may be lost.
const reportRepeats = 3

// restRelayShare of the time between two reports at rest a voter waits for more to pass on.
const restRelayShare = 6

const (
	// relayShare sets how long a voter collects urgent reports: the report interval divided by this.
	relayShare = 16
	// routineRelayShare of the time between two reports a voter waits while it has only routine ones to pass on.
	routineRelayShare = 2
	// patientRounds of reports must fit into a plan's silence deadline for any to be routine.
	patientRounds = 16
)

// idle reports whether nothing goes on: no rollout is open, as far as this node has heard, and
// its own components have what they should. Then reports only say that all is as it was, and come
// less often. What changes is told at once all the same.
func (rs *Service) idle(v *verified.View) bool {
	if rs.Cluster.Timing.IdleReport == 0 || v.Order == nil || v.Order.Rollout != nil && !v.Order.Rollout.Status.Final() || len(rs.Plans.ConcurrentViews(v)) > 0 {
		return false
	}
	for _, r := range rs.Programs.Components {
		if p := r.Health().Phase; p != member.Committed && p != member.Idle {
			return false
		}
	}
	return true
}

// gatherReports waits until it is time to pass on what robots have told this voter: together it
// takes fewer messages.
func (rs *Service) gatherReports(ctx context.Context) {
	enough := time.NewTimer(rs.Cluster.Timing.IdleReport / restRelayShare)
	defer enough.Stop()
	for v := rs.Cluster.View(); rs.idle(v); v = rs.Cluster.View() {
		select {
		case <-ctx.Done():
			return
		case <-enough.C:
			return
		case <-v.Superseded:
		}
	}
	select {
	case <-ctx.Done():
	case <-time.After(rs.Cluster.Timing.Report / routineRelayShare):
	case <-rs.Relay.Urgent:
		select {
		case <-ctx.Done():
		case <-time.After(rs.Cluster.Timing.Report / relayShare):
		}
	}
}

// routine reports whether h, which is not in the table yet, may wait. Where robots have unequal shares
// of a gate's robot-hours, the gate may then pass that much later.
func (rs *Service) routine(v *verified.View, h *member.Health) bool {
	before, _, heard := rs.Health.Newest(h.Robot, h.Component)
	if !heard || v.Order == nil || !Repeats(before.Health, *h) || len(rs.Plans.ConcurrentViews(v)) > 0 {
		return false
	}
	r := v.Order.Rollout
	if r == nil || r.Status.Final() || !r.Opened.Has(int(h.Robot)) {
		return true
	}
	p := rs.Plans.Plan(v, r)
	return p != nil && time.Duration(p.SilenceDeadlineSeconds)*time.Second >= patientRounds*rs.Cluster.Timing.Report &&
		!plans.CompletesSoak(plans.GateOf(p, r.Stage), r.Opened.Count(), before.Healthy, h.Healthy)
}
