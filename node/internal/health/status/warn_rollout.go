package status

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/node/internal/signed/plans"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/internal/wording"
	"github.com/starling-swarm/starling/node/model"
)

// stallAfter is how long a rollout may make no progress, beyond the waits in its plan, before it
// counts as stalled.
const stallAfter = 10 * time.Minute

// warnRollout warns about a held or stalled rollout, with the cause, the duration and the next
// step. A node that does not receive the robots' reports warns only about a held rollout.
func (sn *Snapshot) warnRollout(v *verified.View, all func() *model.Nodes, warn warnFunc) {
	if v.Order == nil || v.Order.Rollout == nil || v.Frozen() {
		return
	}
	if v.Order.Rollout.Status.Final() {
		sn.warnPending(v, all, warn)
		return
	}
	r, text := v.Order.Rollout, sn.rolloutText(v)
	if r.Status == order.Held {
		held := warn(true, "rollout_held", rolloutHint(r), "%s", text)
		if failed := failedRobots(r.Why(v.Roster)); len(failed) > 0 { // their own warnings are then its cause
			held.warning.About = &model.Subject{Robots: failed, Component: r.Component}
		}
		return
	}
	p := sn.Plans[r.Plan]
	if p == nil || (!sn.watchesSwarm() && !v.IsVoter()) {
		return
	}
	if waitsForWindow(r) {
		warn(sn.windowWaitTime(v, p) >= maxWindowWait, "rollout_stands",
			"check the robots' windows and clocks: starling rollout explain; to continue without a robot: starling rollout skip ROBOT",
			"%s; update windows have held this stage for more than a week", text)
		return
	}
	still, of := v.Now().Sub(sn.lastProgress(v.Order, p)), r.Open
	warnReason := func() { // about deferred robots, or an interrupted update
		warn(r.Status == order.Running && r.Stage >= order.Canary && r.Reason != "" && !awaitsPower(v, r), "rollout_waits",
			"to see the reasons: starling rollout explain; to continue without a robot: starling rollout skip ROBOT", "%s", text)
	}
	if still < expectedWait(r, p)+stallAfter {
		warnReason()
		sn.warnBatchBlocked(v, r, p, all, warn)
		if !expectsPowerCuts(v) {
			warnSoakStalled(r, p, all, warn)
		}
		return
	}
	if of.Count() == 0 {
		of = r.Opened
	}
	way, soak := sn.explainBlockers(v, r, p, all().Nodes, suspects(v, r, all().Nodes, of)), sn.soakProgress(v, r, p)
	if len(way) == 0 && r.Stage >= order.Canary && expectsPowerCuts(v) {
		warnReason()
		return // the rollout continues when robots are switched on
	}
	if len(way) == 0 && soak != "" && sn.Now.Sub(sn.Started) < expectedWait(r, p)+stallAfter {
		return // the soak time restarts after a power cut
	}
	blockers := lists.Map(way, func(x model.Explanation) string { return string(x.Node) })
	next, why := stallReason(r, way, soak)
	warn(next != "", "rollout_stands", next, "%s; no progress for %s%s", text, human.FormatDuration(still.Round(time.Minute)), why).about(blockers...)
}

// failedRobots returns the robots whose failures a rollout's reason names.
func failedRobots(why cause.Reason) (names []string) {
	for _, c := range why {
		if c.Code == cause.NoteRobotFailed {
			names = append(names, c.Robots...)
		}
	}
	return names
}

// warnPending warns about online robots that are still pending long after the last rollout has
// completed. Offline robots are omitted, because they catch up by themselves. For robots that still
// run a rolled-back release, the warning appears without that delay.
func (sn *Snapshot) warnPending(v *verified.View, all func() *model.Nodes, warn warnFunc) {
	r := v.Order.Rollout
	missing, known := sn.pendingRobots(v, r)
	if !known || missing.Count() == 0 {
		return
	}
	if r.Status == order.Finished && v.Now().Sub(sn.lastProgress(v.Order, &rollout.Plan{})) < stallAfter {
		return
	}
	var why, robots []string
	next := ""
	for _, x := range sn.explainBlockers(v, r, nil, all().Nodes, suspects(v, r, all().Nodes, missing)) {
		switch x.CodeValue() {
		case model.ExplainShutDown, model.ExplainUnreachable, model.ExplainDownloading, model.ExplainTrial, model.ExplainRollingBack, model.ExplainWindow:
		case model.ExplainFailed, model.ExplainRolledBack, model.ExplainUnknownRelease, model.ExplainWindowUnusable: // these have a warning of their own
		default:
			if why, robots = append(why, x.Text), append(robots, string(x.Node)); next == "" {
				next = x.Next
			}
		}
	}
	warn(len(why) > 0, "rollout_missing", next, "%s: %s", sn.rolloutText(v), strings.Join(why[:min(len(why), wording.MaxNamed)], "; ")).about(robots...)
}

