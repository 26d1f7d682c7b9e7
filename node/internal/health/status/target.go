package status

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/robot/assign"
	"github.com/starling-swarm/starling/node/internal/signed/plans"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/model"
)

// course returns where a component of a robot heads, given the release that it runs. See assign.Standing.
func (sn *Snapshot) course(v *verified.View, robot member.Index, component string, runs manifest.Digest, attempt assign.Attempt, leftByHand ...manifest.Digest) assign.Course {
	swarm := plans.SwarmOf(v, sn.Selections)
	st := plans.StandingOf(v, v.Roster.At(robot), component, sn.refOf(v, runs), attempt, leftByHand...)
	st.Refuses = v.Split.RefusedBy(member.ID(v.NameOf(robot)))
	// A robot may enforce a freeze that this node has rejected or missed.
	flags := sn.Members[robot].Meta.Flags
	if robot != v.Self && sn.isOnline(v, robot) {
		swarm.Halted = swarm.Halted || flags&gossip.FlagHalted != 0
		st.Outdated = flags&gossip.FlagTooOld != 0
	}
	return swarm.Course(st)
}

// refOf returns the full reference of a release, or only its digest if this node does not know the release.
func (sn *Snapshot) refOf(v *verified.View, d manifest.Digest) manifest.Ref {
	if d.IsZero() {
		return manifest.Ref{}
	}
	if rel := sn.Release(d); rel != nil { // Release.Ref would compute the digest again
		return manifest.Ref{Version: rel.Version, Counter: rel.Counter, Digest: d}
	}
	return v.ReleaseName(d).Ref()
}

// decide extends the course of a component by the later rules of assign.Decide, as far as the release
// documents on this node and the robot's report show them. v.Order must not be nil.
func (sn *Snapshot) decide(v *verified.View, w *model.NodeView, component string) assign.Course {
	rep := w.ReportOf(component)
	if rep == nil {
		rep = &model.ReportView{}
	}
	attempt := plans.AttemptOf(rep.PhaseValue(), rep.ResultValue(), rep.Cause().Code, rep.Release.Ref().Digest)
	var left manifest.Digest
	if rep.Cause().Code == cause.ManualRollback {
		left = attempt.Reverted
	}
	c := sn.course(v, w.Index, component, running(rep), attempt, left)
	if c.Cause == rollout.Stay && uncommitted(rep) { // the robot decides by its committed release, which reports omit
		from := sn.course(v, w.Index, component, manifest.Digest{}, assign.Attempt{})
		if rep.PhaseValue() == member.Reverting || from.Release.Digest == running(rep) {
			return from
		}
	}
	if !c.Moves() || c.Release.IsZero() {
		return c
	}
	if c.Cause != rollout.GoingBack && rep.Component != "" {
		swarm := plans.SwarmOf(v, sn.Selections)
		next, failure := swarm.NextIntermediate(c.Release, sn.refOf(v, running(rep)), verified.MaxIntermediate, sn.Release)
		if failure.Rule == assign.NoUpgradePath {
			c.Rule, c.Reason = failure.Rule, failure.Reason
		} else if next != c.Release {
			c.Rule = assign.Intermediate
		}
	}
	if rel := sn.Release(c.Release.Digest); rel != nil && rel.For(w.Labels) == nil {
		c.Rule, c.Reason = assign.NoVariant, describeNoVariant(rel, w.Labels)
	} else if rule, reported := reportedRules[rep.Cause().Code]; reported {
		c.Rule = rule
	} else if c.Cause != rollout.InRollout && hasLeft(rep, c.Release) {
		c.Rule = assign.FailedHere
		switch active := v.Order.Component(component).Active.Digest; {
		case returnedToActive(rep, active):
			c.Target, c.Rule = rollout.Target{Cause: rollout.Stay}, assign.ManualRollback
		case rep.Cause().Code == cause.LeftEarlier && running(rep) == active: // that try has ended too
			c.Target, c.Rule = rollout.Target{Cause: rollout.Stay}, assign.Stays
		}
	}
	return c
}

