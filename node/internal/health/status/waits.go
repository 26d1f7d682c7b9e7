package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/signed/plans"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/internal/wording"
	"github.com/starling-swarm/starling/node/model"
)

const (
	untilUnfrozen = "an operator runs: starling freeze --clear"
	untilQuorum   = "enough voters are online, or an operator runs: starling voters set laptop"
	untilTurnEnds = "each robot has passed or failed its health check"
)

// waits returns what the updates of each component are waiting for.
func (sn *Snapshot) waits(v *verified.View) (out []model.Wait) {
	if v.Order == nil || v.Roster == nil {
		return nil
	}
	for _, c := range v.Order.Components {
		if w := sn.waitOf(v, c.Name); w.Reason != "" {
			out = append(out, w)
		}
	}
	return out
}

// waitOf returns what the update of a component is waiting for. Reason is empty if nothing waits.
func (sn *Snapshot) waitOf(v *verified.View, component string) model.Wait {
	v = cmp.Or(sn.concurrentView(component), v)
	var w model.Wait
	if r := v.Order.Rollout; r != nil && r.Component == component && !r.Status.Final() && r.Status != order.RollingOff {
		w = sn.rolloutWait(v, r)
	} else {
		w = sn.switchWait(v, component)
	}
	w.Component = component
	return w
}

// rolloutWait describes the wait of a rollout that is running or held.
func (sn *Snapshot) rolloutWait(v *verified.View, r *order.Rollout) model.Wait {
	p := sn.Plans[r.Plan]
	switch q := sn.Quorum(); {
	case v.Alarm != "":
		return model.Wait{Reason: "updates are suspended", Until: "an operator runs: starling recover"}
	case v.Halted:
		return model.Wait{Reason: "updates are frozen", Until: untilUnfrozen}
	case !q.OK && !q.TakesTurns:
		return model.Wait{Reason: fmt.Sprintf("no quorum: %d of %d voters reachable, %d needed", q.Alive, len(q.Voters), q.Need), Until: untilQuorum}
	case r.Status == order.Held:
		state := "held"
		if r.Code().IsPause() {
			state = "paused"
		}
		return model.Wait{Reason: "the rollout is " + state, Until: "an operator resumes it or rolls it back"}
	case p != nil && waitsForWindow(r):
		return windowWait(v, r, p)
	case r.Stage == order.Sim || r.Stage == order.HIL:
		w := model.Wait{Reason: "the plan requires a signed test result", Until: "the result is submitted, or the plan expires"}
		if p != nil {
			w.Ends = time.Unix(p.Expires, 0).UTC()
		}
		return w
	case p == nil || r.Stage < order.Canary:
		return model.Wait{}
	case r.Open.Count() > 0:
		return batchWait(v, r, p)
	case r.Code() == cause.RolloutAwaitsInterrupted:
		return model.Wait{Reason: "a robot's trial was interrupted", Until: "it is online and passes its trial, or an operator runs: starling rollout skip ROBOT"}
	case awaitsOffline(r):
		return model.Wait{Reason: "the robots of this stage are offline", Until: "a robot is switched on, or an operator runs: starling rollout skip ROBOT"}
	case r.Reason != "": // the order names the robots and the end of the wait
		return model.Wait{Reason: "no robot of this stage has updated yet", Until: "a deferred robot is ready, the plan expires, or an operator runs: starling rollout skip ROBOT"}
	case r.Opened.Count() == 0:
		return cmp.Or(sn.earlierUpdateWait(v, r, p), model.Wait{Reason: "no batch has started yet", Until: "robots are available, and no other rollout is updating robots"})
	}
	return cmp.Or(sn.stageWait(v, r, p), sn.earlierUpdateWait(v, r, p))
}

