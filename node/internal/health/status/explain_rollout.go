package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/signed/plans"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/internal/wording"
	"github.com/starling-swarm/starling/node/model"
)

// rolloutDetails returns sentences that add to the order's summary of the rollout: a voter's view
// of the stage gate, the soak progress, and what each blocking robot is waiting for.
func (sn *Snapshot) rolloutDetails(v *verified.View) []string {
	out := sn.voterDetails(v)
	if v.Order == nil || v.Order.Rollout == nil || v.Roster == nil {
		return out
	}
	r := v.Order.Rollout
	p := sn.Plans[r.Plan]
	if p != nil && !r.Status.Final() && r.Status != order.RollingOff {
		if line := sn.soakProgress(v, r, p); line != "" {
			out = append(out, line)
		}
	}
	if w := sn.waitOf(v, r.Component); w.Reason != "" {
		out = append(out, w.String())
	}
	if t := sn.PlanLimits; t != nil {
		out = append(out, t.Text)
	}
	if sn.State == nil { // the details of a voter cover all rollouts
		for _, b := range sn.concurrent() {
			out = append(out, "concurrent: "+b.Text)
		}
	}
	of := r.Opened
	if missing, known := sn.pendingRobots(v, r); known {
		of = missing
		for _, h := range sn.Health.All() { // the reason of the rollout may not name their causes in full
			failed := h.Result == member.Failed && h.Health.Release == r.Release.Digest
			if h.Component == r.Component && (failed || h.Program().Failing()) && sn.isOnline(v, h.Robot) {
				of = of.With(int(h.Robot))
			}
		}
	}
	way := sn.explainBlockers(v, r, p, sn.Nodes().Nodes, of)
	for _, x := range way[:min(len(way), wording.MaxNamed)] {
		out = append(out, x.Text)
	}
	if more := len(way) - wording.MaxNamed; more > 0 {
		out = append(out, fmt.Sprintf("and %d more; to list all robots, run: starling node ls", more))
	}
	return out
}

// voterDetails returns the details from the replicated state. The result is empty unless this node
// is a voter.
func (sn *Snapshot) voterDetails(v *verified.View) []string {
	out := []string{}
	if sn.State == nil || v.Order == nil || v.Order.Rollout == nil {
		return out
	}
	for i, line := range sn.State.ExplainState() {
		if i > 0 { // the first line repeats rollout.Explain
			out = append(out, sn.withFullQuote(v, v.Order.Rollout.Component, v.Order.Rollout.Why(v.Roster).Cause(), order.NameRobots(line, v.Roster)))
		}
	}
	return out
}

// soakProgress compares the healthy time in the updated robots' latest reports with the soak time
// of the current stage. It returns "" if the stage has no soak time or no robot has committed the
// release. An example:
//
//	canary soak: 1 of 2 robots healthy for 1m (r04: 34s so far); total soak time 1m34s of 10m
func (sn *Snapshot) soakProgress(v *verified.View, r *order.Rollout, p *rollout.Plan) string {
	g := plans.GateOf(p, r.Stage)
	if g == nil || (g.SoakSeconds == 0 && g.ExposureSeconds == 0) {
		return ""
	}
	type robot struct {
		name    string
		healthy uint32
	}
	var run, short []robot
	var sum uint64
	for _, i := range r.Opened.All() {
		m := v.Roster.At(member.Index(i))
		h, _, ok := sn.Health.Newest(member.Index(i), r.Component)
		if m == nil || m.Labels["role"] == "hil" || !ok || !hasCommitted(&h, r) || h.Program().NotRunning() {
			continue
		}
		healthy := h.HealthyBefore() + h.Healthy
		run, sum = append(run, robot{string(m.ID), healthy}), sum+uint64(healthy)
		if healthy < g.SoakSeconds {
			short = append(short, run[len(run)-1])
		}
	}
	if len(run) == 0 {
		return ""
	}
	slices.SortStableFunc(short, func(a, b robot) int { return cmp.Compare(a.healthy, b.healthy) })
	names := lists.Map(short[:min(len(short), wording.MaxNamed)], func(s robot) string { return s.name + ": " + seconds(int64(s.healthy)) + " so far" })
	text := fmt.Sprintf("%s: %d of %s healthy for %s", soakName(r.Stage), len(run)-len(short), human.Count(len(run), "robot"), seconds(int64(g.SoakSeconds)))
	if len(names) > 0 {
		text += " (" + strings.Join(names, ", ") + ")"
	}
	if g.ExposureSeconds > 0 {
		text += fmt.Sprintf("; total soak time %s of %s", seconds(int64(sum)), seconds(int64(g.ExposureSeconds)))
	}
	if p.Choice.InUse {
		text += "; only the time in which a robot is working counts"
	}
	return text
}