// warnBatchBlocked warns about robots in the current batch that are offline or lack the component,
// because the other robots wait for them.
func (sn *Snapshot) warnBatchBlocked(v *verified.View, r *order.Rollout, p *rollout.Plan, all func() *model.Nodes, warn warnFunc) {
	if r.Status != order.Running || r.Open.Count() == 0 {
		return
	}
	var why, robots []string
	next := ""
	for _, x := range sn.explainBlockers(v, r, p, all().Nodes, suspects(v, r, all().Nodes, r.Open)) {
		if stallsBatch(&x) {
			why, robots, next = append(why, x.Text), append(robots, string(x.Node)), x.Next
		}
	}
	warn(len(why) > 0, "rollout_waits", next, "rollout %d (%s %s) is waiting: %s", r.ID, r.Component, r.Release.Version, strings.Join(why[:min(len(why), wording.MaxNamed)], "; ")).about(robots...)
}

// warnSoakStalled warns about robots that became unreachable before their soak time was over. The
// stage waits for these robots, so the operator should be warned early and not only when the soak
// time was due to end. The warning contains no times, so that its text stays the same between
// calls.
func warnSoakStalled(r *order.Rollout, p *rollout.Plan, all func() *model.Nodes, warn warnFunc) {
	if r.Status != order.Running || r.Open.Count() > 0 || r.Stage != order.Canary && r.Stage != order.Wave {
		return
	}
	g := plans.GateOf(p, r.Stage)
	var offline []string
	for _, w := range all().Nodes {
		rep := w.ReportOf(r.Component)
		if !r.Opened.Has(int(w.Index)) || w.Revoked || w.StateValue() != gossip.Dead || w.Leaving || rep == nil || running(rep) != r.Release.Digest {
			continue
		}
		if rep.HealthySeconds < g.SoakSeconds || r.Opened.Count() == 1 && uint64(rep.HealthySeconds) < g.ExposureSeconds {
			offline = append(offline, string(w.ID))
		}
	}
	warn(len(offline) > 0, "watch_waits", fmt.Sprintf("switch the robot on, or move it into network range; to roll back: starling rollout rollback %d", r.ID),
		"the soak time is not advancing, because %s became unreachable without announcing a shutdown", robotList(offline)).about(offline...)
}

// stallReason returns the next step for a stalled rollout and the cause of the stall. Both are
// empty if a blocking robot is making progress or waits for its update window.
func stallReason(r *order.Rollout, way []model.Explanation, soak string) (next, why string) {
	next = rolloutHint(r)
	for i, x := range way {
		switch x.CodeValue() {
		case model.ExplainDownloading, model.ExplainTrial, model.ExplainRollingBack, model.ExplainWindow:
			return "", ""
		}
		if i == 0 {
			next = x.Next
		}
		if i < wording.MaxNamed {
			why += "; " + x.Text
		}
	}
	if why == "" && soak != "" {
		why = "; " + soak
	}
	if r.Stage < order.Canary || r.Status != order.Running {
		return next, why
	}
	if r.Open.Count() == 0 { // resuming would only restart an open batch's timeout
		next += fmt.Sprintf("; to continue without waiting: starling rollout resume %d", r.ID)
	}
	return next + fmt.Sprintf("; to roll back: starling rollout rollback %d", r.ID), why
}

// lastProgress returns when the rollout last changed. It uses the earlier of the order's time and
// the last event's time, because either can be too late. An order can be signed again without a
// change, and a node that was offline records the event late.
func (sn *Snapshot) lastProgress(o *order.Order, p *rollout.Plan) time.Time {
	at, e := time.Unix(o.Time, 0), lastRolloutEvent(sn.Events, func(e *model.Event) bool { return e.Rollout == o.Rollout.ID })
	if e != nil && e.Time.Before(at) && e.Time.Unix() >= p.Created { // otherwise the clock was wrong
		return e.Time
	}
	return at
}

// expectedWait returns how long the current stage is expected to show no progress while it waits
// for its soak time.
func expectedWait(r *order.Rollout, p *rollout.Plan) time.Duration {
	g := plans.GateOf(p, r.Stage)
	if g == nil || r.Open.Count() > 0 {
		return 0
	}
	return time.Duration(max(uint64(g.SoakSeconds), g.ExposureSeconds/uint64(max(r.Opened.Count(), 1)))) * time.Second
}

// warnMissingPackages warns about the robots that wait for system packages. Robots that lack the same ones
// share a warning.
func warnMissingPackages(c *localCheck) {
	if !c.anyUnusualReport() {
		return
	}
	robots := map[string][]string{}
	for _, w := range c.nodes().Nodes {
		for i := range w.Reports {
			if r := &w.Reports[i]; w.Online() && r.Cause().Code == cause.MissingPackages {
				text := fmt.Sprintf("%s %s: %s", r.Component, r.Release, r.Why())
				robots[text] = append(robots[text], string(w.ID))
			}
		}
	}
	for _, text := range slices.Sorted(maps.Keys(robots)) {
		c.warn(true, "packages_missing", "install the packages there, or build the release on that distribution; for details, run: starling node show "+robots[text][0],
			"%s cannot update to %s", robotList(robots[text]), text).about(robots[text]...)
	}
}
