package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/planted"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/plans"
	"github.com/starling-swarm/starling/node/internal/verified"
)

// rolloutOf describes the rollout in v's order, or returns nil if there is none.
func (sn *Snapshot) rolloutOf(v *verified.View) *model.RolloutView {
	r := v.Order.Rollout
	if r == nil {
		return nil
	}
	view := &model.RolloutView{
		ID: r.ID, Component: r.Component, Release: *model.ReleaseByRef(r.Component, r.Release), From: model.ReleaseByRef(r.Component, r.From), Plan: r.Plan.String(),
		Status: r.Status.String(), Final: r.Status.Final(), Stage: r.Stage.String(), Wave: r.Wave, Batch: r.Batch,
		Reason: sn.completeReason(v, r.Component, model.WithMemberNames(v, r.Reason)), Text: sn.rolloutText(v), Open: model.MemberNames(v, r.Open), Opened: model.MemberNames(v, r.Opened), Counts: sn.countRollout(v, r),
	}
	if missing, known := sn.pendingRobots(v, r); known {
		view.Missing = model.MemberNames(v, missing)
	}
	return view
}

func (sn *Snapshot) countRollout(v *verified.View, r *order.Rollout) *model.RolloutCounts {
	c := &model.RolloutCounts{SeenBy: v.ID, Opened: r.Opened.Count(), Open: r.Open.Count()}
	if v.Roster == nil {
		return c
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
		case about && h.Result == member.Failed:
			c.Failed++
		case hasCommitted(&h, r) && h.Program().NotRunning():
			c.NotRunning++
		case hasCommitted(&h, r): // even while the robot is installing another release
			if c.Committed++; !sn.isOnline(v, m.Index) {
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
	return c
}

// hasReported reports whether this node has a robot's report on any component.
func (sn *Snapshot) hasReported(robot member.Index) bool {
	all := sn.Health.All()
	_, found := slices.BinarySearchFunc(all, robot, func(r member.Report, i member.Index) int { return cmp.Compare(r.Robot, i) })
	return found
}

// pendingRobots returns the robots that have yet to switch after a rollout has ended. After a
// completed rollout, these are the robots that have a matching variant but do not run the release.
// After a rollback, they are the robots that still run the release. The second result is false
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
	if planted.Is("done-too-soon") {
		return nil, true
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
		case !heard && sn.Now.Sub(sn.Started) < firstReportGrace:
			return nil, false // its first report may still arrive
		case rel.For(m.Labels) == nil:
		case heard && finished && isPinned(v, &m, r.Component, h.Running): // pinned on purpose
		case finished && !(heard && hasCommitted(&h, r)), !finished && heard && h.Running == r.Release.Digest:
			out = out.With(int(m.Index))
		}
	}
	return out, true
}

// participants returns the robots that take part in a rollout; an empty set means all robots. known
// is false while this node does not have the plan.
func (sn *Snapshot) participants(v *verified.View, r *order.Rollout) (only member.Set, known bool) {
	if v.Order.Level < rollout.ChoiceLevel {
		return nil, true
	}
	p := sn.Plans[r.Plan]
	if p == nil {
		return nil, false
	}
	return p.Choice.Only, true
}

// rolloutText describes the state of the last rollout in one sentence. For a rollout that has
// ended, it also names the pending robots.
func (sn *Snapshot) rolloutText(v *verified.View) string {
	o, text := v.Order, model.WithMemberNames(v, rollout.Explain(v.Order))
	if o.Rollout != nil {
		text = sn.completeReason(v, o.Rollout.Component, text)
	}
	set, known := sn.pendingRobots(v, o.Rollout)
	if !known {
		return text
	}
	var reported, unknown []string
	allRun := true
	for _, i := range set.All() {
		robot := member.Index(i)
		h, _, _ := sn.Health.Newest(robot, o.Rollout.Component)
		g, seen := sn.Members[robot]
		switch name := v.NameOf(robot); {
		case !sn.hasReported(robot):
			unknown = append(unknown, name)
		case o.Rollout.Status == order.Reverted && seen && g.State > gossip.Suspect:
			reported, allRun = append(reported, name+" (offline)"), false
		default:
			reported, allRun = append(reported, name), allRun && !h.Program().NotRunning()
		}
	}
	switch finished := o.Rollout.Status == order.Finished; {
	case finished && set.Count() == 0:
		return strings.Replace(text, rollout.FinishedWords, "is done", 1)
	case len(reported) == 0:
	case finished:
		text += fmt.Sprintf("; %d of %d robots do not run it yet: %s", len(reported), sn.countParticipants(v), nameList(reported))
	case allRun:
		text += fmt.Sprintf("; %d still run %s: %s", len(reported), o.Rollout.Release.Version, nameList(reported))
	default:
		text += fmt.Sprintf("; %d still have %s installed: %s", len(reported), o.Rollout.Release.Version, nameList(reported))
	}
	if len(unknown) > 0 {
		text += "; no report yet from " + nameList(unknown)
	}
	return text
}

// countParticipants returns the number of robots that take part in the last rollout.
func (sn *Snapshot) countParticipants(v *verified.View) int {
	c := sn.countRollout(v, v.Order.Rollout)
	return c.Robots - c.Apart
}

func isPinned(v *verified.View, m *member.Member, component string, runs manifest.Digest) bool {
	_, ok := plans.Pinned(v, m, component, runs)
	return ok
}
