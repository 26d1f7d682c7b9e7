package status

import (
	"fmt"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/robot/assign"
	"github.com/starling-swarm/starling/node/internal/signed/plans"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/internal/wording"
	"github.com/starling-swarm/starling/node/model"
)

const (
	oneAtATime = "voters update one at a time"
	watchHint  = "starling watch"
)

// explainUpdate explains one component on a reachable robot.
func (sn *Snapshot) explainUpdate(v *verified.View, w *model.NodeView, name string, x *model.Explanation) {
	rep := w.ReportOf(name)
	if rep == nil {
		sn.explainMissingReport(v, w, name, x)
		return
	}
	course := sn.decide(v, w, name)
	x.Target = new(sn.viewTarget(v, w, name, course))
	if leftCrashLoop(rep) {
		recovered := *rep
		recovered.Result, recovered.Reason, recovered.ReasonCause = member.Good.String(), "", nil
		rep = &recovered
	}
	e := updateExplainer{
		sn: sn, v: v, w: w, rep: rep, course: course, x: x, lock: sn.describeGate(w, name),
		target: model.ReleaseByRef(name, course.Release).Describe(name), release: rep.Release.Describe(name),
	}
	if rep.Reason != "" {
		e.because = ": " + rep.Why()
	}
	for _, step := range []func(){e.program, e.rule, e.outcome, e.wait, e.progress} {
		if step(); x.Code != "" {
			return
		}
	}
}

func (sn *Snapshot) explainMissingReport(v *verified.View, w *model.NodeView, name string, x *model.Explanation) {
	switch {
	case w.Self && !sn.HasComponents:
		explainAs(x, model.ExplainNoProgram, "add the robot's components to its robot.yaml", "%s runs no program", w.ID)
	case len(w.Reports) > 0:
		next, lacks := missingComponentHint, "has no component "+name
		if name == fleetconfig.Component {
			next, lacks = "update Starling on "+string(w.ID), "reports no settings: its version of Starling probably does not support them"
		}
		if r := v.Order.Rollout; r != nil && r.Component == name && !r.Status.Final() {
			next = fmt.Sprintf("%s; or, to continue without this robot, run: starling rollout skip %s", next, w.ID)
		}
		explainAs(x, model.ExplainNoComponent, next, "%s %s", w.ID, lacks)
	default:
		next := "on a voter or the operator's laptop, run: starling rollout explain " + string(w.ID)
		if sn.watchesSwarm() || v.IsVoter() {
			next = fmt.Sprintf("try again in a minute; if no report arrives, run on %s: sudo starling status", w.ID)
		}
		explainAs(x, model.ExplainNoReport, next, "the state of %s is unknown: %s has not received a report from it yet", w.ID, x.SeenBy)
	}
}

// An updateExplainer explains one report. Each of its steps fills in x, or leaves it to the next step.
type updateExplainer struct {
	sn     *Snapshot
	v      *verified.View
	w      *model.NodeView
	rep    *model.ReportView
	course assign.Course
	x      *model.Explanation

	target, release string // the names of the course's release and of the report's release
	lock            string // see describeGate
	because         string // the report's reason after a colon, or empty
}

// as sets the explanation. The text follows the robot's name.
func (e *updateExplainer) as(code model.ExplanationCode, next, format string, args ...any) {
	explainAs(e.x, code, next, "%s %s", e.w.ID, fmt.Sprintf(format, args...))
}

// repairHint returns the next step if the report's release has failed.
func (e *updateExplainer) repairHint() string {
	var open uint64
	if r := plans.OpenRollout(e.v); r != nil && e.rep.Release.Ref().Digest == r.Release.Digest {
		open = r.ID
	}
	return repairHint(e.w.ID, open)
}

