package status

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/robot/assign"
	"github.com/starling-swarm/starling/node/internal/signed/plans"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/internal/wording"
	"github.com/starling-swarm/starling/node/model"
)

// Explain explains why the named node is or is not updating. If the name is empty, it explains the
// state of the last rollout. If the name is unknown, it returns nodeerr.ErrNoMember. The field
// sn.View must not be nil.
func (sn *Snapshot) Explain(node string) (*model.Explanation, error) {
	v := sn.View
	x := &model.Explanation{Schema: model.ExplainSchema, Time: sn.Now.UTC(), SeenBy: v.ID, Details: []string{}}
	if v.Order != nil && v.Order.Rollout != nil {
		x.Rollout = v.Order.Rollout.ID
	}
	if node == "" {
		sn.explainRollout(v, x)
		return x, nil
	}
	w, err := sn.NodeByID(member.ID(node))
	if err != nil {
		return nil, err
	}
	x.Node = w.ID
	sn.explainNode(v, w, x)
	if x.Until == "" {
		x.Until = sn.robotWaitEnd(v, w, x)
	}
	return x, nil
}

// explainAs sets the code, the next step and the text of x.
func explainAs(x *model.Explanation, code, next, format string, args ...any) {
	x.Code, x.Next, x.Text = code, next, fmt.Sprintf(format, args...)
}

func (sn *Snapshot) explainRollout(v *verified.View, x *model.Explanation) {
	if v.Order == nil {
		explainAs(x, "no_voters", noVotersHint(sn.Bootstrap), "%s", sn.Quorum().Text)
		return
	}
	text := sn.rolloutText(v)
	x.Details = sn.rolloutDetails(v)
	for _, e := range sn.equivocations(v) {
		x.Details = append(x.Details, e.Text)
	}
	q := sn.Quorum()
	r := v.Order.Rollout
	switch {
	case v.Alarm != "":
		explainAs(x, "alarm", recoverHint, "updates are suspended on this node: %s", v.Alarm)
	case v.Halted:
		explainAs(x, "halted", unfreezeHint, "updates are frozen (%s); %s", v.HaltReason, text)
	case r == nil:
		explainAs(x, "none", "starling ship PATH --version V", "%s", text)
	case !r.Status.Final() && !q.OK:
		explainAs(x, "no_quorum", quorumHint, "%s; the rollout cannot continue: %s", text, q.Text)
	default:
		next := rolloutHint(r) + furtherRollbackHint(v.Order)
		if missing, _ := sn.pendingRobots(v, r); missing.Count() > 0 && r.Status == order.Finished {
			only, _ := sn.participants(v, r)
			next = fmt.Sprintf("%s; to roll back, run: starling rollout rollback %d", catchUpHint(v, r, missing, only), r.ID)
		}
		if r.Status == order.Finished {
			next = cmp.Or(widespreadFailureHint(v.Order, sn.Nodes().Nodes, r.Component), next)
		}
		explainAs(x, r.Status.String(), next, "%s", text)
	}
}

// explainNode fills in x with the most important reason that applies to the member.
func (sn *Snapshot) explainNode(v *verified.View, w *model.NodeView, x *model.Explanation) {
	switch {
	case w.Revoked:
		explainAs(x, "revoked", model.NoNextStep, "%s is revoked: other members refuse its connections", w.ID)
	case w.RoleValue() != member.Robot:
		explainAs(x, "no_payload", model.NoNextStep, "%s is %s and runs no program", w.ID, describeRole(w.Role))
	case w.StateValue() == gossip.Left:
		explainAs(x, "off", "switch on the robot; it then updates automatically", "%s was shut down %s ago", w.ID, seconds(w.SinceSeconds))
	case w.Leaving:
		explainAs(x, "off", "switch on the robot again; it then updates automatically", "%s is shutting down", w.ID)
	case !w.Online():
		sn.explainUnreachable(w, x)
	case v.Alarm != "":
		explainAs(x, "alarm", recoverHint, "updates are suspended on %s: %s", w.ID, v.Alarm)
	case v.Halted || w.Halted:
		explainAs(x, "halted", unfreezeHint, "updates are frozen on %s: %s", w.ID, v.HaltReason)
	case v.Order == nil:
		explainAs(x, "no_voters", noVotersHint(sn.Bootstrap), "%s", sn.Quorum().Text)
	case w.TooOld:
		explainAs(x, "too_old", "update Starling on "+string(w.ID), "%s keeps its current release: its version of Starling does not support feature level %d", w.ID, v.Order.Level)
	default:
		if name := sn.componentOf(v, w); x.Node == "" {
			sn.explainUpdate(v, w, name, x)
		} else { // the explanation was requested for this robot
			sn.explainComponents(v, w, name, x)
		}
		sn.explainPermit(w, x)
	}
}

