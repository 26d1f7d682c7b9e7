package rollout

import (
	"fmt"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/consensus/internal/stats"
)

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