// hasLeft reports whether a robot has rolled a release back, in its last update or in an earlier one.
func hasLeft(r *model.ReportView, release manifest.Ref) bool {
	why := r.Cause()
	return rolledBack(r) && r.Release.Digest == release.Digest || why.Code == cause.LeftEarlier && why.Detail == release.Version
}

// leftByHand returns the release that a robot has left in a manual rollback, or zero.
func leftByHand(h *member.Health) manifest.Digest {
	if h.Cause().Code != cause.ManualRollback {
		return manifest.Digest{}
	}
	return plans.ReportedAttempt(h).Reverted
}

// returnedToActive reports whether a person has rolled a robot back to the active release, which ends a try.
func returnedToActive(r *model.ReportView, active manifest.Digest) bool {
	return rolledBack(r) && r.Cause().Code == cause.ManualRollback && running(r) == active
}

// uncommitted reports whether the running release is on trial, or is about to be rolled back after its trial.
func uncommitted(r *model.ReportView) bool {
	return (r.PhaseValue() == member.Trial || r.PhaseValue() == member.Reverting) && r.Release.Ref().Digest == running(r)
}

// reportedRules maps the causes in reports to the rules that only the robot can evaluate.
var reportedRules = map[cause.Code]assign.Rule{
	cause.MissingComponent: assign.AwaitsComponent,
	cause.AwaitsComponent:  assign.AwaitsComponent,
	cause.AwaitsSettings:   assign.AwaitsSettings,
	cause.AwaitsSecrets:    assign.AwaitsSettings,
	cause.AwaitsProgram:    assign.AwaitsProgram,
}

func describeNoVariant(rel *manifest.Release, labels map[string]string) string {
	variants := lists.Map(rel.Variants, func(v manifest.Variant) string { return v.Name })
	pairs := lists.Map(slices.Sorted(maps.Keys(labels)), func(key string) string { return key + "=" + labels[key] })
	return fmt.Sprintf("no variant of %s %s (%s) matches its labels (%s)", rel.Component, rel.Version, strings.Join(variants, ", "), strings.Join(pairs, ", "))
}

// targets returns a robot's target for each component of the swarm. Only a node that receives the reports
// of all robots lists a component without a report.
func (sn *Snapshot) targets(v *verified.View, w *model.NodeView) (out []model.Target) {
	if v.Order == nil || w.Revoked || w.RoleValue() != member.Robot {
		return nil
	}
	for _, c := range v.Order.Components {
		if w.ReportOf(c.Name) != nil || sn.watchesSwarm() {
			out = append(out, sn.viewTarget(v, w, c.Name, sn.decide(v, w, c.Name)))
		}
	}
	return out
}

// viewTarget describes c, which is a result of decide.
func (sn *Snapshot) viewTarget(v *verified.View, w *model.NodeView, component string, c assign.Course) model.Target {
	t, rep := model.Target{Component: component, Rule: string(c.Rule)}, w.ReportOf(component)
	switch {
	case c.Cause == rollout.Stay && rep != nil:
		t.Release, t.Pending = rep.Running, uncommitted(rep)
	case c.Cause == rollout.Stay:
	case c.Rule == assign.Withdrawn || c.Rule == assign.Blocked:
		t.Pending = true
	default:
		t.Release = model.ReleaseByRef(component, c.Release)
		t.Pending = c.Cause != rollout.InRollout && c.Rule != assign.Pinned && c.Rule != assign.NoVariant
	}
	if c.Frozen {
		t.Rule = string(assign.Frozen)
	}
	t.Tentative = !sn.knowsSelections(v) && v.Trust != nil && v.Trust.Counter(component) > t.Release.Ref().Counter
	return t
}

// knowsSelections reports whether sn.Selections are as recent as the order.
func (sn *Snapshot) knowsSelections(v *verified.View) bool {
	s := sn.StateCopy
	return v.Order.Level < feature.StoredSelections || s != nil && s.Generation == v.Order.Generation && s.OrderIndex >= v.Order.Index
}
