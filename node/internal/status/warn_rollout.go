package status

import (
	"fmt"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/plans"
	"github.com/starling-swarm/starling/node/internal/text"
	"github.com/starling-swarm/starling/node/internal/verified"
)

// standsAfter is how long a rollout may show nothing new beyond what its plan has it wait.
const standsAfter = 10 * time.Minute

// warnRollout says of a rollout that does not move what it waits for, since when, and what a
// person can do. Who does not hear the robots knows only of one that is held.
func (sn *Snapshot) warnRollout(v *verified.View, all func() *model.Nodes, warn warnFunc) {
	if v.Order == nil || v.Order.Rollout == nil || v.Frozen() {
		return
	}
	if v.Order.Rollout.Status.Final() {
		sn.warnMissing(v, all, warn)
		return
	}
	r, text := v.Order.Rollout, model.WithMemberNames(v, rollout.Explain(v.Order))
	if r.Status == order.Held {
		warn(true, "rollout_held", nextOf(r), "%s", text)
		return
	}
	p := sn.Plans[r.Plan]
	if p == nil || (!sn.OperatorNode && !v.IsVoter()) {
		return
	}
	still, of := v.Now().Sub(sn.moved(v.Order, p)), r.Open
	if still < waitOf(r, p)+standsAfter {
		sn.warnAway(v, r, p, all, warn)
		warnUnwatched(r, p, all, warn)
		return
	}
	if of.Count() == 0 {
		of = r.Opened
	}
	way, soak := sn.inTheWay(v, r, p, all().Nodes, of), sn.soakWords(v, r, p)
	if len(way) == 0 && soak != "" && sn.Now.Sub(sn.Started) < waitOf(r, p)+standsAfter {
		return // after a power cut robots are watched anew
	}
	next, why := standsFor(r, way, soak)
	warn(next != "", "rollout_stands", next, "%s; nothing has moved for %s%s", text, still.Round(time.Minute), why)
}

// warnMissing names robots that are on, and that the end of the last rollout has not reached for long:
// those that are off come by themselves. Who still runs what was taken back is named at once.
func (sn *Snapshot) warnMissing(v *verified.View, all func() *model.Nodes, warn warnFunc) {
	r := v.Order.Rollout
	missing, known := sn.missing(v, r)
	if !known || missing.Count() == 0 {
		return
	}
	if r.Status == order.Finished && v.Now().Sub(sn.moved(v.Order, &rollout.Plan{})) < standsAfter {
		return
	}
	var why []string
	next := ""
	for _, x := range sn.inTheWay(v, r, nil, all().Nodes, missing) {
		switch x.Code {
		case "off", "out_of_reach", "fetching", "trial", "reverting", "failed": // failures have a warning of their own
		default:
			if why = append(why, x.Text); next == "" {
				next = x.Next
			}
		}
	}
	warn(len(why) > 0, "rollout_missing", next, "%s: %s", sn.rolloutText(v), strings.Join(why[:min(len(why), model.MaxNamed)], "; "))
}

// warnAway names the robots of the open batch that are off, or lack the component: the others wait for
// them.
func (sn *Snapshot) warnAway(v *verified.View, r *order.Rollout, p *rollout.Plan, all func() *model.Nodes, warn warnFunc) {
	if r.Status != order.Running || r.Open.Count() == 0 {
		return
	}
	var why []string
	next := ""
	for _, x := range sn.inTheWay(v, r, p, all().Nodes, r.Open) {
		if keepsWaiting(&x) {
			why, next = append(why, x.Text), x.Next
		}
	}
	warn(len(why) > 0, "rollout_waits", next, "rollout %d of %s %s waits: %s", r.ID, r.Component, r.Release.Version, strings.Join(why[:min(len(why), model.MaxNamed)], "; "))
}

// warnUnwatched names the robots that went out of reach before their watch time was over. The stage waits
// for them, which nobody should learn when that time has passed. Its words do not change by the second.
func warnUnwatched(r *order.Rollout, p *rollout.Plan, all func() *model.Nodes, warn warnFunc) {
	if r.Status != order.Running || r.Open.Count() > 0 || r.Stage != order.Canary && r.Stage != order.Wave {
		return
	}
	g := plans.GateOf(p, r.Stage)
	var away []string
	for _, w := range all().Nodes {
		rep := model.ReportOf(&w, r.Component)
		if !r.Opened.Has(int(w.Index)) || w.Revoked || w.State != "dead" || w.Leaving || rep == nil || running(rep) != r.Release.Digest {
			continue
		}
		if rep.HealthySeconds < g.SoakSeconds || r.Opened.Count() == 1 && uint64(rep.HealthySeconds) < g.ExposureSeconds {
			away = append(away, string(w.ID))
		}
	}
	warn(len(away) > 0, "watch_waits", fmt.Sprintf("switch it on, or bring it within reach; to take the release back: starling rollout rollback %d", r.ID),
		"the watch time stands still for %s: out of reach, without a goodbye", text.Clip(strings.Join(away, " "), 100))
}

