package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/plans"
	"github.com/starling-swarm/starling/node/internal/verified"
)

// rolloutDetails are sentences about the rollout beyond the order: what a voter
// knows of its gate, how far its soak is, and what each robot in its way waits for.
func (sn *Snapshot) rolloutDetails(v *verified.View) []string {
	out := sn.voterDetails(v)
	if v.Order == nil || v.Order.Rollout == nil || v.Roster == nil {
		return out
	}
	r := v.Order.Rollout
	p := sn.Plans[r.Plan]
	if p != nil && !r.Status.Final() && r.Status != order.RollingOff {
		if line := sn.soakWords(v, r, p); line != "" {
			out = append(out, line)
		}
	}
	if t := sn.PlanLimits; t != nil {
		out = append(out, t.Text)
	}
	out = sayBeside(out, sn.concurrent(v))
	of := r.Opened
	if missing, known := sn.missing(v, r); known {
		of = missing
	}
	way := sn.inTheWay(v, r, p, sn.Nodes().Nodes, of)
	for _, x := range way[:min(len(way), model.MaxNamed)] {
		out = append(out, x.Text)
	}
	if more := len(way) - model.MaxNamed; more > 0 {
		out = append(out, fmt.Sprintf("and %d more: starling node ls", more))
	}
	return out
}

// sayBeside adds the rollouts that are open beside the one that out is about, unless a voter has: it
// knows all of them.
func sayBeside(out []string, beside []model.RolloutView) []string {
	const begins = "beside it, "
	if slices.ContainsFunc(out, func(line string) bool { return strings.HasPrefix(line, begins) }) {
		return out
	}
	for _, b := range beside {
		out = append(out, begins+b.Text)
	}
	return out
}

// voterDetails are sentences that only a voter can say; none from others.
func (sn *Snapshot) voterDetails(v *verified.View) []string {
	out := []string{}
	if sn.State == nil || v.Order == nil || v.Order.Rollout == nil {
		return out
	}
	for i, line := range sn.State.ExplainState() {
		if i > 0 { // the first is Explain's
			out = append(out, model.WithMemberNames(v, line))
		}
	}
	return out
}

// soakWords says how long the robots that have switched are well, of what the open
// stage asks for, by their newest reports here; "" if nobody is to be waited for.
//
//	watched in canary: 1 of 2 robots that run it are well for 1m0s (r04 for 34s); 94s of 10m0s together
func (sn *Snapshot) soakWords(v *verified.View, r *order.Rollout, p *rollout.Plan) string {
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
		if m == nil || m.Labels["role"] == "hil" || !ok || !runsIt(&h, r) {
			continue
		}
		run, sum = append(run, robot{string(m.ID), h.Healthy}), sum+uint64(h.Healthy)
		if h.Healthy < g.SoakSeconds {
			short = append(short, run[len(run)-1])
		}
	}
	if len(run) == 0 {
		return ""
	}
	slices.SortStableFunc(short, func(a, b robot) int { return cmp.Compare(a.healthy, b.healthy) })
	var names []string
	for _, s := range short[:min(len(short), model.MaxNamed)] {
		names = append(names, fmt.Sprintf("%s for %s", s.name, seconds(int64(s.healthy))))
	}
	at := "in " + r.Stage.String()
	if r.Stage == order.Soak {
		at = "at the end"
	}
	text := fmt.Sprintf("watched %s: %d of %d robots that run it are well for %s", at, len(run)-len(short), len(run), seconds(int64(g.SoakSeconds)))
	if len(names) > 0 {
		text += " (" + strings.Join(names, ", ") + ")"
	}
	if g.ExposureSeconds > 0 {
		text += fmt.Sprintf("; %s of %s together", seconds(int64(sum)), seconds(int64(g.ExposureSeconds)))
	}
	if p.Choice.InUse {
		text += "; only time in which they work counts"
	}
	return text
}

// runsIt reports whether a robot says that it has committed the rollout's release.
func runsIt(h *member.Report, r *order.Rollout) bool {
	return h.Running == r.Release.Digest && h.Phase != member.Trial && h.Phase != member.Reverting
}

// inTheWay says of each robot of a set that does not run the release, or is not well with it, what
// it waits for, or how it failed.
func (sn *Snapshot) inTheWay(v *verified.View, r *order.Rollout, p *rollout.Plan, all []model.NodeView, of member.Set) []model.Explanation {
	if v.Halted || v.Alarm != "" {
		return nil // then that is the reason
	}
	var out []model.Explanation
	for i := range all {
		w := &all[i]
		if !of.Has(int(w.Index)) || w.Revoked {
			continue
		}
		var x model.Explanation
		x.SeenBy = v.ID
		sn.explainNode(v, w, &x)
		switch {
		case x.Code == "stays" && !troubled(w, r.Component):
			continue
		case r.Open.Has(int(w.Index)) && r.Status == order.Running && keepsWaiting(&x):
			x.Text += patience(p, w)
		}
		out = append(out, x)
	}
	return out
}

// keepsWaiting reports whether a batch waits for a node that brings nothing by itself.
func keepsWaiting(x *model.Explanation) bool {
	return x.Code == "off" || x.Code == "out_of_reach" || x.Code == "no_component"
}

// troubled reports whether a robot that is where it should be says that something is wrong.
func troubled(w *model.NodeView, component string) bool {
	rep := model.ReportOf(w, component)
	return rep != nil && rep.Reason != ""
}

// patience says what a batch does about a robot that is not there.
func patience(p *rollout.Plan, w *model.NodeView) string {
	if p == nil {
		return "; its batch waits for it"
	}
	waits := p.SecondsWaitedFor(w.Index)
	if rep := model.ReportOf(w, p.Component); rep != nil && rep.Release != nil && rep.Release.Digest == p.Release.Digest {
		waits = p.InstallDeadlineSeconds
	}
	return fmt.Sprintf("; its batch waits up to %s for it, and then goes on without", seconds(int64(waits)))
}

func seconds(n int64) string { return (time.Duration(n) * time.Second).String() }
