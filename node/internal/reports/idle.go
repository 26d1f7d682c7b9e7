package reports

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/plans"
	"github.com/starling-swarm/starling/node/internal/verified"
)

// reportRepeats is how often a robot resends a changed report before it slows down, in case one is
// lost.
const reportRepeats = 3

// restRelayShare sets how long a voter collects reports while the swarm is idle: Timing.IdleReport
// divided by this value.
const restRelayShare = 6

const (
	// relayShare sets how long a voter collects urgent reports: Timing.Report divided by this
	// value.
	relayShare = 16
	// routineRelayShare sets how long a voter collects routine reports: Timing.Report divided by
	// this value.
	routineRelayShare = 2
	// patientRounds is the number of report intervals that must fit into a plan's silence deadline
	// for any report of an updated robot to be routine.
	patientRounds = 16
)

// idle reports whether this node knows of no open rollout and none of its components is updating.
// Unchanged reports are then sent less often. Changes are still sent immediately.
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

// gatherReports waits until the queued reports are due for forwarding. Batching them saves
// messages.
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

// routine reports whether the forwarding of h may be delayed. h must not be in the table yet. If
// robots contribute unequal shares of a gate's robot-hours, the gate may pass later by that delay.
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