// program explains a program that fails or cannot start, whatever the robot's target is.
func (e *updateExplainer) program() {
	rep, phase := e.rep, e.rep.PhaseValue()
	restart := func() string {
		return restartHint(e.w, rep) + unhealthyHint(e.v.Order, e.w.ID, rep.Component, running(rep))
	}
	failing := rep.DescribeProblem() != "" && rep.Program.Failing() && phase != member.Trial && phase != member.Reverting
	switch {
	case rep.Cause().Code == cause.AwaitsSecrets:
		e.as(model.ExplainDeferred, "encrypt the secrets for this robot: starling config apply", "has not started %s: it is %s", rep.Component, rep.Why())
	case failing && rep.ResultValue() == member.Failed && !unhealthy(rep): // both releases fail
		e.as(model.ExplainFailed, e.repairHint(), "%s", rep.DescribeProblem())
	case failing && (rep.Program != member.ProgramUnhealthy || !unhealthy(rep)):
		e.as(model.ExplainUnhealthy, restart(), "%s", rep.DescribeProblem())
	case unhealthy(rep) && !rep.Program.NotRunning():
		e.as(model.ExplainUnhealthy, restart(), "%s%s", describeUnhealthy(rep), e.because)
	}
}

// rule explains a rule that keeps the robot from its target. An update in progress ends first.
func (e *updateExplainer) rule() {
	if updating(e.rep) {
		return
	}
	name, why := e.rep.Component, e.course.Reason
	switch e.course.Rule {
	case assign.Pinned:
		e.as(model.ExplainPinned, fmt.Sprintf("to let the robot update, run: starling pin %s --clear", e.w.ID), "stays on %s because it is %s", e.rep.Running.Describe(name), why)
	case assign.NoVariant:
		e.as(model.ExplainNoVariant, "build the release with a variant for this robot", "keeps its current release: %s", why)
	case assign.NoUpgradePath:
		e.as(model.ExplainNoUpgradePath, "ship a release that can be installed over the robot's release", "cannot update: %s", why)
	case assign.Withdrawn:
		e.as(model.ExplainStays, wording.FixHint(name), "cannot switch to %s, because the owners have withdrawn that release", e.target)
	case assign.Blocked:
		e.as(model.ExplainBlocked, "to decide about the discarded rollback, run: starling status", "may refuse %s: %s", e.target, why)
	}
}

// outcome explains a trial, a rollback, a failure or a manual stop.
func (e *updateExplainer) outcome() {
	rep, code := e.rep, e.rep.Cause().Code
	switch phase := rep.PhaseValue(); {
	case phase == member.Reverting && e.lock != "":
		e.as(model.ExplainLocked, "wait until the update lock is unlocked (see: starling lock show); to roll back now, run on the robot: starling rollback --local", "%s and is waiting to roll back: %s", rep.Describe(), e.lock+e.because)
	case rolledBack(rep) && code == cause.ManualRollback:
		next := "to undo the rollback, run: starling node retry " + string(e.w.ID)
		if e.v.Order.Quarantined(rep.Release.Digest) { // the robot would refuse the retry
			next = ""
		}
		e.as(model.ExplainRolledBack, next, "has left %s and %s%s", e.release, rep.Describe(), e.because)
	case code == cause.LeftEarlier && !e.course.Moves():
		e.as(model.ExplainRolledBack, "to install that release again, run: starling node retry "+string(e.w.ID),
			"%s and does not update to %s, because it has rolled that release back before", rep.Describe(), rep.Cause().Detail)
	case rep.ResultValue() == member.Failed:
		next := logsHint(e.w.ID, rep.Component)
		if e.course.May == rollout.MayArm && rep.Release.Ref().Digest == e.course.Release.Digest {
			next = e.repairHint()
		}
		e.as(model.ExplainFailed, next, "failed to update to %s and %s%s", e.release, rep.Describe(), e.because)
	case code == cause.SettingsAwaitStart:
		e.as(model.ExplainStopped, "start the program again when it is safe; until then the robot does not change its settings", "%s; %s", rep.Describe(), rep.Why())
	case code.ManualStop():
		e.as(model.ExplainStopped, "start the program again when it is safe; until then the robot does not update, and a trial is suspended", "is not running %s: the program was stopped %s", rep.Component, wording.DescribeStop(rep.Cause()))
	case phase == member.Reverting:
		e.as(model.ExplainRollingBack, watchHint, "is rolling back from %s%s", e.release, e.because)
	case rep.TrialWaits():
		e.as(model.ExplainDeferred, "if the problem persists, fix it on the robot, which retries automatically and then continues its trial; to roll back, run: starling rollback", "cannot start %s%s", e.release, e.because)
	case phase == member.Trial && rep.Program.NotRunning():
		e.as(model.ExplainTrial, watchHint, "is in its trial (health check period) and %s", rep.DescribeProblem())
	case phase == member.Trial:
		e.as(model.ExplainTrial, watchHint, "runs %s on trial (health check in progress)", e.release)
	}
}