// explainComponents explains all components of a robot. The most urgent one fills in x, and the others
// become details. Among equally urgent components, main comes first.
func (sn *Snapshot) explainComponents(v *verified.View, w *model.NodeView, main string, x *model.Explanation) {
	names := []string{main}
	for i := range w.Reports {
		if name := w.Reports[i].Component; name != main {
			names = append(names, name)
		}
	}
	all := make([]model.Explanation, len(names))
	for i, name := range names {
		of, one := cmp.Or(sn.concurrentView(name), v), &all[i]
		one.SeenBy = x.SeenBy
		sn.explainUpdate(of, w, name, one)
		one.Until = sn.robotWaitEnd(of, w, one)
		if len(names) > 1 && one.Code != "no_component" { // that text names the component
			one.Text = name + ": " + one.Text
		}
	}
	if i := slices.Index(names, fleetconfig.Component); i >= 0 { // a robot is described by its programs first
		settings := all[i]
		all = append(slices.Delete(all, i, i+1), settings)
	}
	slices.SortStableFunc(all, func(a, b model.Explanation) int { return urgency(b.Code) - urgency(a.Code) })
	x.Code, x.Text, x.Next, x.Until = all[0].Code, all[0].Text, all[0].Next, all[0].Until
	for _, other := range all[1:] {
		if other.Until != "" {
			other.Text += "; waiting until " + other.Until
		}
		x.Details = append(x.Details, other.Text)
	}
}

// urgency ranks the code of a component's explanation: problems, then updates, then everything else.
func urgency(code string) int {
	switch code {
	case "ill":
		return 3
	case "failed", "stopped":
		return 2
	case "stays":
		return 0
	}
	return 1
}

func describeRole(role string) string {
	if role == member.Operator.String() {
		return "an operator's node"
	}
	return "a base station"
}

func (sn *Snapshot) explainUnreachable(w *model.NodeView, x *model.Explanation) {
	text := fmt.Sprintf("is unreachable from %s", x.SeenBy)
	if w.State != model.Unheard {
		text = fmt.Sprintf("has been unreachable from %s for %s", x.SeenBy, seconds(w.SinceSeconds))
	}
	next := "switch on the robot or check its network connection; it then updates automatically"
	if len(w.LostRelays) > 0 {
		text, next = text+": "+w.DescribeLostRelays(), lostRelayHint(w.LostRelays)+"; the robot then reconnects and updates automatically"
	}
	explainAs(x, "out_of_reach", next, "%s %s", w.ID, text)
}

const oneAtATime = "voters update one at a time"

