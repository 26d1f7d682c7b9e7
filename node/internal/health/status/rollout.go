package status

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/signed/plans"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/model"
)

// rolloutOf describes the rollout in v's order, or returns nil if there is none.
func (sn *Snapshot) rolloutOf(v *verified.View) *model.RolloutView {
	r := v.Order.Rollout
	if r == nil {
		return nil
	}
	why := r.Why(v.Roster)
	view := &model.RolloutView{
		ID: r.ID, Component: r.Component, Release: *model.ReleaseByRef(r.Component, r.Release), From: model.ReleaseByRef(r.Component, r.From), Plan: r.Plan.String(),
		Status: r.Status.String(), Final: r.Status.Final(), Stage: r.Stage.String(), Wave: r.Wave, Batch: r.Batch,
		Reason: sn.withFullQuote(v, r.Component, why.Cause(), why.String()), Cause: why.Cause(),
		Text: sn.rolloutText(v), Open: v.MemberNames(r.Open), Opened: v.MemberNames(r.Opened),
	}
	if p := sn.Plans[r.Plan]; p != nil {
		view.Settings, view.SettingsFrom = model.ReleaseByRef(fleetconfig.Component, p.Settings), model.ReleaseByRef(fleetconfig.Component, p.SettingsFrom)
	}
	view.Counts, view.Updated = sn.countRollout(v, r)
	if missing, known := sn.pendingRobots(v, r); known {
		view.Missing = v.MemberNames(missing)
	}
	return view
}

// countRollout counts the robots of a rollout by state, and names those that count as updated.
func (sn *Snapshot) countRollout(v *verified.View, r *order.Rollout) (c *model.RolloutCounts, updated []string) {
	c, updated = &model.RolloutCounts{SeenBy: v.ID, Opened: r.Opened.Count(), Open: r.Open.Count()}, []string{}
	if v.Roster == nil {
		return c, updated
	}
	only, _ := sn.participants(v, r)
	for _, m := range v.Roster.Robots() {
		c.Robots++
		h, at, heard := sn.Health.Newest(m.Index, r.Component)
		if heard {
			c.Heard++
			c.OldestSeconds = max(c.OldestSeconds, int64(sn.Now.Sub(at)/time.Second))
		}
		if len(only) > 0 && !only.Has(int(m.Index)) {
			c.Apart++
			continue
		}
		if !heard {
			if !sn.hasReported(m.Index) { // otherwise it lacks the component
				c.Unknown++
			}
			continue
		}
		switch about := h.Release == r.Release.Digest; {
		case about && h.RolledBackBefore(r.ID) && !r.Opened.Has(int(m.Index)): // it gets a new trial
		case about && h.Result == member.Failed:
			c.Failed++
		case hasCommitted(&h, r) && h.Program().NotRunning():
			c.NotRunning++
		case hasCommitted(&h, r): // even while the robot is installing another release
			updated = append(updated, string(m.ID))
			c.Committed++
			if _, seen := sn.Members[m.Index]; !sn.isOnline(v, m.Index) && (seen || !sn.justStarted()) {
				c.Offline++
			}
		case !about:
		case h.Result == member.Deferred:
			c.Deferred++
		case h.Phase == member.Armed || h.Phase == member.Trial || h.Phase == member.Reverting:
			c.Switching++
		case h.Phase >= member.Fetching && h.Phase < member.Armed:
			c.Fetching++
		}
	}
	return c, updated
}

// hasReported reports whether this node has a robot's report on any component.
func (sn *Snapshot) hasReported(robot member.Index) bool {
	all := sn.Health.All()
	_, found := slices.BinarySearchFunc(all, robot, func(r member.Report, i member.Index) int { return cmp.Compare(r.Robot, i) })
	return found
}

// pendingRobots returns the robots that have yet to switch after a rollout has ended. After a
// completed rollout, these are the robots that have a matching variant but do not run the release.
// After a rollback, they are the robots that may still run the release. The second result is false
// while the rollout is in progress, and on nodes that do not receive all robots' reports.
func (sn *Snapshot) pendingRobots(v *verified.View, r *order.Rollout) (out member.Set, known bool) {
	if r == nil || v.Roster == nil || !(v.IsVoter() || sn.watchesSwarm()) {
		return nil, false
	}
	rel := sn.Release(r.Release.Digest)
	finished := r.Status == order.Finished
	if !(finished || r.Status == order.Reverted) || rel == nil {
		return nil, false
	}
	only, known := sn.participants(v, r)
	if !known && finished {
		return nil, false
	}
	for _, m := range v.Roster.Robots() {
		if len(only) > 0 && !only.Has(int(m.Index)) {
			continue
		}
		h, _, heard := sn.Health.Newest(m.Index, r.Component)
		switch {
		case !heard && !finished && r.Stage != order.Done && !r.Opened.Has(int(m.Index)): // it cannot have the release
		case !heard && sn.Now.Sub(sn.Started) < sn.reportGrace(m.Index):
			return nil, false // its first report may still arrive
		case rel.For(m.Labels) == nil:
		case !finished && !sn.hasReported(m.Index):
			out = out.With(int(m.Index))
		case heard && finished && isPinned(v, &m, &h.Health): // pinned on purpose
		case finished && !(heard && hasCommitted(&h, r)), !finished && heard && (h.Running == r.Release.Digest || sn.mayHaveMissedUpdate(v, r, &h)):
			out = out.With(int(m.Index))
		}
	}
	return out, true
}

