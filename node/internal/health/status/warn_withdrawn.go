package status

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/health/alertstate"
	"github.com/starling-swarm/starling/node/internal/wording"
	"github.com/starling-swarm/starling/node/model"
)

// rollbackShownFor is how long the automatic rollback of a rollout is reported, unless the
// component's next rollout starts earlier.
const rollbackShownFor = 24 * time.Hour

// lastRolloutEvent returns the newest event about a rollout that satisfies the predicate, or nil.
func lastRolloutEvent(all []model.Event, such func(*model.Event) bool) *model.Event {
	for i := len(all) - 1; i >= 0; i-- {
		if e := &all[i]; e.Kind == model.OrderEvent && e.Rollout != 0 && such(e) {
			return e
		}
	}
	return nil
}

// lastRollout returns a component's newest rollout and the time of its last change, or nil. An order
// names only one rollout, so the rollouts of other components come from the history.
func (c *check) lastRollout(component string) (*model.RolloutView, time.Time) {
	e := lastRolloutEvent(c.Events, func(e *model.Event) bool { return e.Component == component })
	if r := c.Status.Rollout; r != nil && r.Component == component {
		if e != nil && e.Rollout == r.ID && e.Status == r.Status {
			return r, e.Time
		}
		return r, time.Unix(c.Order.Time, 0)
	}
	if e == nil {
		return nil, time.Time{}
	}
	return new(pastRollout(*e)), e.Time
}

// findRolloutRollback finds the rollouts that a gate has rolled back.
func findRolloutRollback(c *check) {
	// A robot reports only its own rollback. In a development swarm, a failed try is routine.
	if c.Order == nil || c.Status.Self.RoleValue() == member.Robot || c.Status.Development {
		return
	}
	for _, component := range c.Order.Components {
		r, at := c.lastRollout(component.Name)
		if r == nil || r.StatusValue() != order.RollingOff && r.StatusValue() != order.Reverted ||
			r.Code().IsManualRollback() || c.Now.Sub(at) > rollbackShownFor {
			continue
		}
		var failed []string
		for _, w := range c.members {
			if rep := w.ReportOf(r.Component); rep != nil && rep.ResultValue() == member.Failed && rep.Release != nil && rep.Release.Digest == r.Release.Digest {
				failed = append(failed, string(w.ID))
			}
		}
		id, name := rolloutName(r)
		text := name + " was rolled back automatically"
		if len(failed) > 0 {
			text += " after it failed on " + robotList(failed)
		}
		next := "read starling rollout show " + id + ", then " + wording.FixHint(r.Component)
		if r.Component == fleetconfig.Component { // a corrected file may equal the active version, which leaves nothing to apply
			next = "the robots return to the earlier settings automatically; find the cause (starling rollout show " + id +
				"), and correct the source file before the next starling config apply; this notice ends after 24 hours, or when the next version is rolled out"
		}
		if r.Code() == cause.RolloutNeedLost {
			next = "roll out a fixed dependency, then run: starling rollout start " + r.Component + "/" + r.Release.Version
		}
		c.holds("", id, alertstate.Description{
			Text: c.withRollbackReason(text, r), Robots: failed,
			Next: next,
			Over: "the rollback of " + name + " is no longer reported: a newer rollout has started, or 24 hours have passed",
		}).component = r.Component
	}
}

// withRollbackReason appends the reason of a rollout to text, completed or marked as shortened. The
// history has only shortened reasons, so an alert takes its whole text from the warning.
func (c *check) withRollbackReason(text string, r *model.RolloutView) string {
	if r == c.Status.Rollout {
		return human.WithCause(text, r.Reason)
	}
	if sn := c.snapshot; sn != nil {
		return human.WithCause(text, sn.withFullQuote(sn.View, r.Component, r.Cause, r.Reason))
	}
	for _, w := range c.Status.Warnings {
		if w.Code == c.condition.Code && w.About != nil && w.About.Component == r.Component {
			return w.Text
		}
	}
	return human.WithCause(text, r.Reason)
}

// leftRelease returns the message for the end of an alert of the rule "withdrawn".
func leftRelease(robot string, r *model.ReportView) string {
	return fmt.Sprintf("%s is no longer on a withdrawn release of %s", robot, r.Component)
}

// warnUnrecordedRollback warns about each rollback that the voters have yet to record.
func warnUnrecordedRollback(c *localCheck) {
	next := "the voters record it automatically when they have a quorum"
	if c.status.Quorum.OK {
		next = "if this warning stays, run: starling rollback"
	}
	for _, p := range c.status.PendingRollbacks {
		c.warn(true, "rollback_unrecorded", next, "%s %s was rolled back without a quorum: robots follow the rollback, but the voters have not recorded it yet", p.Release.Component, p.Release.Version)
	}
}