// explainUpdate explains the update progress of one component on a reachable robot.
func (sn *Snapshot) explainUpdate(v *verified.View, w *model.NodeView, name string, x *model.Explanation) {
	rep := w.ReportOf(name)
	if rep == nil && w.Self && !sn.HasComponents {
		explainAs(x, "no_payload", "add the robot's components to its robot.yaml", "%s runs no program", w.ID)
		return
	}
	if rep == nil && len(w.Reports) > 0 {
		next, lacks := missingComponentHint, "has no component "+name
		if name == fleetconfig.Component {
			next, lacks = "update Starling on "+string(w.ID), "reports no settings: its version of Starling probably does not support them"
		}
		if r := v.Order.Rollout; r != nil && r.Component == name && !r.Status.Final() {
			next = fmt.Sprintf("%s; or, to continue without this robot, run: starling rollout skip %s", next, w.ID)
		}
		explainAs(x, "no_component", next, "%s %s", w.ID, lacks)
		return
	}
	if rep == nil {
		next := "on a voter or the operator's laptop, run: starling rollout explain " + string(w.ID)
		if sn.watchesSwarm() || v.IsVoter() {
			next = fmt.Sprintf("try again in a minute; if no report arrives, run on %s: sudo starling status", w.ID)
		}
		explainAs(x, "unknown", next, "the state of %s is unknown: %s has not received a report from it yet", w.ID, x.SeenBy)
		return
	}
	t := sn.course(v, w.Index, name, running(rep), plans.Reverted(rep.PhaseValue(), rep.ResultValue(), rep.Release.Ref().Digest))
	if t.Rule == assign.Pinned {
		explainAs(x, "pinned", fmt.Sprintf("to let the robot update, run: starling pin %s --clear", w.ID), "%s stays on %s because it is %s", w.ID, rep.Running.Describe(name), t.Reason)
		return
	}
	if why := sn.noVariant(w, name, t.Target); why != "" {
		explainAs(x, "no_variant", "build the release with a variant for this robot", "%s", why)
		return
	}
	if t.Cause == rollout.CatchingUp {
		swarm := plans.SwarmOf(v, sn.Selections)
		if _, a := swarm.NextIntermediate(t.Release, sn.refOf(running(rep)), verified.MaxIntermediate, sn.Release); a.Rule == assign.NoUpgradePath {
			explainAs(x, "no_upgrade_path", "ship a release that can be installed over the robot's release", "%s cannot update: %s", w.ID, a.Reason)
			return
		}
	}
	if leftCrashLoop(rep) {
		recovered := *rep
		recovered.Result, recovered.Reason, recovered.ReasonCause = member.Good.String(), "", nil
		rep = &recovered
	}
	to, release := model.ReleaseByRef(name, t.Release).Describe(name), rep.Release.Describe(name)
	gate := sn.describeGate(w, name)
	var open uint64
	if r := plans.OpenRollout(v); r != nil && r.Status != order.RollingOff && rep.Release.Ref().Digest == r.Release.Digest {
		open = r.ID
	}
	wait := "starling watch"
	because, code := "", rep.Cause().Code
	if rep.Reason != "" {
		because = ": " + rep.Why()
	}
	progress := fmt.Sprintf("%d.%d%%", rep.Progress/10, rep.Progress%10)
	switch phase := rep.PhaseValue(); {
	case code == cause.AwaitsSecrets:
		explainAs(x, "deferred", "encrypt the secrets for this robot: starling config apply", "%s has not started %s: it is %s", w.ID, name, rep.Why())
	case rep.DescribeProblem() != "" && rep.Program.Failing() && phase != member.Trial && phase != member.Reverting &&
		(rep.Program != member.ProgramUnhealthy || !unhealthy(rep)):
		kind, next := "ill", restartHint(w, rep)+unhealthyHint(v.Order, w.ID, name, running(rep))
		if rep.ResultValue() == member.Failed && !unhealthy(rep) { // both releases fail
			kind, next = "failed", repairHint(w.ID, open)
		}
		explainAs(x, kind, next, "%s %s", w.ID, rep.DescribeProblem())
	case unhealthy(rep) && !rep.Program.NotRunning():
		explainAs(x, "ill", restartHint(w, rep)+unhealthyHint(v.Order, w.ID, name, running(rep)), "%s %s%s", w.ID, describeUnhealthy(rep), because)
	case phase == member.Reverting && gate != "":
		explainAs(x, "gate_closed", "wait until the update lock is unlocked (see: starling lock show); to roll back now, run on the robot: starling rollback --local", "%s %s and is waiting to roll back: %s", w.ID, rep.Describe(), gate+because)
	case rep.ResultValue() == member.Failed && t.May == rollout.MayArm && rep.Release.Ref().Digest == t.Release.Digest:
		explainAs(x, "failed", repairHint(w.ID, open), "%s failed to update to %s and %s%s", w.ID, release, rep.Describe(), because)
	case rep.ResultValue() == member.Failed:
		explainAs(x, "failed", logsHint(w.ID, name), "%s failed to update to %s and %s%s", w.ID, release, rep.Describe(), because)
	case code == cause.SettingsAwaitStart:
		explainAs(x, "stopped", "start the program again when it is safe; until then the robot does not change its settings", "%s %s; %s", w.ID, rep.Describe(), rep.Why())
	case code.ManualStop():
		explainAs(x, "stopped", "start the program again when it is safe; until then the robot does not update, and a trial is suspended", "%s is not running %s: the program was stopped %s", w.ID, name, wording.DescribeStop(rep.Cause()))
	case phase == member.Reverting:
		explainAs(x, "reverting", wait, "%s is rolling back from %s%s", w.ID, release, because)
	case rep.TrialWaits():
		explainAs(x, "deferred", "if the problem persists, fix it on the robot, which retries automatically and then continues its trial; to roll back, run: starling rollback",
			"%s cannot start %s%s", w.ID, release, because)
	case phase == member.Trial && rep.Program.NotRunning():
		explainAs(x, "trial", wait, "%s is in its trial (health check period) and %s", w.ID, rep.DescribeProblem())
	case phase == member.Trial:
		explainAs(x, "trial", wait, "%s runs %s on trial (health check in progress)", w.ID, release)
	case code.BlockedByWindow():
		explainWindow(x, w.ID, rep)
	case gate != "" && t.Cause != rollout.Stay:
		explainAs(x, "gate_closed", "wait until the update lock is unlocked (the robot counts as busy, not as failed); for details, run on the robot: starling lock show", "%s is waiting to update to %s: %s", w.ID, to, gate)
	case rep.ResultValue() == member.Deferred && code == cause.NoInodes:
		explainAs(x, "deferred", freeInodesHint, "%s is deferred%s", w.ID, because)
	case rep.ResultValue() == member.Deferred && code == cause.NoDiskSpace:
		explainAs(x, "deferred", freeSpaceHint, "%s is deferred%s", w.ID, because)
	case code == cause.MissingPackages:
		explainAs(x, "deferred", fmt.Sprintf("install the packages on the robot, which then updates by itself; to list them, run: starling node show %s", w.ID), "%s is deferred%s", w.ID, because)
	case code == cause.AwaitsProgram:
		explainAs(x, "deferred", fmt.Sprintf("if that release does not work on this robot, retry it (starling node retry %s), or keep the robot on its release, so that it gets only the settings: starling pin %[1]s", w.ID),
			"%s has not switched to %s: it %s", w.ID, to, rep.Why())
	case code == cause.Inconclusive:
		explainAs(x, "deferred", "the robot tries again within an hour; to find out why its program fails, run: starling logs "+string(w.ID),
			"%s has rolled back %s, which does not count as a failure: its program %s", w.ID, release, rep.Why())
	case rep.ResultValue() == member.Deferred && code == cause.AwaitsComponent:
		explainAs(x, "deferred", dependencyHint, "%s is deferred: it %s", w.ID, rep.Why())
	case rep.ResultValue() == member.Deferred && code == cause.MissingComponent:
		explainAs(x, "deferred", missingComponentHint, "%s cannot install %s: it %s", w.ID, to, rep.Why())
	case rep.ResultValue() == member.Deferred && code == cause.AwaitsQuorum:
		explainAs(x, "deferred", quorumHint, "%s is ready and %s", w.ID, rep.Why())
	case rep.ResultValue() == member.Deferred:
		again := "within ten minutes"
		if v.Order.Level >= feature.ExtraTurns {
			again = "as soon as it is ready"
		}
		explainAs(x, "deferred", fmt.Sprintf("if the problem persists, fix it on the robot, which retries %s; to continue without this robot, run: starling rollout skip %s", again, w.ID), "%s is deferred%s", w.ID, because)
	case phase == member.Fetching && code == cause.PiecesUnavailable:
		explainAs(x, "fetch_waits", "switch on a member that has the release, such as the laptop that shipped it, or copy the release to the robot and run there: starling release import FILE.star",
			"%s has downloaded %s of %s; %s", w.ID, progress, release, rep.Why())
	case phase == member.Fetching && code == cause.DownloadPaused:
		explainAs(x, "fetch_waits", "wait until the download conditions of the plan and of robot.yaml are met (on the robot: starling condition show), or copy the release to the robot and run there: starling release import FILE.star",
			"%s has downloaded %s of %s; %s", w.ID, progress, release, rep.Why())
	case phase == member.Fetching:
		explainAs(x, "fetching", wait, "%s is downloading %s (%s)", w.ID, release, progress)
	case phase == member.Armed && len(sn.unreadyPeers(v, w)) > 0:
		others := sn.unreadyPeers(v, w)
		explainAs(x, "gathering", fmt.Sprintf("wait until all robots of the group are ready or the install deadline has passed; to continue without %s, run: starling rollout skip %[1]s", others[0]),
			"%s is ready to activate %s and is waiting for the rest of its group (%s)", w.ID, release, strings.Join(others, ", "))
	case phase == member.Armed:
		explainAs(x, "armed", wait, "%s is waiting for a voter's permission to activate %s%s", w.ID, release, because)
	case t.Cause == rollout.Stay:
		explainAs(x, "stays", model.NoNextStep, "%s %s%s%s", w.ID, rep.Describe(), stayReason(v.Order, name, running(rep), t.Reason), because)
	case t.Rule == assign.Withdrawn:
		explainAs(x, "stays", wording.FixHint(name), "%s cannot switch to %s, because the owners have withdrawn that release", w.ID, to)
	case t.Rule == assign.Blocked:
		explainAs(x, "blocked", "to decide about the discarded rollback, run: starling status", "%s may refuse %s: %s", w.ID, to, t.Reason)
	case t.May == rollout.MayFetch:
		explainAs(x, "batch_not_open", wait, "%s is waiting to update to %s (phase %s): %s", w.ID, to, rep.Phase, order.NameRobots(t.Reason, v.Roster))
	case takesTurns(v, w.Index) && sn.switchingVoter(v, w.Index) != "":
		explainAs(x, "moving", wait, "%s is waiting to update to %s: %s, and %s is updating now", w.ID, to, oneAtATime, sn.switchingVoter(v, w.Index))
	default:
		explainAs(x, "moving", wait, "%s is updating to %s (phase %s, %s)%s", w.ID, to, rep.Phase, order.NameRobots(t.Reason, v.Roster), because)
	}
}