// earlierUpdateWait describes the robots that are still switching to or from another release than that of r, or
// returns the zero value. They count against the size of r's next batch, even if they take no part in r.
func (sn *Snapshot) earlierUpdateWait(v *verified.View, r *order.Rollout, p *rollout.Plan) model.Wait {
	var robots []string
	for _, h := range sn.Health.All() {
		inFlight := h.Phase == member.Armed || h.Phase == member.Trial || h.Phase == member.Reverting
		if !inFlight || h.Health.Release == r.Release.Digest || h.Leaving || h.Result == member.Failed || h.Result == member.Deferred {
			continue
		}
		why := "its health check is in progress"
		switch _, at := sn.Health.LastHeard(h.Robot); {
		case sn.Now.Sub(at) >= time.Duration(p.SilenceDeadlineSeconds)*time.Second && !sn.isOnline(v, h.Robot):
			continue
		case !sn.isOnline(v, h.Robot):
			why = "it is offline"
		case h.Held:
			why = "its update lock is locked"
		case h.Phase == member.Armed:
			why = "it is about to activate it"
		case h.Phase == member.Reverting:
			why = "it is rolling back"
		}
		robots = append(robots, fmt.Sprintf("%s (%s %s: %s)", v.NameOf(h.Robot), h.Component, releaseOf(v, h.Component, h.Health.Release), why))
	}
	if len(robots) == 0 {
		return model.Wait{}
	}
	return model.Wait{Reason: "an earlier update has not ended on " + nameList(robots), Until: "it ends, or the --silence-deadline of its rollout has passed"}
}

func batchWait(v *verified.View, r *order.Rollout, p *rollout.Plan) model.Wait {
	return model.Wait{
		Reason: fmt.Sprintf("batch %d is updating (%s)", r.Batch, nameList(v.MemberNames(r.Open))),
		Until: fmt.Sprintf("each robot has been healthy for %s (a robot that has not activated the release within %s is deferred)",
			duration(uint64(p.MinHealthySeconds)), duration(uint64(p.InstallDeadlineSeconds))),
	}
}

// stageWait describes the wait of a stage whose batches are over: for its soak time, or for deferred
// robots.
func (sn *Snapshot) stageWait(v *verified.View, r *order.Rollout, p *rollout.Plan) model.Wait {
	g := plans.GateOf(p, r.Stage)
	if g == nil {
		return model.Wait{}
	}
	var deferred []string
	var left, sum time.Duration
	soaking, steady := 0, !p.Choice.InUse // steady: the soak time passes as fast as the clock
	for _, i := range r.Opened.All() {
		h, at, heard := sn.Health.Newest(member.Index(i), r.Component)
		switch {
		case !heard:
			steady = false
		case hasCommitted(&h, r):
			healthy := time.Duration(h.HealthyBefore()+h.Healthy)*time.Second + sn.Now.Sub(at)
			left, sum, soaking = max(left, time.Duration(g.SoakSeconds)*time.Second-healthy), sum+healthy, soaking+1
			steady = steady && sn.isOnline(v, h.Robot) && !h.Program().NotRunning() && !h.Program().Failing()
		case h.Result != member.Failed:
			deferred = append(deferred, v.NameOf(h.Robot))
		}
	}
	if soaking > 0 {
		left = max(left, (time.Duration(g.ExposureSeconds)*time.Second-sum)/time.Duration(soaking))
	}
	if len(deferred) > 0 && (soaking == 0 || left <= 0) {
		return model.Wait{Reason: "deferred: " + nameList(deferred), Until: "the deferred robots are ready, the plan expires, or an operator runs: starling rollout skip ROBOT"}
	}
	if g.SoakSeconds == 0 && g.ExposureSeconds == 0 {
		return model.Wait{}
	}
	w := model.Wait{Reason: soakName(r.Stage), Until: "each updated robot has been healthy for " + duration(uint64(g.SoakSeconds))}
	if g.ExposureSeconds > 0 {
		w.Until += ", and the total over all robots has reached " + duration(g.ExposureSeconds)
	}
	if p.Choice.InUse {
		w.Until += ", counting only the time in which a robot is working"
	}
	if steady && left > 0 {
		w.Ends = sn.Now.Add(left).UTC().Truncate(time.Second)
	}
	return w
}

