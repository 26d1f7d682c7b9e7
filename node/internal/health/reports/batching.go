package reports

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/async"
	"github.com/starling-swarm/starling/node/internal/signed/plans"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// idleRelayDivisor sets how long a voter collects reports while the swarm is idle: Timing.IdleReport
// divided by this value.
const idleRelayDivisor = 6

const (
	// urgentRelayDivisor sets how long a voter collects urgent reports: Timing.Report divided by this
	// value.
	urgentRelayDivisor = 16
	// routineRelayDivisor sets how long a voter collects routine reports: Timing.Report divided by
	// this value.
	routineRelayDivisor = 2
	// minDeadlineRounds is the number of report intervals that must fit into a plan's silence deadline
	// for any report of an updated robot to be routine.
	minDeadlineRounds = 16
)

// isIdle reports whether this node knows of no open rollout and none of its components is updating.
// An idle node sends unchanged reports less often, but still sends changes immediately.
func (rs *Service) isIdle(v *verified.View) bool {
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

// awaitBatch waits until the queued reports are due for forwarding. Batching them saves
// messages.
func (rs *Service) awaitBatch(ctx context.Context) {
	enough := time.NewTimer(rs.Cluster.Timing.IdleReport / idleRelayDivisor)
	defer enough.Stop()
	urgent := rs.Relay.Urgent // in a small swarm, only metered members send reports to forward
	if rs.Cluster.IsLarge(rs.Cluster.View()) {
		urgent = nil
	}
	for v := rs.Cluster.View(); rs.isIdle(v); v = rs.Cluster.View() {
		select {
		case <-ctx.Done():
			return
		case <-enough.C:
			return
		case <-urgent:
			return
		case <-v.Superseded:
		}
	}
	select {
	case <-ctx.Done():
	case <-time.After(rs.Cluster.Timing.Report / routineRelayDivisor):
	case <-rs.Relay.Urgent:
		async.Sleep(ctx, rs.Cluster.Timing.Report/urgentRelayDivisor)
	}
}

// isRoutine reports whether the forwarding of report h may be delayed. Call it before h is added to
// the report table, because it compares h with the robot's previous report. A stage gate can
// require a total healthy time, and isRoutine assumes that all robots contribute equally to that
// total. If they do not, the gate may pass late by as much as the forwarding delay.
func (rs *Service) isRoutine(v *verified.View, h *member.Health) bool {
	before, _, heard := rs.Health.Newest(h.Robot, h.Component)
	if !heard || v.Order == nil || !Repeats(before.Health, *h) || len(rs.Plans.ConcurrentViews(v)) > 0 {
		return false
	}
	r := v.Order.Rollout
	if r == nil || r.Status.Final() || !r.Opened.Has(int(h.Robot)) {
		return true
	}
	p := rs.Plans.Plan(v, r)
	return p != nil && time.Duration(p.SilenceDeadlineSeconds)*time.Second >= minDeadlineRounds*rs.Cluster.Timing.Report &&
		!plans.CompletesSoak(plans.GateOf(p, r.Stage), r.Opened.Count(), before.Healthy, h.Healthy)
}
