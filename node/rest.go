package node

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/reports"
	"github.com/starling-swarm/starling/node/internal/verified"
)

// sayAgain is how often a robot says again what has changed before it rests: a report may be lost.
const sayAgain = 3

// restRelayShare of the time between two reports at rest a voter waits for more to pass on.
const restRelayShare = 6

const (
	// routineRelayShare of the time between two reports a voter waits while it has only routine ones to pass on.
	routineRelayShare = 2
	// patientRounds of reports must fit into a plan's silence deadline for any to be routine.
	patientRounds = 16
)

// atRest reports whether nothing goes on: no rollout is open, as far as this node has heard, and
// its own components have what they should. Then reports only say that all is as it was, and come
// less often. What changes is told at once all the same.
func (n *Node) atRest(v *verified.View) bool {
	if n.time.rest == 0 || v.Order == nil || v.Order.Rollout != nil && !v.Order.Rollout.Status.Final() || len(n.viewsBeside(v)) > 0 {
		return false
	}
	for _, r := range n.components {
		if p := r.Health().Phase; p != member.Committed && p != member.Idle {
			return false
		}
	}
	return true
}

// gatherReports waits until it is time to pass on what robots have told this voter: together it
// takes fewer messages.
func (n *Node) gatherReports(ctx context.Context) {
	enough := time.NewTimer(n.time.rest / restRelayShare)
	defer enough.Stop()
	for v := n.keeper.View(); n.atRest(v); v = n.keeper.View() {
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
	case <-time.After(n.time.report / routineRelayShare):
	case <-n.relay.Urgent:
		select {
		case <-ctx.Done():
		case <-time.After(n.time.report / relayShare):
		}
	}
}

// routine reports whether h, which is not in the table yet, may wait. Where robots have unequal shares
// of a gate's robot-hours, the gate may then pass that much later.
func (n *Node) routine(v *verified.View, h *member.Health) bool {
	before, _, heard := n.health.Newest(h.Robot, h.Component)
	if !heard || v.Order == nil || !reports.Repeats(before.Health, *h) || len(n.viewsBeside(v)) > 0 {
		return false
	}
	r := v.Order.Rollout
	if r == nil || r.Status.Final() || !r.Opened.Has(int(h.Robot)) {
		return true
	}
	p := n.planOf(v, r)
	return p != nil && time.Duration(p.SilenceDeadlineSeconds)*time.Second >= patientRounds*n.time.report &&
		!completes(gateNow(p, r.Stage), r.Opened.Count(), before.Healthy, h.Healthy)
}
