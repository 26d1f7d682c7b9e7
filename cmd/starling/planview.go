package main

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
)

// A planView is a plan in this swarm's whole numbers, for tools.
type planView struct {
	Schema        string        `json:"schema"`
	Swarm         string        `json:"swarm"`
	Component     string        `json:"component"`
	Release       string        `json:"release"`
	From          string        `json:"from"`
	Plan          *rollout.Plan `json:"plan"`
	Digest        string        `json:"digest"`
	Robots        int           `json:"robots"`
	Canaries      []string      `json:"canaries"`
	NotApplicable []string      `json:"not_applicable"`
	Apart         []string      `json:"apart"`    // that the plan leaves out
	Together      []string      `json:"together"` // that switch at one moment
	BatchSize     int           `json:"batch_size"`
	Stages        []stageView   `json:"stages"`
	Seconds       int64         `json:"earliest_seconds"`
	WorkingDays   int           `json:"earliest_working_days,omitempty"` // of 8 hours, where only hours of work count
	Bytes         uint64        `json:"bytes"`                           // of all robots' images together
	Build         *buildChange  `json:"build,omitempty"`
	Cost          cost          `json:"cost"`
	Warnings      []string      `json:"warnings"`
}

type stageView struct {
	Stage         string   `json:"stage"`
	Wave          uint8    `json:"wave,omitempty"`
	Robots        []string `json:"robots"`
	Batches       int      `json:"batches"`
	Largest       int      `json:"largest_batch"`
	MayFail       int      `json:"may_fail"`
	SoakSeconds   int64    `json:"soak_seconds"`
	ExposeSeconds int64    `json:"exposure_seconds"`
	OpensSeconds  int64    `json:"opens_seconds"` // after the start, at the earliest
	EndsSeconds   int64    `json:"ends_seconds"`
}

func (p *draftPlan) view(v *view) *planView {
	names := func(s member.Set) []string { return append([]string{}, v.roster.Names(s)...) }
	out := &planView{
		Schema: "starling.plan/v1", Swarm: p.plan.Swarm, Component: p.plan.Component, Release: p.plan.Release.Version, From: p.plan.From.Version,
		Plan: p.plan, Digest: p.plan.Seal().Digest().String(), Robots: p.preview.Robots, Canaries: names(p.preview.Canaries),
		NotApplicable: names(p.preview.NotApplicable), Apart: names(p.preview.Apart), Together: names(p.plan.Choice.Together), BatchSize: p.preview.BatchSize, Stages: []stageView{}, Bytes: p.bytes(v), Cost: p.cost,
		Seconds: int64(p.preview.Earliest / time.Second), Warnings: p.warnings(v), Build: p.built,
	}
	if p.plan.Choice.InUse {
		out.WorkingDays = workingDays(p.preview.Earliest)
	}
	for _, s := range p.preview.Stages {
		out.Stages = append(out.Stages, stageView{
			Stage: s.Stage.String(), Wave: s.Wave, Robots: names(s.Robots), Batches: s.Batches, Largest: s.Largest, MayFail: s.Limit,
			SoakSeconds: int64(s.Soak / time.Second), ExposeSeconds: int64(s.Exposure / time.Second),
			OpensSeconds: int64(s.Opens / time.Second), EndsSeconds: int64(s.Ends / time.Second),
		})
	}
	return out
}

// bytes is what all robots would install together, before any delta.
func (p *draftPlan) bytes(v *view) uint64 {
	var sum uint64
	for _, m := range v.roster.Robots() {
		if w := p.release.For(m.Labels); w != nil && !p.preview.Apart.Has(int(m.Index)) {
			sum += w.Bytes
		}
	}
	return sum
}