// switchWait describes the online robots that switch outside a batch: to leave a release that was
// rolled back, or to catch up.
func (sn *Snapshot) switchWait(v *verified.View, component string) model.Wait {
	var switching, voters, others, locked, stopped, outside []string
	rollingBack := map[string]bool{}
	r := v.Order.Rollout
	rollback := r != nil && r.Component == component && r.Status == order.RollingOff
	for _, h := range sn.Health.All() {
		m := v.Roster.At(h.Robot)
		if h.Component != component || m == nil || m.Revoked || h.Leaving || !sn.isOnline(v, h.Robot) {
			continue
		}
		name, voter := string(m.ID), takesTurns(v, h.Robot)
		t := sn.course(v, h.Robot, component, h.Running, plans.ReportedAttempt(&h.Health), leftByHand(&h.Health))
		rollingBack[name] = rollback || h.Phase == member.Reverting || t.Cause == rollout.GoingBack
		if h.Phase == member.Trial || h.Phase == member.Reverting && !h.Held {
			if voter {
				switching = append(switching, name)
			} else {
				others = append(others, name)
			}
			continue
		}
		switch rel := sn.Release(t.Release.Digest); {
		case !t.Switches() || h.Running.IsZero() || rel != nil && rel.For(m.Labels) == nil:
		case h.Result == member.Failed && h.Health.Release == t.Release.Digest: // it has a warning
		case h.Cause().Code == cause.LeftEarlier: // it does not switch
		case h.Program() == member.ProgramStopped:
			stopped = append(stopped, name)
		case h.Cause().Code.UnusableWindow(): // it has a warning
		case h.Cause().Code == cause.OutsideWindow:
			outside = append(outside, name)
		case h.Held:
			locked = append(locked, name)
		case h.Result == member.Deferred: // its explanation names the cause
		case voter:
			voters = append(voters, name)
		default:
			others = append(others, name)
		}
	}
	switch {
	case len(voters) > 0 && !sn.Quorum().OK:
		if stuck := slices.DeleteFunc(slices.Clone(voters), func(name string) bool { return rollingBack[name] }); len(stuck) > 0 {
			return model.Wait{Reason: "no quorum, so these voters cannot update: " + nameList(stuck), Until: untilQuorum}
		}
		return busyWait(slices.Concat(switching, voters, others), rollingBack)
	case len(voters) > 0:
		return model.Wait{Reason: describeTurns(switching, voters), Until: untilTurnEnds}
	case len(switching)+len(others) > 0:
		return busyWait(slices.Concat(switching, others), rollingBack)
	case len(outside) > 0 && len(locked)+len(stopped) == 0:
		return model.Wait{Reason: "outside the update window: " + nameList(outside), Until: untilWindowOpens}
	}
	return sn.blockedWait(v, component, locked, stopped)
}

// busyWait describes robots that are updating or rolling back.
func busyWait(robots []string, rollingBack map[string]bool) model.Wait {
	back := lists.Filter(robots, func(name string) bool { return rollingBack[name] })
	forward := lists.Filter(robots, func(name string) bool { return !rollingBack[name] })
	switch {
	case len(back) == 0:
		return model.Wait{Reason: "still updating: " + nameList(forward), Until: untilTurnEnds}
	case len(forward) == 0:
		return model.Wait{Reason: "still rolling back: " + nameList(back), Until: "each robot runs its rollback target"}
	}
	return model.Wait{Reason: "still updating: " + nameList(forward) + "; still rolling back: " + nameList(back), Until: "each robot has finished"}
}

// blockedWait describes the robots that cannot switch, because their update lock is closed or their
// program was stopped manually.
func (sn *Snapshot) blockedWait(v *verified.View, component string, locked, stopped []string) model.Wait {
	var reasons, ends []string
	if len(locked) > 0 {
		reasons, ends = append(reasons, "the update lock is locked on "+nameList(locked)), append(ends, "the lock is released")
	}
	if len(stopped) > 0 {
		reasons, ends = append(reasons, "the program was stopped manually on "+nameList(stopped)), append(ends, "the program is started")
	}
	w := model.Wait{Reason: strings.Join(reasons, ", and "), Until: strings.Join(ends, ", and ")}
	if r := v.Order.Rollout; w.Reason != "" && r != nil && r.Component == component && r.Status == order.RollingOff {
		limit := "the plan's --silence-deadline"
		if p := sn.Plans[r.Plan]; p != nil {
			limit = duration(uint64(p.SilenceDeadlineSeconds))
		}
		w.Until += ", or the rollback has lasted " + limit + " (these robots then roll back later)"
	}
	return w
}