// hasCommitted reports whether a robot's report shows the rollout's release as committed.
func hasCommitted(h *member.Report, r *order.Rollout) bool {
	return h.Running == r.Release.Digest && h.Phase != member.Trial && h.Phase != member.Reverting
}

// explainBlockers explains why robots are blocking the rollout. It considers only the robots in the
// given set. A robot gets an explanation if it has not reached its target release, or if it reports
// a problem with that release.
func (sn *Snapshot) explainBlockers(v *verified.View, r *order.Rollout, p *rollout.Plan, all []model.NodeView, of member.Set) []model.Explanation {
	if v.Halted || v.Alarm != "" {
		return nil // the freeze or the alarm is the reason for all robots
	}
	var out []model.Explanation
	for i := range all {
		w := &all[i]
		if !of.Has(int(w.Index)) || w.Revoked {
			continue
		}
		x := model.Explanation{SeenBy: v.ID}
		sn.explainNode(v, w, &x)
		switch {
		case x.CodeValue() == model.ExplainStays && !reportsProblem(w, r.Component):
			continue
		case r.Status == order.Running && p != nil && silentInUpdate(w, r, p):
			x.Text += sn.describeSilenceDeadline(v, r, p, all)
			if v.Order.Level >= feature.SkipOfflineUpdate {
				x.Next += "; if it is lost and the release is not at fault, run: starling rollout skip " + string(w.ID)
			}
		case r.Open.Has(int(w.Index)) && r.Status == order.Running && stallsBatch(&x):
			x.Text += describeBatchTimeout(p, w)
		}
		out = append(out, x)
	}
	return out
}

// stallsBatch reports whether x describes a robot that cannot make progress, so that its batch
// waits for a timeout.
func stallsBatch(x *model.Explanation) bool {
	return x.CodeValue() == model.ExplainShutDown || x.CodeValue() == model.ExplainUnreachable || x.CodeValue() == model.ExplainNoComponent
}

// reportsProblem reports whether a robot's report for the component names a problem.
func reportsProblem(w *model.NodeView, component string) bool {
	rep := w.ReportOf(component)
	return rep != nil && rep.Reason != ""
}

// silentInUpdate reports whether a robot went offline in the middle of its switch to r's release, without
// announcing a shutdown. The silence deadline then applies to it instead of the install deadline.
func silentInUpdate(w *model.NodeView, r *order.Rollout, p *rollout.Plan) bool {
	rep := w.ReportOf(r.Component)
	if w.Online() || w.Leaving || w.Revoked || rep == nil || rep.Release.Ref().Digest != r.Release.Digest || !r.Opened.Has(int(w.Index)) {
		return false
	}
	switching := rep.PhaseValue() == member.Trial || rep.PhaseValue() == member.Armed && !p.Choice.Together.Has(int(w.Index))
	return switching && rep.ResultValue() != member.Failed && (rep.ResultValue() != member.Deferred || p.HoldsOnSilence())
}

// describeSilenceDeadline describes what happens if the robots for which silentInUpdate is true stay offline.
func (sn *Snapshot) describeSilenceDeadline(v *verified.View, r *order.Rollout, p *rollout.Plan, all []model.NodeView) string {
	if p.HoldsOnSilence() {
		return "; its update was interrupted, and the stage waits until it is online"
	}
	text := fmt.Sprintf("; it was updating, so it counts as failed at most %s after its last report", duration(uint64(p.SilenceDeadlineSeconds)))
	s := cmp.Or(sn.State, sn.StateCopy)
	if s == nil || s.Generation != v.Order.Generation || s.OrderIndex < v.Order.Index {
		return text
	}
	var silent member.Set
	for i := range all {
		if silentInUpdate(&all[i], r, p) {
			silent = silent.With(int(all[i].Index))
		}
	}
	switch status, known := s.StatusIfLost(r.ID, silent); {
	case !known:
		return text
	case status == order.RollingOff:
		return text + ", and " + r.Release.Version + " is then rolled back and blocked"
	case status == order.Held:
		return text + ", and the rollout is then held"
	}
	return text + ", which the plan tolerates"
}

// describeBatchTimeout describes how long the batch waits for a robot that has not begun to switch.
func describeBatchTimeout(p *rollout.Plan, w *model.NodeView) string {
	if p == nil {
		return "; the batch is waiting for this robot"
	}
	waits := p.SecondsWaitedFor(w.Index)
	if rep := w.ReportOf(p.Component); rep != nil && rep.Release != nil && rep.Release.Digest == p.Release.Digest {
		waits = p.InstallDeadlineSeconds
	}
	return fmt.Sprintf("; the batch waits up to %s, then continues without this robot", seconds(int64(waits)))
}

// soakName returns "canary soak", "wave soak" or "final soak".
func soakName(stage order.Stage) string {
	if stage == order.Soak {
		return "final soak"
	}
	return stage.String() + " soak"
}

func seconds(n int64) string { return duration(uint64(max(n, 0))) }