func (c *cli) sayPlan(v *view, p *draftPlan) {
	from := p.plan.From.Version
	switch {
	case from == "" && isAgent(p.release):
		from = "as installed"
	case from == "" && v.status.Adopted > 0:
		from = "their own programs"
	case from == "":
		from = "nothing"
	}
	c.say("%s %s → %s   %d robots, %s, %s in all (each robot fetches only what it lacks)",
		p.plan.Component, from, p.plan.Release.Version, p.preview.Robots, atOnce(p.preview), bytesWords(int64(p.bytes(v))))
	c.sayBuild(p.built, planPins)
	rows := [][]string{{"STAGE", "ROBOTS", "BATCHES", "MAY FAIL", "WATCHED FOR", "OPENS AFTER", "NAMES"}}
	if p.plan.Sim {
		rows = append(rows, []string{"simulation", "-", "-", "-", "-", "", "waits for its result: netsim rehearse, or starling report sign --stage sim"})
	}
	for _, s := range p.preview.Stages {
		name := stageWords(&node.RolloutView{Stage: s.Stage.String(), Wave: s.Wave})
		names := strings.Join(human.Shorten(v.roster.Names(s.Robots), 8), " ")
		if s.Stage == order.Soak {
			names = "all"
		}
		soak := span(s.Soak)
		if s.Exposure > 0 {
			soak += fmt.Sprintf(", %s together", span(s.Exposure))
		}
		rows = append(rows, []string{name, fmt.Sprint(s.Robots.Count()), fmt.Sprint(s.Batches), fmt.Sprint(s.Limit), soak, span(s.Opens), names})
	}
	c.table(rows)
	if t := p.plan.Choice.Together; t.Count() > 0 {
		c.say("at one moment, when all are ready: %s", strings.Join(human.Shorten(v.roster.Names(t), 8), " "))
	}
	c.say("done after %s%s; the plan ends %s", earliest(p.preview.Earliest, p.plan.Choice.InUse, time.Now()), butSending(p.preview.Earliest, &p.cost), time.Unix(p.plan.Expires, 0).Format("2006-01-02 15:04"))
	if !p.plan.Transfer.IsZero() {
		c.say("images, while it is open: %s", p.plan.Transfer)
	}
	if len(p.plan.Metrics) > 0 {
		c.say("%s", metricsWords(p.plan))
	}
	for _, w := range p.warnings(v) {
		c.say("%s %s", c.paint(yellow, "!"), w)
	}
	star := p.star
	if star == "" {
		star = p.plan.Component + "-" + p.plan.Release.Version + ".star"
	}
	c.sayCost(&p.cost, star)
}

// atOnce says how many robots switch together at most: the plan may allow more than there are in a stage,
// and those that vote go alone.
func atOnce(p *rollout.Preview) string {
	most := 0
	for _, s := range p.Stages {
		most = max(most, s.Largest)
	}
	if most <= 1 {
		return "one by one"
	}
	return fmt.Sprintf("%d at once", most)
}