// mayHaveMissedUpdate reports whether an offline robot may have installed the release of r since its report
// h, because it was about to switch, or while this node was off.
func (sn *Snapshot) mayHaveMissedUpdate(v *verified.View, r *order.Rollout, h *member.Report) bool {
	switching := h.Phase == member.Armed && !h.Leaving || h.Phase == member.Trial // a trial begins before the release runs
	if switching && h.Release == r.Release.Digest && !sn.isOnline(v, h.Robot) {
		return true
	}
	p := sn.Plans[r.Plan]
	if p == nil || sn.Started.Unix() <= p.Created || sn.isOnline(v, h.Robot) {
		return false
	}
	_, seen := sn.Members[h.Robot]
	opened, deferred := r.Opened.Has(int(h.Robot)), h.Release == r.Release.Digest && h.Result != member.Failed
	if r.Stage == order.Done && !seen && (!opened || deferred) {
		return true // it may have caught up
	}
	if !opened {
		return false
	}
	if s := sn.State; s != nil && s.Rollout != nil && s.Rollout.ID == r.ID && len(s.Rollout.Records) > 0 {
		return slices.ContainsFunc(s.Rollout.Records, func(x rollout.Record) bool { return x.Robot == h.Robot && x.Running && x.Sequence > h.Sequence })
	}
	return order.Pointer{Generation: h.Generation, Index: h.Order}.Before(order.Pointer{Generation: cmp.Or(p.Choice.Generation, v.Generation()), Index: r.Start})
}

// participants returns the robots that take part in a rollout; an empty set means all robots. known
// is false while this node does not have the plan.
func (sn *Snapshot) participants(v *verified.View, r *order.Rollout) (only member.Set, known bool) {
	if v.Order.Level < feature.RobotSelection {
		return nil, true
	}
	p := sn.Plans[r.Plan]
	if p == nil {
		return nil, false
	}
	return p.Choice.Only, true
}

// rolloutText describes the state of the last rollout in one line. It adds the progress of a running
// rollout and the pending robots of an ended one, if this node receives the reports of all robots.
func (sn *Snapshot) rolloutText(v *verified.View) string {
	r := v.Order.Rollout
	if r == nil {
		return rollout.ExplainNamed(v.Order, v.Roster)
	}
	why, plan := r.Why(v.Roster), sn.Plans[r.Plan]
	text := sn.withFullQuote(v, r.Component, why.Cause(), rollout.ExplainPlanned(v.Order, v.Roster, plan))
	pending, known := sn.pendingRobots(v, r)
	switch {
	case !known:
		return text + sn.describeOpening(v, r) + sn.describeProgress(v, r)
	case r.Status == order.Finished:
		view := model.RolloutView{Component: r.Component, Release: *model.ReleaseByRef(r.Component, r.Release)}
		if plan != nil {
			view.Settings = model.ReleaseByRef(fleetconfig.Component, plan.Settings)
		}
		reason := sn.withFullQuote(v, r.Component, why.Cause(), why.String())
		return fmt.Sprintf("Rollout %d (%s): %s", r.ID, view.Subject(), human.WithCause(sn.describeCompleted(v, pending), reason))
	}
	return text + sn.describeNotRolledBack(v, r, pending)
}

// describeProgress returns " (2 of 6 updated)" for a rollout that is updating or soaking, or "".
func (sn *Snapshot) describeProgress(v *verified.View, r *order.Rollout) string {
	if r.Status != order.Running || r.Stage < order.Canary || r.Reason != "" || v.Roster == nil || !(v.IsVoter() || sn.watchesSwarm()) {
		return ""
	}
	if _, known := sn.participants(v, r); !known {
		return ""
	}
	c, _ := sn.countRollout(v, r)
	return fmt.Sprintf(" (%d of %d updated)", c.Committed, c.Robots-c.Apart)
}

// describeCompleted describes a completed rollout and its pending robots.
func (sn *Snapshot) describeCompleted(v *verified.View, pending member.Set) string {
	if pending.Count() == 0 {
		return "completed"
	}
	var names []string
	for _, i := range pending.All() {
		name := v.NameOf(member.Index(i))
		if !sn.hasReported(member.Index(i)) {
			name += ": no report yet"
		}
		names = append(names, name)
	}
	return fmt.Sprintf("completed with %s pending (%s)", human.Count(len(names), "robot"), nameList(names))
}

// describeNotRolledBack names the robots that still have a rolled-back release, or returns "".
func (sn *Snapshot) describeNotRolledBack(v *verified.View, r *order.Rollout, pending member.Set) string {
	if pending.Count() == 0 {
		return ""
	}
	var names []string
	is, state := "is still", "running"
	for _, i := range pending.All() {
		robot := member.Index(i)
		name := v.NameOf(robot)
		h, _, _ := sn.Health.Newest(robot, r.Component)
		if _, seen := sn.Members[robot]; !sn.isOnline(v, robot) && (seen || expectsPowerCuts(v)) {
			name, state = name+": offline", "installed"
		} else if h.Program().NotRunning() {
			state = "installed"
		}
		if names = append(names, name); h.Running != r.Release.Digest {
			is = "may still be"
		}
	}
	return fmt.Sprintf("; %s %s %s on %s (%s)", model.ReleaseByRef(r.Component, r.Release).Describe(r.Component), is, state, human.Count(len(names), "robot"), nameList(names))
}

func isPinned(v *verified.View, m *member.Member, h *member.Health) bool {
	_, ok := plans.Pinned(v, m, h.Component, h.Running, leftByHand(h))
	return ok
}