// standsFor is what a rollout waits for that does not move, and what to do; empty if a robot in
// its way gets on.
func standsFor(r *order.Rollout, way []model.Explanation, soak string) (next, why string) {
	next = nextOf(r)
	for i, x := range way {
		switch {
		case x.Code == "fetching" || x.Code == "trial" || x.Code == "reverting":
			return "", ""
		case i == 0:
			next = x.Next
		}
		if i < model.MaxNamed {
			why += "; " + x.Text
		}
	}
	if why == "" && soak != "" {
		why = "; " + soak
	}
	if r.Stage < order.Canary || r.Status != order.Running {
		return next, why
	}
	if r.Open.Count() == 0 { // an open batch would wait as long again
		next += fmt.Sprintf("; to go on without: starling rollout resume %d", r.ID)
	}
	return next + fmt.Sprintf("; to take it back: starling rollout rollback %d", r.ID), why
}

// moved is when a rollout last showed anything new. An order may be signed again without,
// and who was off heard of it later.
func (sn *Snapshot) moved(o *order.Order, p *rollout.Plan) time.Time {
	at, all := time.Unix(o.Time, 0), sn.Events
	for i := len(all) - 1; i >= 0; i-- {
		if e := &all[i]; e.Kind == model.OrderEvent && e.Rollout == o.Rollout.ID {
			if e.Time.Before(at) && e.Time.Unix() >= p.Created { // else the clock was wrong
				at = e.Time
			}
			break
		}
	}
	return at
}

// waitOf is how long the open stage shows nothing new though all is well.
func waitOf(r *order.Rollout, p *rollout.Plan) time.Duration {
	g := plans.GateOf(p, r.Stage)
	if g == nil || r.Open.Count() > 0 {
		return 0
	}
	return time.Duration(max(uint64(g.SoakSeconds), g.ExposureSeconds/uint64(max(r.Opened.Count(), 1)))) * time.Second
}

// unhealthy reports whether the robot fails with what it runs for good.
func unhealthy(r *model.ReportView) bool {
	return r.Result == member.Failed.String() && r.Release != nil && r.Release.Digest == running(r) && r.Phase != member.Reverting.String()
}

// warnIll names the robots that are on and not well with what they run.
func warnIll(o *order.Order, all []model.NodeView, warn warnFunc) {
	for _, f := range failing(all, unhealthy) {
		r := f.report
		warn(true, "ill", illNext(o, r.Component, running(r)), "%s runs %s %s and is not well: %s%s", f.who, r.Component, r.Running, r.Reason, f.others("; nor are "))
	}
}

// warnBehind names the robots that are on and went back from what is active: a rollout that is
// over tells of none.
func warnBehind(o *order.Order, all []model.NodeView, warn warnFunc) {
	for _, f := range failing(all, func(r *model.ReportView) bool {
		return r.Release != nil && failedActive(o, r.Component, r.Release.Digest, running(r), r.Result == member.Failed.String())
	}) {
		r := f.report
		warn(true, "failed_active", printed(r.Component), "%s failed with %s %s, which is active, and runs %s: %s%s", f.who, r.Component, r.Release, r.Running, r.Reason, f.others("; so did "))
	}
}

// failedActive reports whether a robot failed with the release that is active, and runs another.
func failedActive(o *order.Order, component string, release, runs manifest.Digest, failed bool) bool {
	c := o.Component(component)
	return failed && c != nil && release == c.Active.Digest && runs != release
}

// A failure is the first robot that is on and fails with a component, and the names of the others.
type failure struct {
	who    member.ID
	report *model.ReportView
	more   []string
}

// others names them after some words; empty if there are none.
func (f *failure) others(words string) string {
	if len(f.more) == 0 {
		return ""
	}
	return words + text.Clip(strings.Join(f.more, " "), 100)
}

// failing are the components with such reports, in the order of the first robot that has one.
func failing(all []model.NodeView, such func(*model.ReportView) bool) (out []failure) {
	for i := range all {
		w := &all[i]
		if w.Revoked || (w.State != "alive" && w.State != "suspect") {
			continue
		}
	reports:
		for j := range w.Reports {
			r := &w.Reports[j]
			if !such(r) {
				continue
			}
			for k := range out {
				if out[k].report.Component == r.Component {
					out[k].more = append(out[k].more, string(w.ID))
					continue reports
				}
			}
			out = append(out, failure{who: w.ID, report: r})
		}
	}
	return out
}

// illNext is what a person does about a release that is not well where it runs.
func illNext(o *order.Order, component string, d manifest.Digest) string {
	r, c := o.Rollout, o.Component(component)
	switch {
	case r != nil && r.Release.Digest == d && r.Status == order.Running:
		return fmt.Sprintf("to take it back: starling rollout rollback %d", r.ID)
	case r != nil && r.Release.Digest == d && !r.Status.Final():
		return nextOf(r)
	case c != nil && c.Active.Digest == d && !c.Previous.IsZero():
		return "to take it back: starling rollback --to " + c.Previous.Version
	}
	return printed(component)
}

// printed is where to look when a component has failed on a robot.
func printed(component string) string {
	return "what it printed is in slots/" + component + "/log of its node's directory, or in its journal; then build a better one: starling ship PATH --version V"
}
