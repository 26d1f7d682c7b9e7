package status

import (
	"fmt"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/planted"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/plans"
	"github.com/starling-swarm/starling/node/internal/verified"
)

// rolloutOf is the rollout of the newest order, or nil.
func (sn *Snapshot) rolloutOf(v *verified.View) *model.RolloutView {
	r := v.Order.Rollout
	if r == nil {
		return nil
	}
	view := &model.RolloutView{
		ID: r.ID, Component: r.Component, Release: *model.ReleaseByRef(r.Component, r.Release), From: model.ReleaseByRef(r.Component, r.From), Plan: r.Plan.String(),
		Status: r.Status.String(), Final: r.Status.Final(), Stage: r.Stage.String(), Wave: r.Wave, Batch: r.Batch,
		Reason: model.WithMemberNames(v, r.Reason), Text: sn.rolloutText(v), Open: model.MemberNames(v, r.Open), Opened: model.MemberNames(v, r.Opened), Counts: sn.countRollout(v, r),
	}
	if missing, known := sn.missing(v, r); known {
		view.Missing = model.MemberNames(v, missing)
	}
	return view
}

func (sn *Snapshot) countRollout(v *verified.View, r *order.Rollout) *model.RolloutCounts {
	c := &model.RolloutCounts{SeenBy: v.ID, Opened: r.Opened.Count(), Open: r.Open.Count()}
	if v.Roster == nil {
		return c
	}
	only, _ := sn.onlyOf(v, r)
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
			continue
		}
		switch about := h.Release == r.Release.Digest; {
		case about && h.Result == member.Failed:
			c.Failed++
		case runsIt(&h, r): // also while the robot is busy with another
			c.Committed++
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

// missing are the robots that are not where the end of a rollout puts them: after one that
// finished, those that do not run its release though it has a variant for them; after one that was
// taken back, those that still do. known is false while the rollout goes on, and where not all
// robots are heard.
func (sn *Snapshot) missing(v *verified.View, r *order.Rollout) (out member.Set, known bool) {
	if r == nil || v.Roster == nil || !(v.IsVoter() || sn.OperatorNode) {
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
	only, known := sn.onlyOf(v, r)
	if !known && finished {
		return nil, false
	}
	for _, m := range v.Roster.Robots() {
		if len(only) > 0 && !only.Has(int(m.Index)) {
			continue
		}
		h, _, heard := sn.Health.Newest(m.Index, r.Component)
		switch {
		case !heard && sn.Now.Sub(sn.Started) < idleAfter:
			return nil, false // it may say so in a moment
		case rel.For(m.Labels) == nil:
		case heard && finished && isPinned(v, &m, r.Component, h.Running): // it is where a person wants it
		case finished && !(heard && runsIt(&h, r)), !finished && heard && h.Running == r.Release.Digest:
			out = out.With(int(m.Index))
		}
	}
	return out, true
}

// onlyOf are the robots that take part in a rollout; empty is all. known is false while the plan is not
// here.
func (sn *Snapshot) onlyOf(v *verified.View, r *order.Rollout) (only member.Set, known bool) {
	if v.Order.Level < rollout.ChoiceLevel {
		return nil, true
	}
	p := sn.Plans[r.Plan]
	if p == nil {
		return nil, false
	}
	return p.Choice.Only, true
}

// rolloutText says in one sentence where the last rollout stands. It is done when every robot runs
// the release; before that it has finished its stages.
func (sn *Snapshot) rolloutText(v *verified.View) string {
	o, text := v.Order, model.WithMemberNames(v, rollout.Explain(v.Order))
	set, known := sn.missing(v, o.Rollout)
	if !known {
		return text
	}
	missing := model.MemberNames(v, set)
	names := strings.Join(missing[:min(len(missing), model.MaxNamed)], ", ")
	if more := len(missing) - model.MaxNamed; more > 0 {
		names += fmt.Sprintf(" and %d more", more)
	}
	switch {
	case o.Rollout.Status == order.Finished && len(missing) == 0:
		return strings.Replace(text, rollout.FinishedWords, "is done", 1)
	case o.Rollout.Status == order.Finished:
		return fmt.Sprintf("%s; %d of %d robots do not run it yet: %s", text, len(missing), sn.robotsOf(v), names)
	case len(missing) > 0:
		return fmt.Sprintf("%s; %d still run %s: %s", text, len(missing), o.Rollout.Release.Version, names)
	}
	return text
}

// robotsOf is how many robots the last rollout is for.
func (sn *Snapshot) robotsOf(v *verified.View) int {
	c := sn.countRollout(v, v.Order.Rollout)
	return c.Robots - c.Apart
}

func isPinned(v *verified.View, m *member.Member, component string, runs manifest.Digest) bool {
	_, ok := plans.Pinned(v, m, component, runs)
	return ok
}