// describeTurns names the voter that is switching and those that come next. Their order is not fixed:
// the first voter to repeat its request gets the next turn.
func describeTurns(switching, waiting []string) string {
	turns := "next: " + nameList(waiting)
	if len(switching) > 0 {
		turns = nameList(switching) + " now, then " + nameList(waiting)
	}
	if len(waiting) > 1 {
		turns += " in any order"
	}
	return oneAtATime + " to keep the quorum (" + turns + ")"
}

// takesTurns reports whether a robot must wait for the other voters before it switches.
func takesTurns(v *verified.View, robot member.Index) bool {
	return v.Electorate != nil && len(v.Electorate.Voters) > 1 && v.Electorate.Has(robot)
}

// switchingVoter returns the name of a voter other than except that is between two releases, or "".
func (sn *Snapshot) switchingVoter(v *verified.View, except member.Index) string {
	for _, h := range sn.Health.All() {
		if h.Robot != except && takesTurns(v, h.Robot) && !h.Leaving && (h.Phase == member.Trial || h.Phase == member.Reverting) {
			return v.NameOf(h.Robot)
		}
	}
	return ""
}

func (sn *Snapshot) isOnline(v *verified.View, i member.Index) bool {
	g, heard := sn.Members[i]
	return i == v.Self || heard && g.State <= gossip.Suspect
}

// robotWaitEnd returns what ends the wait that x explains, or "" if the robot is not waiting.
func (sn *Snapshot) robotWaitEnd(v *verified.View, w *model.NodeView, x *model.Explanation) string {
	var p *rollout.Plan
	if r := plans.OpenRollout(v); r != nil {
		p = sn.Plans[r.Plan]
	}
	switch x.CodeValue() {
	case model.ExplainShutDown, model.ExplainUnreachable:
		return "the robot is online again"
	case model.ExplainFrozen:
		return untilUnfrozen
	case model.ExplainPinned:
		return "the pin is cleared or expires"
	case model.ExplainLocked:
		return "the update lock is unlocked"
	case model.ExplainStopped:
		return "the program is started, or the robot reboots"
	case model.ExplainDeferred, model.ExplainWindowUnusable:
		return "this cause is resolved (the robot then continues automatically)"
	case model.ExplainDownloadPaused:
		return "this cause is resolved (the download then continues automatically)"
	case model.ExplainGathering:
		return "the other robots are ready, or are deferred"
	case model.ExplainArmed:
		return "a voter grants permission (the robot retries at least once a minute)"
	case model.ExplainBatchNotOpen:
		if r := plans.OpenRollout(v); r != nil {
			if wait := sn.rolloutWait(v, r); wait.Reason != "" {
				return "its batch starts. State of the rollout: " + wait.String()
			}
		}
		return "its batch starts"
	case model.ExplainTrial:
		if p != nil && w.Runs(p.Component, p.Release.Digest) {
			return fmt.Sprintf("the program has been healthy for %s (otherwise the robot rolls back within %s)",
				duration(uint64(p.MinHealthySeconds)), duration(uint64(p.HealthyDeadlineSeconds)))
		}
		return "the program has passed or failed its health check"
	case model.ExplainUpdating:
		if other := sn.switchingVoter(v, w.Index); other != "" && takesTurns(v, w.Index) {
			return other + " has passed or failed its health check"
		}
	}
	return ""
}

func nameList(names []string) string { return human.JoinFirst(names, wording.MaxNamed, ", ") }

func duration(seconds uint64) string {
	return human.FormatDuration(time.Duration(seconds) * time.Second)
}