// wait explains why the robot defers an update.
func (e *updateExplainer) wait() {
	rep, robot, code := e.rep, e.w.ID, e.rep.Cause().Code
	switch {
	case code.BlockedByWindow():
		explainWindow(e.x, robot, rep)
	case e.lock != "" && e.course.Cause != rollout.Stay:
		e.as(model.ExplainLocked, "wait until the update lock is unlocked (the robot counts as busy, not as failed); for details, run on the robot: starling lock show", "is waiting to update to %s: %s", e.target, e.lock)
	case code == cause.AwaitsProgram:
		e.as(model.ExplainDeferred, fmt.Sprintf("if that release does not work on this robot, retry it (starling node retry %s), or keep the robot on its release, so that it gets only the settings: starling pin %[1]s", robot),
			"has not switched to %s: it %s", e.target, rep.Why())
	case code == cause.Inconclusive:
		e.as(model.ExplainDeferred, "the robot tries again within an hour; to find out why its program fails, run: starling logs "+string(robot),
			"has rolled back %s, which does not count as a failure: its program %s", e.release, rep.Why())
	case rep.ResultValue() != member.Deferred && code != cause.MissingPackages:
	case code == cause.AwaitsComponent:
		e.as(model.ExplainDeferred, dependencyHint, "is deferred: it %s", rep.Why())
	case code == cause.MissingComponent:
		e.as(model.ExplainDeferred, missingComponentHint, "cannot install %s: it %s", e.target, rep.Why())
	case code == cause.AwaitsQuorum:
		e.as(model.ExplainDeferred, quorumHint, "is ready and %s", rep.Why())
	default:
		e.as(model.ExplainDeferred, e.deferralHint(code), "is deferred%s", e.because)
	}
}

func (e *updateExplainer) deferralHint(code cause.Code) string {
	switch code {
	case cause.NoInodes:
		return freeInodesHint
	case cause.NoDiskSpace:
		return freeSpaceHint
	case cause.MissingPackages:
		return fmt.Sprintf("install the packages on the robot, which then updates by itself; to list them, run: starling node show %s", e.w.ID)
	}
	again := "within ten minutes"
	if e.v.Order.Level >= feature.ExtraTurns {
		again = "as soon as it is ready"
	}
	return fmt.Sprintf("if the problem persists, fix it on the robot, which retries %s; to continue without this robot, run: starling rollout skip %s", again, e.w.ID)
}

// progress explains a robot that nothing prevents from reaching its target.
func (e *updateExplainer) progress() {
	sn, v, w, rep, code := e.sn, e.v, e.w, e.rep, e.rep.Cause().Code
	done := fmt.Sprintf("%d.%d%%", rep.Progress/10, rep.Progress%10)
	const importHint = "copy the release to the robot and run there: starling release import FILE.star"
	switch phase := rep.PhaseValue(); {
	case phase == member.Fetching && code == cause.PiecesUnavailable:
		e.as(model.ExplainDownloadPaused, "switch on a member that has the release, such as the laptop that shipped it, or "+importHint, "has downloaded %s of %s; %s", done, e.release, rep.Why())
	case phase == member.Fetching && code == cause.DownloadPaused:
		e.as(model.ExplainDownloadPaused, "wait until the download conditions of the plan and of robot.yaml are met (on the robot: starling condition show), or "+importHint, "has downloaded %s of %s; %s", done, e.release, rep.Why())
	case phase == member.Fetching:
		e.as(model.ExplainDownloading, watchHint, "is downloading %s (%s)", e.release, done)
	case phase == member.Armed && len(sn.unreadyPeers(v, w)) > 0:
		others := sn.unreadyPeers(v, w)
		e.as(model.ExplainGathering, fmt.Sprintf("wait until all robots of the group are ready or the install deadline has passed; to continue without %s, run: starling rollout skip %[1]s", others[0]),
			"is ready to activate %s and is waiting for the rest of its group (%s)", e.release, strings.Join(others, ", "))
	case phase == member.Armed:
		e.as(model.ExplainArmed, watchHint, "is waiting for a voter's permission to activate %s%s", e.release, e.because)
	case rep.Unlisted && e.course.Cause != rollout.InRollout && e.course.Cause != rollout.GoingBack && rep.Release.Ref() != e.course.Release:
		e.x.Target = nil // the rule depends on the counter of that release
		explainAs(e.x, model.ExplainUnknownRelease, unlistedHint, "%s", describeUnlisted(string(w.ID), rep))
	case e.course.Cause == rollout.Stay:
		e.as(model.ExplainStays, model.NoNextStep, "%s%s%s", rep.Describe(), stayReason(v.Order, rep.Component, running(rep), e.course.Reason), e.because)
	case e.course.Release.IsZero():
		e.as(model.ExplainBlocked, wording.FixHint(rep.Component), "runs %s, which was rolled back, and the swarm has no earlier release; the robot stays on it unless its previous software is usable", rep.Running.Describe(rep.Component))
	case v.Trust != nil && phase == member.Committed && !isListed(v, e.course.Release):
		e.as(model.ExplainUnknownRelease, "if operators have worked apart, an owner must run: starling key merge; otherwise ship a release",
			"cannot update to %s, because the owners' list of releases lacks it", e.target)
	case e.course.May == rollout.MayFetch:
		e.as(model.ExplainBatchNotOpen, watchHint, "is waiting to update to %s (phase %s): %s", e.target, rep.Phase, order.NameRobots(e.course.Reason, v.Roster))
	case takesTurns(v, w.Index) && sn.switchingVoter(v, w.Index) != "":
		e.as(model.ExplainUpdating, watchHint, "is waiting to update to %s: %s, and %s is updating now", e.target, oneAtATime, sn.switchingVoter(v, w.Index))
	default:
		e.as(model.ExplainUpdating, watchHint, "is updating to %s (phase %s, %s)%s", e.target, rep.Phase, order.NameRobots(e.course.Reason, v.Roster), e.because)
	}
}

