package rollout

import (
	"slices"

	"github.com/starling-swarm/starling/consensus/internal/stats"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

const (
	// canaryAlphaPermille is how often the tests of the first stage may hold a release that is as good
	// as the one before, all of them together, and laterAlphaPermille those of all later stages: less
	// than one rollout in twenty. The canaries get most, for they are fewest, and stop the most harm.
	canaryAlphaPermille = 36
	laterAlphaPermille  = 10
	// provenShare of a Watch's limit holds a rollout where a test shows it.
	provenShare = 4
	// enoughControls is how many robots on the release before must answer, if twice as many were asked;
	// else half. Others may be switched off.
	enoughControls = 5
)

// A Verdict is what a comparison says of one metric. Numbers are part of the state's format; the
// higher, the graver.
type Verdict uint8

// The verdicts. The last two hold the rollout.
const (
	NotMeasured Verdict = 0 // by no robot of this kind, before or now
	Alone       Verdict = 1 // there is nothing to compare it with
	NotWorse    Verdict = 2
	Lacking     Verdict = 3 // robots that run the release have no value
	Worse       Verdict = 4
)

// String is the verdict in a word.
func (v Verdict) String() string {
	return [...]string{"not_measured", "alone", "not_worse", "lacking", "worse", "unknown"}[min(v, Worse+1)]
}

// A Finding is how one metric stands on one kind of robots.
type Finding struct {
	_       struct{} `cbor:",toarray"`
	Verdict Verdict
	// Robots run the release: those that were compared, or with Lacking those without a value.
	Robots []member.Index
	// Now is their median, and Before that of their last week, if each of them has one.
	Now    Value
	Before *Value
	// Controls is how many robots on the release before they were compared with, and Low and High what
	// these measure now.
	Controls  uint8
	Low, High Value
	// WorsePermille is the effect; below zero it is better. Where robots have a week before, it is
	// their own change, less that of the controls.
	WorsePermille int64
	// OneIn says that so bad a result comes by chance once in so many times, and Provable that so
	// many robots could show anything at all.
	OneIn    uint64
	Provable bool
}

// judged is the comparison with its verdicts.
func (r *Rollout) judged() *Comparison {
	c := *r.Comparison
	kinds, missing, answered := r.kinds(c.Trial), r.unanswered(), c.answered()
	c.Judged, c.Silent, c.Findings = true, intersect(missing, c.Trial), make([]Finding, len(r.Plan.Metrics))
	alpha := r.alpha(len(kinds) * len(r.Plan.Metrics))
	for _, trial := range kinds {
		control := r.like(members(trial)[0], minus(c.Control, r.Skipped))
		if intersect(control, answered).Count() < min((control.Count()+1)/2, enoughControls) {
			c.Silent = union(c.Silent, intersect(control, missing))
		}
		for m, w := range r.Plan.Metrics {
			f, was := find(w, c.measures(trial, m), c.measures(control, m), alpha), &c.Findings[m]
			if f.Verdict > was.Verdict || (f.Verdict == was.Verdict && f.WorsePermille > was.WorsePermille) {
				*was = f
			}
		}
	}
	for m := range c.Findings {
		if tried := intersect(c.Trial, answered); c.Findings[m].Verdict == NotMeasured && len(tried) > 0 {
			c.Findings[m] = Finding{Verdict: Lacking, Robots: members(tried)} // nobody at all: its name may be misspelt
		}
	}
	c.Answers = nil
	return &c
}

// alpha is how often each of so many tests of the open stage may object in vain (Bonferroni).
func (r *Rollout) alpha(tests int) stats.Chance {
	if first, wave := r.nextStage(order.HIL, 0); r.Stage == first && r.Wave == wave {
		return stats.Chance{Cases: canaryAlphaPermille, Of: uint64(1000 * tests)}
	}
	return stats.Chance{Cases: laterAlphaPermille, Of: uint64(1000 * tests * len(r.Plan.Waves))}
}

// measured is one metric of a robot that has answered.
type measured struct {
	robot member.Index
	Measure
}

// measures are metric m of those of a set that have answered, by index.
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

func column(all []measured, of func(measured) int64) (out []int64) {
	for _, m := range all {
		out = append(out, of(m))
	}
	return out
}

func now(m measured) int64    { return int64(*m.Now) }
func before(m measured) int64 { return int64(*m.Before) }
func change(m measured) int64 { return now(m) - before(m) }

// find judges one metric on one kind of robots. Those without a value are named, unless the others
// show that it is worse.
func find(w Watch, trial, control []measured, alpha stats.Chance) Finding {
	control = without(control, noneNow)
	var f Finding
	if with := without(trial, noneNow); len(with) > 0 {
		f = weigh(w, with, control, alpha)
	} else if len(control)+len(without(trial, noneBefore)) == 0 {
		return f
	}
	lacking := without(trial, func(m measured) bool { return !noneNow(m) })
	if f.Verdict == Worse || len(lacking) == 0 {
		return f
	}
	return Finding{Verdict: Lacking, Robots: robotsOf(lacking)}
}

func robotsOf(all []measured) (out []member.Index) {
	for _, m := range all {
		out = append(out, m.robot)
	}
	return out
}

// weigh compares robots that all have a value now. Robots differ from each other more than from
// themselves: so their changes are compared, if all on trial and half of the controls have a week before.
func weigh(w Watch, trial, control []measured, alpha stats.Chance) Finding {
	known, knownControl := without(trial, noneBefore), without(control, noneBefore)
	paired := len(known) == len(trial) && 2*len(knownControl) >= len(control)
	if len(control) == 0 && len(known) > 0 {
		trial, paired = known, true
	}
	f := Finding{Verdict: NotWorse, Robots: robotsOf(trial), Now: Value(stats.Median(column(trial, now)))}
	if len(known) == len(trial) {
		f.Before = new(Value(stats.Median(column(trial, before))))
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
		base = stats.Median(column(control, now))
	default:
		f.Verdict = Alone
		return f
	}
	badness := func(m measured) int64 { return bad * of(m) }
	x, y := column(trial, badness), column(control, badness)
	var worse bool
	if len(y) == 0 {
		worse = f.byHistory(x, base, limit, alpha)
	} else {
		f.Controls, f.Low, f.High = uint8(len(y)), Value(slices.Min(column(control, now))), Value(slices.Max(column(control, now)))
		worse = f.byControls(x, y, base, limit, alpha)
	}
	if worse {
		f.Verdict = Worse
	}
	return f
}

// byControls reports whether x is worse than y, both with the bad end up: by the limit and beyond all
// of y, or by a part of it if that is no chance.
func (f *Finding) byControls(x, y []int64, base, limit int64, alpha stats.Chance) bool {
	p := stats.RankSum(x, y)
	f.WorsePermille, f.OneIn = stats.Permille(stats.Median(x)-stats.Median(y), base), p.OneIn()
	f.Provable = stats.Chance{Cases: 1, Of: p.Of}.AtMost(alpha.Cases, alpha.Of)
	gross := f.WorsePermille >= limit && stats.Median(x) > slices.Max(y)
	return gross || (f.WorsePermille*provenShare >= limit && p.AtMost(alpha.Cases, alpha.Of))
}

// byHistory reports whether changes, with the bad end up, are by the limit, and on three robots of four.
// No test lowers that: weather and work change too, and nobody is there to show it.
func (f *Finding) byHistory(changes []int64, base, limit int64, alpha stats.Chance) bool {
	up, moved := countFunc(changes, func(c int64) bool { return c > 0 }), countFunc(changes, func(c int64) bool { return c != 0 })
	f.WorsePermille, f.OneIn = stats.Permille(stats.Median(changes), base), stats.Sign(up, moved).OneIn()
	f.Provable = stats.Sign(len(changes), len(changes)).AtMost(alpha.Cases, alpha.Of)
	return f.WorsePermille >= limit && 4*up >= 3*len(changes)
}