// warnings are what an operator should know before signing, with names.
func (p *draftPlan) warnings(v *view) []string {
	out := []string{}
	if p.wish.emptyOnly {
		out = append(out, "--only is empty, so all robots take part")
	}
	if r := p.takesBack(v); r != nil {
		out = append(out, fmt.Sprintf("rollout %d is taken back first, and %s %s blocked: to replace it as it is takes feature level %d, and the swarm is at %d",
			r.ID, r.Component, &r.Release, rollout.ChoiceLevel, v.status.Order.Level))
	}
	for _, w := range p.preview.Warnings {
		out = append(out, rollout.Named(w, v.roster))
	}
	for i := range p.lacks {
		out = append(out, p.lacks[i].warnings(v, p.release)...)
	}
	if w := p.roomWarning(v); w != "" {
		out = append(out, w)
	}
	if len(p.away) > 0 {
		out = append(out, fmt.Sprintf("not within reach now: %s; %s", strings.Join(human.Shorten(p.away, 8), " "), p.patience(v.roster)))
	}
	if unlike := p.unlikeCanaries(v.roster); len(unlike) > 0 {
		out = append(out, fmt.Sprintf("no canary is like %s, by model and role: name one of them (--canary)", strings.Join(human.Shorten(unlike, 8), " ")))
	}
	out = append(out, p.factWarnings(v)...)
	if pins := v.roster.Names(v.swarm().Pinned(p.plan.Component).Minus(p.loose)); len(pins) > 0 {
		out = append(out, fmt.Sprintf("pinned, and passed by: %s (starling pin ROBOT --clear lets one go on)", strings.Join(human.Shorten(pins, 8), " ")))
	}
	if pins := v.roster.Names(p.loose); len(pins) > 0 {
		out = append(out, fmt.Sprintf("pinned, and may switch all the same: %s; starling is older there and may not know pins: update it first", strings.Join(human.Shorten(pins, 8), " ")))
	}
	out = append(out, p.metricWarnings()...)
	if w := transferWarning(p.plan); w != "" {
		out = append(out, w)
	}
	if w := deadlineWarning(p.plan); w != "" {
		out = append(out, w)
	}
	if w := endsBefore(p.plan, p.preview); w != "" {
		out = append(out, w)
	}
	return out
}

// deadlineWarning is about a robot whose last word is that it has armed: the shorter deadline says what it is taken for.
func deadlineWarning(p *rollout.Plan) string {
	if p.InstallDeadlineSeconds >= p.SilenceDeadlineSeconds {
		return ""
	}
	return fmt.Sprintf("a robot that dies in its switch may be passed by after %s (--install-deadline), and counts as failed only after %s (--silence-deadline): to stop there, make the first no shorter",
		span(time.Duration(p.InstallDeadlineSeconds)*time.Second), span(time.Duration(p.SilenceDeadlineSeconds)*time.Second))
}

// taking are the robots that take part in a plan.
func taking(p *rollout.Preview) member.Set {
	in := member.Set(nil)
	for _, st := range p.Stages {
		for _, i := range st.Robots.All() {
			in = in.With(i)
		}
	}
	return in
}

// away are the robots of a plan that this machine does not hear now.
func away(all *node.Nodes, p *rollout.Preview) []string {
	in := taking(p)
	var out []string
	for _, w := range all.Nodes {
		if in.Has(int(w.Index)) && w.State != "alive" && w.State != "suspect" {
			out = append(out, string(w.ID))
		}
	}
	return out
}

// patience says how long a batch waits for those that are away, at the longest.
func (p *draftPlan) patience(roster *member.Roster) string {
	var waits uint32
	for _, name := range p.away {
		if m := roster.ByID(member.ID(name)); m != nil {
			waits = max(waits, p.plan.SecondsWaitedFor(m.Index))
		}
	}
	if waits < p.plan.InstallDeadlineSeconds {
		return fmt.Sprintf("a batch waits %s for one that stays away, and then goes on without", span(time.Duration(waits)*time.Second))
	}
	return fmt.Sprintf("a batch waits up to %s for a robot (--install-deadline)", span(time.Duration(waits)*time.Second))
}

// unlikeCanaries are the robots of a plan that no canary is like: what the canaries show says little
// of them. Robots are alike that have the same model and role.
func (p *draftPlan) unlikeCanaries(r *member.Roster) []string {
	if p.preview.Canaries.Count() == 0 {
		return nil
	}
	kind := func(i int) string {
		m := r.At(member.Index(i))
		return m.Labels["model"] + "\x00" + m.Labels["role"]
	}
	seen := map[string]bool{}
	for _, i := range p.preview.Canaries.All() {
		seen[kind(i)] = true
	}
	var out []string
	for _, s := range p.preview.Stages {
		if s.Stage == order.Wave {
			for _, i := range s.Robots.All() {
				if !seen[kind(i)] {
					out = append(out, string(r.At(member.Index(i)).ID))
				}
			}
		}
	}
	slices.Sort(out)
	return out
}