func isListed(v *verified.View, release manifest.Ref) bool {
	_, listed := v.Trust.ReleaseByDigest(release.Digest)
	return listed
}

func describeUnhealthy(r *model.ReportView) string {
	if r.Component == fleetconfig.Component {
		return r.Describe() + ", with which a program is unhealthy"
	}
	return fmt.Sprintf("runs %s and is unhealthy", r.Running)
}

// stayReason returns the end of a sentence that explains why a robot keeps its current release.
func stayReason(o *order.Order, component string, runs manifest.Digest, reason string) string {
	c, r := o.Component(component), o.Rollout
	switch {
	case o.Quarantined(runs):
	case c != nil && !runs.IsZero() && c.Active.Digest == runs:
		return ", the active release"
	case r != nil && r.Component == component && !r.Status.Final() && r.Release.Digest == runs:
		return ", the release of this rollout"
	}
	return ": " + reason
}

// describeGate describes a robot's update lock, or returns "" if it is unlocked. Details
// of the lock are known only if w is the local robot.
func (sn *Snapshot) describeGate(w *model.NodeView, component string) string {
	if !w.Self {
		if rep := w.ReportOf(component); component == fleetconfig.Component && rep != nil && rep.Held && !w.Held {
			return "a program that must restart is stopped or is being updated"
		} else if w.Held && (component != fleetconfig.Component || rep != nil && rep.Held) {
			return "its update lock is locked"
		}
		return ""
	}
	if g, ok := sn.Gates[component]; ok && !g.Open {
		text := "its update lock is locked: " + g.Reason
		if !g.Next.IsZero() {
			text += fmt.Sprintf(" (for at most another %s)", g.Next.Sub(sn.Now).Round(time.Second))
		}
		return text
	}
	return ""
}

// unreadyPeers returns the robots that must switch together with w and have not reported that they
// are ready.
func (sn *Snapshot) unreadyPeers(v *verified.View, w *model.NodeView) []string {
	r := plans.OpenRollout(v)
	if r == nil || !r.Open.Has(int(w.Index)) {
		return nil
	}
	p := sn.Plans[r.Plan]
	if p == nil || !p.Choice.Together.Has(int(w.Index)) {
		return nil
	}
	var out member.Set
	for _, i := range r.Open.All() {
		h, _, heard := sn.Health.Newest(member.Index(i), r.Component)
		if !heard || h.Phase != member.Armed && h.Running != r.Release.Digest && h.Phase != member.Trial && h.Result != member.Failed {
			out = out.With(i)
		}
	}
	return v.MemberNames(out)
}
