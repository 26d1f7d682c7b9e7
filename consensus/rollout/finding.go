package rollout

import (
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/consensus/internal/stats"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

const (
	// canaryAlphaPermille is the combined false-positive rate of the first stage's tests, and
	// laterAlphaPermille that of all later stages. Together they hold fewer than one good rollout
	// in twenty. The canaries get the largest share because they are few and prevent the most harm.
	canaryAlphaPermille = 36
	laterAlphaPermille  = 10
	// significantDivisor divides a Watch's limit to give the smallest statistically significant
	// change that holds a rollout.
	significantDivisor = 4
	// enoughControls is the number of control robots that must respond, or half of the group if
	// that is fewer. The others may be offline.
	enoughControls = 5
)

// A Verdict is a comparison's result for one metric. Higher values are more severe. The numbers are
// part of the state's format.
type Verdict uint8

// The verdicts. The last two hold the rollout.
const (
	NotMeasured Verdict = 0 // no robot of this kind has a current or baseline value
	Alone       Verdict = 1 // there is neither a baseline nor a control group
	NotWorse    Verdict = 2
	Lacking     Verdict = 3 // robots that run the release have no value
	Worse       Verdict = 4
)

// String returns the name of v.
func (v Verdict) String() string {
	return [...]string{"not_measured", "alone", "not_worse", "lacking", "worse", "unknown"}[min(v, Worse+1)]
}

// A Finding is the result for one metric on one kind of robot.
type Finding struct {
	_       struct{} `cbor:",toarray"`
	Verdict Verdict
	// Robots are the trial robots that were compared or, for Lacking, those without a value.
	Robots []member.Index
	// Now is their median. Before is their baseline median, if all of them have a baseline.
	Now    Value
	Before *Value
	// Controls is the number of control robots. Low and High are the range of their current values.
	Controls  uint8
	Low, High Value
	// WorsePermille is the effect size; a negative value is an improvement. If baselines exist, it
	// is the change of the trial robots minus the change of the controls.
	WorsePermille int64
	// OneIn is the reciprocal of the p-value. Provable reports whether the groups are large enough
	// for any result to be significant.
	OneIn    uint64
	Provable bool
}

// evaluateComparison returns a copy of r.Comparison with its findings filled in.
func (r *Rollout) evaluateComparison() *Comparison {
	c := *r.Comparison
	kinds, missing, answered := r.kinds(c.Trial), r.unanswered(), c.answered()
	c.Judged, c.Silent, c.Findings = true, intersect(missing, c.Trial), make([]Finding, len(r.Plan.Metrics))
	alpha := r.alpha(len(kinds) * len(r.Plan.Metrics))
	for _, trial := range kinds {
		control := r.sameKind(members(trial)[0], minus(c.Control, r.Skipped))
		if intersect(control, answered).Count() < min((control.Count()+1)/2, enoughControls) {
			c.Silent = union(c.Silent, intersect(control, missing))
		}
		for m, w := range r.Plan.Metrics {
			f, was := evaluateMetric(w, c.measures(trial, m), c.measures(control, m), alpha), &c.Findings[m]
			if f.Verdict > was.Verdict || (f.Verdict == was.Verdict && f.WorsePermille > was.WorsePermille) {
				*was = f
			}
		}
	}
	for m := range c.Findings {
		if tried := intersect(c.Trial, answered); c.Findings[m].Verdict == NotMeasured && len(tried) > 0 {
			c.Findings[m] = Finding{Verdict: Lacking, Robots: members(tried)} // no robot has it; the name may be misspelt
		}
	}
	c.Answers = nil
	return &c
}

// alpha returns the significance level for each statistical test in the current stage. The stage's
// allowed false alarm rate is divided by the number of tests (Bonferroni correction).
func (r *Rollout) alpha(tests int) stats.Chance {
	if first, wave := r.nextStage(order.HIL, 0); r.Stage == first && r.Wave == wave {
		return stats.Chance{Cases: canaryAlphaPermille, Of: uint64(1000 * tests)}
	}
	return stats.Chance{Cases: laterAlphaPermille, Of: uint64(1000 * tests * len(r.Plan.Waves))}
}

// measured is one metric from one robot's sample.
type measured struct {
	robot member.Index
	Measure
}

// measures returns metric m of the robots in set that have responded, in index order.
func (c *Comparison) measures(set member.Set, m int) (out []measured) {
	for _, i := range members(set) {
		if at := slices.IndexFunc(c.Answers, func(a Answer) bool { return a.Robot == i }); at >= 0 {
			out = append(out, measured{i, c.Answers[at].Measures[m]})
		}
	}
	return out
}

func noneNow(m measured) bool    { return m.Now == nil }
func noneBefore(m measured) bool { return m.Before == nil }

func without(all []measured, lacks func(measured) bool) []measured {
	return slices.DeleteFunc(slices.Clone(all), lacks)
}

func now(m measured) int64    { return int64(*m.Now) }
func before(m measured) int64 { return int64(*m.Before) }
func change(m measured) int64 { return now(m) - before(m) }

// evaluateMetric evaluates one metric for robots of the same variant and model. The trial robots
// are those that run the new release. If some of them have no value, the verdict is Lacking, unless
// the remaining robots already give the verdict Worse.
func evaluateMetric(w Watch, trial, control []measured, alpha stats.Chance) Finding {
	control = without(control, noneNow)
	var f Finding
	if with := without(trial, noneNow); len(with) > 0 {
		f = compareGroups(w, with, control, alpha)
	} else if len(control)+len(without(trial, noneBefore)) == 0 {
		return f
	}
	lacking := without(trial, func(m measured) bool { return !noneNow(m) })
	if f.Verdict == Worse || len(lacking) == 0 {
		return f
	}
	return Finding{Verdict: Lacking, Robots: robotsOf(lacking)}
}

func robotsOf(all []measured) []member.Index {
	return lists.Map(all, func(m measured) member.Index { return m.robot })
}

// compareGroups compares a metric between the trial robots, which run the new release, and the
// control robots. Every robot must have a current value. If all trial robots and at least half of
// the controls also have a baseline value, compareGroups uses each robot's change from its baseline
// instead of the current value. Changes give a more sensitive test, because a metric varies more
// between robots than over time on one robot.
func compareGroups(w Watch, trial, control []measured, alpha stats.Chance) Finding {
	known, knownControl := without(trial, noneBefore), without(control, noneBefore)
	paired := len(known) == len(trial) && 2*len(knownControl) >= len(control)
	if len(control) == 0 && len(known) > 0 {
		trial, paired = known, true
	}
	f := Finding{Verdict: NotWorse, Robots: robotsOf(trial), Now: Value(stats.Median(lists.Map(trial, now)))}
	if len(known) == len(trial) {
		f.Before = new(Value(stats.Median(lists.Map(trial, before))))
	}
	limit, bad, of := int64(w.LimitPermille), int64(1), now
	if limit < 0 {
		limit, bad = -limit, -1
	}
	var base int64
	switch {
	case paired:
		control, base, of = knownControl, int64(*f.Before), change
	case len(control) > 0:
		base = stats.Median(lists.Map(control, now))
	default:
		f.Verdict = Alone
		return f
	}
	badness := func(m measured) int64 { return bad * of(m) }
	x, y := lists.Map(trial, badness), lists.Map(control, badness)
	var worse bool
	if len(y) == 0 {
		worse = f.byHistory(x, base, limit, alpha)
	} else {
		f.Controls, f.Low, f.High = uint8(len(y)), Value(slices.Min(lists.Map(control, now))), Value(slices.Max(lists.Map(control, now)))
		worse = f.byControls(x, y, base, limit, alpha)
	}
	if worse {
		f.Verdict = Worse
	}
	return f
}

// byControls reports whether the values x of the robots on the new release are worse than the
// values y of the control robots. Higher values are worse. The difference of the medians is
// measured in thousandths of base. If that difference reaches limit and the median of x exceeds
// every value in y, x is worse. If the difference reaches limit/significantDivisor and is
// statistically significant at level alpha, x is also worse.
func (f *Finding) byControls(x, y []int64, base, limit int64, alpha stats.Chance) bool {
	p := stats.RankSum(x, y)
	f.WorsePermille, f.OneIn = stats.Permille(stats.Median(x)-stats.Median(y), base), p.OneIn()
	f.Provable = stats.Chance{Cases: 1, Of: p.Of}.AtMost(alpha.Cases, alpha.Of)
	gross := f.WorsePermille >= limit && stats.Median(x) > slices.Max(y)
	return gross || (f.WorsePermille*significantDivisor >= limit && p.AtMost(alpha.Cases, alpha.Of))
}

// byHistory reports whether robots got worse compared with their own baseline. It is used when
// there are no control robots. Higher changes are worse. The result is true if the median change,
// in thousandths of base, reaches limit and at least three quarters of the robots got worse. Unlike
// in byControls, a smaller but statistically significant change does not count, because without
// controls its cause could be weather or workload.
func (f *Finding) byHistory(changes []int64, base, limit int64, alpha stats.Chance) bool {
	up, moved := lists.Count(changes, func(c int64) bool { return c > 0 }), lists.Count(changes, func(c int64) bool { return c != 0 })
	f.WorsePermille, f.OneIn = stats.Permille(stats.Median(changes), base), stats.Sign(up, moved).OneIn()
	f.Provable = stats.Sign(len(changes), len(changes)).AtMost(alpha.Cases, alpha.Of)
	return f.WorsePermille >= limit && 4*up >= 3*len(changes)
}

// holdReason returns the most severe reason why an evaluated comparison holds the rollout, or nil.
func (c *Comparison) holdReason(p *Plan) cause.Reason {
	var all []cause.Reason
	stage := stageName(c.Stage, c.Wave)
	for _, v := range []Verdict{Worse, Lacking} {
		for m := range c.Findings {
			if f := &c.Findings[m]; f.Verdict == v {
				all = append(all, f.describe(stage, p.Metrics[m], p))
			}
		}
	}
	if len(c.Silent) > 0 {
		all = append(all, because(cause.RolloutMetricsSilent, c.Silent, stage))
	}
	switch len(all) {
	case 0:
		return nil
	case 1:
		return all[0]
	}
	return append(all[0], because(cause.NoteMoreFindings, nil, len(all)-1)...)
}

// describe returns the finding without its significance:
//
//	canary: robot 3: path_error_m 0.21 (0.12 before the release); 9 robots on 1.4: 0.11 to 0.14; worse by 75%
func (f *Finding) describe(stage string, w Watch, p *Plan) cause.Reason {
	switch f.Verdict {
	case NotMeasured:
		return because(cause.RolloutMetricMissing, nil, stage, w.Name)
	case Lacking:
		return because(cause.RolloutMetricMissing, setOf(f.Robots...), stage, w.Name)
	}
	var before, previous string
	if f.Before != nil {
		before = f.Before.String()
	}
	if !p.From.IsZero() {
		previous = p.From.Version
	}
	why := because(cause.RolloutMetricWorse, setOf(f.Robots...), stage, w.Name, f.Now, before)
	switch {
	case f.Controls == 1:
		why = append(why, because(cause.NoteControl, nil, previous, f.Low)...)
	case f.Controls > 1:
		why = append(why, because(cause.NoteControls, nil, previous, f.Low, f.High, f.Controls)...)
	}
	switch percent := (f.WorsePermille + 5) / 10; {
	case f.Verdict == Alone: // it holds no rollout, so the state never stores it
		return append(why, cause.Clause{Code: cause.Other, Detail: "; no baseline or control group to compare with"})
	case f.WorsePermille == stats.MaxPermille:
		return append(why, because(cause.NoteWorseFromZero, nil)...)
	case percent > 0:
		return append(why, because(cause.NoteWorse, nil, percent)...)
	}
	return append(why, because(cause.NoteWorse, nil)...)
}

// significance describes the statistical strength of f.
func (f *Finding) significance() string {
	switch {
	case f.Verdict != Worse && f.Verdict != NotWorse:
		return ""
	case f.Controls == 0 && f.Verdict == Worse:
		return "no similar robot runs the previous release, so the cause may also be workload or weather"
	case f.Controls == 0:
		return "no similar robot runs the previous release, so only a change beyond the limit holds the rollout"
	case !f.Provable && f.Verdict == Worse:
		return "too few robots for a significance test"
	case !f.Provable:
		return "too few robots to detect a change below the limit"
	case f.Verdict == NotWorse && f.WorsePermille >= 5 && f.OneIn < 20:
		return "not statistically significant"
	case f.Verdict == NotWorse && f.WorsePermille < 5:
		return ""
	case f.OneIn >= 1_000_000:
		return "probability of a chance result: below 1 in a million"
	}
	return fmt.Sprintf("probability of a chance result: 1 in %d", f.OneIn)
}

// Explain describes a comparison of plan p: its progress, or one sentence per metric once it is
// evaluated. Robots are named by index; see Named. It is safe to call on unvalidated input.
func (c *Comparison) Explain(p *Plan) (out []string) {
	stage := stageDisplayName(c.Stage, c.Wave)
	if !c.Judged {
		return []string{fmt.Sprintf("%s: %d of %d robots have sent their metrics", stage, len(c.Answers), c.Trial.Count()+c.Control.Count())}
	}
	for m := range min(len(c.Findings), len(p.Metrics)) {
		f := &c.Findings[m]
		text := f.describe(stage, p.Metrics[m], p).String()
		if proof := f.significance(); proof != "" {
			text += " (" + proof + ")"
		}
		out = append(out, text)
	}
	if len(c.Silent) > 0 {
		out = append(out, because(cause.RolloutMetricsSilent, c.Silent, stage).String())
	}
	return out
}