// course returns where a component of a robot heads, given the release that it runs. See assign.Standing.
func (sn *Snapshot) course(v *verified.View, robot member.Index, component string, runs, reverted manifest.Digest) assign.Course {
	swarm := plans.SwarmOf(v, sn.Selections)
	st := plans.StandingOf(v, v.Roster.At(robot), component, sn.refOf(runs), reverted)
	st.Refuses = v.Split.RefusedBy(member.ID(v.NameOf(robot)))
	return swarm.Course(st)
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

// componentOf returns the component to explain. If the order has a rollout, this is the rollout's
// component. Otherwise it is the first component that the robot reports.
func (sn *Snapshot) componentOf(v *verified.View, w *model.NodeView) string {
	switch {
	case v.Order.Rollout != nil:
		return v.Order.Rollout.Component
	case len(w.Reports) > 0:
		return w.Reports[0].Component
	}
	return manifest.DefaultComponent
}

// noVariant returns an explanation if the robot's target release has no variant for that robot. If
// a variant exists, or if this node does not have the release document, it returns "".
func (sn *Snapshot) noVariant(w *model.NodeView, component string, t rollout.Target) string {
	rel := sn.Release(t.Release.Digest)
	if t.Cause == rollout.Stay || rel == nil || rel.For(w.Labels) != nil {
		return ""
	}
	has := lists.Map(rel.Variants, func(v manifest.Variant) string { return v.Name })
	labels := lists.Map(slices.Sorted(maps.Keys(w.Labels)), func(key string) string { return key + "=" + w.Labels[key] })
	return fmt.Sprintf("%s keeps its current release: no variant of %s %s (%s) matches its labels (%s)", w.ID, component, rel.Version, strings.Join(has, ", "), strings.Join(labels, ", "))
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

// refOf returns the full reference of a release, or only its digest if this node does not have the
// release document.
func (sn *Snapshot) refOf(d manifest.Digest) manifest.Ref {
	if rel := sn.Release(d); rel != nil {
		return rel.Ref()
	}
	return manifest.Ref{Digest: d}
}