// findBlockedRelease finds the robots that have not left a blocked release.
func findBlockedRelease(c *check) {
	c.eachReport(func(robot string, w *model.NodeView, r *model.ReportView) {
		component, last := c.Order.Component(r.Component), c.Order.Rollout
		if component == nil || r.Running == nil || !c.Order.Quarantined(r.Running.Digest) {
			return
		}
		ofLast := last != nil && last.Release.Digest == r.Running.Digest
		if ofLast && last.Status == order.RollingOff { // the rollout shows the progress
			c.markUnknown(robot, r.Component)
			return
		}
		next := "to see the reason, run: starling rollout explain " + robot
		switch {
		case component.Active.IsZero() || c.Order.Quarantined(component.Active.Digest):
			next = "there is no release to roll back to; " + wording.FixHint(r.Component)
		case rolledBack(r):
			next = c.retryHint(robot, r)
		case w.Held:
			next = "the robot's update lock is locked; to roll back anyway, run on " + robot + ": sudo starling rollback --local"
		}
		c.holds(robot, r.Component, alertstate.Description{
			Text: fmt.Sprintf("%s is still on %s %s, which was rolled back and is blocked", robot, r.Component, r.Running), Next: next, Over: leftRelease(robot, r),
		}).shown = ofLast && c.Status.Warns("rollout_missing")
	})
}

// findAbandonedRelease finds the robots on a release whose rollout did not complete. They stay on it,
// because it is newer than the active release and not blocked.
func findAbandonedRelease(c *check) {
	open := c.Status.Open()
	rollouts := map[model.ReleaseName]*model.RolloutView{} // caches the search of the history
	c.eachReport(func(robot string, w *model.NodeView, r *model.ReportView) {
		component := c.Order.Component(r.Component)
		if component == nil || r.Running == nil || r.Running.Counter <= component.Active.Counter || c.Order.Quarantined(r.Running.Digest) || c.pinnedTo(w, r) {
			return
		}
		if slices.ContainsFunc(open, func(o *model.RolloutView) bool { return o.Component == r.Component }) {
			c.markUnknown(robot, r.Component) // that rollout may move the robot
			return
		}
		of, cached := rollouts[*r.Running]
		if !cached {
			of = c.endedRolloutOf(r.Running)
			rollouts[*r.Running] = of
		}
		if of == nil {
			c.markUnknown(robot, r.Component)
			return
		}
		if of.StatusValue() == order.Finished { // it was for selected robots
			return
		}
		next := "ship a newer release: starling ship PATH --version V"
		if r.Component == fleetconfig.Component {
			next = "apply the settings again: starling config apply"
		}
		switch {
		case of == c.Status.Rollout:
			next = "to roll back: starling rollout rollback " + strconv.FormatUint(of.ID, 10) + "; or " + next
		case !component.Active.IsZero():
			next = "to roll back: starling rollback --to " + component.Name + "/" + component.Active.Version + "; or " + next
		}
		c.holds(robot, r.Component, alertstate.Description{
			Text: fmt.Sprintf("%s is still on %s %s from rollout %d, which did not complete; the active release is %s", robot, r.Component, r.Running, of.ID, model.ReleaseByRef(r.Component, component.Active).Describe(r.Component)),
			Next: next, Over: leftRelease(robot, r),
		})
	})
}

// endedRolloutOf returns the last known state of a release's rollout. It returns nil if this node does
// not know the rollout, or does not know that it has ended.
func (c *check) endedRolloutOf(release *model.ReleaseName) *model.RolloutView {
	if r := c.Status.Rollout; r != nil && r.Release.Digest == release.Digest {
		return r
	}
	digest := release.Digest.String()
	e := lastRolloutEvent(c.Events, func(e *model.Event) bool { return e.Digest == digest })
	if e == nil {
		return nil
	}
	r := pastRollout(*e)
	if last, _ := c.lastRollout(e.Component); !r.Final && last.ID == r.ID {
		return nil // it may continue concurrently
	}
	return &r
}

// pinnedTo reports whether an operator has pinned the robot to its installed release.
func (c *check) pinnedTo(w *model.NodeView, r *model.ReportView) bool {
	p, err := member.ParsePin(w.Labels[member.PinLabel(r.Component)])
	return err == nil && p.Version == r.Running.Version && (p.Until.IsZero() || c.Now.Before(p.Until))
}
