package rollout

import (
	"fmt"

	"github.com/starling-swarm/starling/consensus/internal/stats"
)

// holdReason returns the most severe reason why an evaluated comparison holds the rollout, or "".
func (c *Comparison) holdReason(p *Plan) string {
	why, more := "", 0
	add := func(words string) {
		if why == "" {
			why = words
		} else {
			more++
		}
	}
	for _, v := range []Verdict{Worse, Lacking} {
		for m := range c.Findings {
			if f := &c.Findings[m]; f.Verdict == v {
				add(f.describe(p.Metrics[m], p))
			}
		}
	}
	if len(c.Silent) > 0 {
		add(c.silence())
	}
	if more > 0 {
		why += fmt.Sprintf("; and %d more", more)
	}
	return why
}

func (c *Comparison) silence() string { return "no metrics came from " + robots(c.Silent) }

// describe returns the finding as text, without its significance:
//
//	robot 3: path_error_m 0.21, before the release 0.12; 9 robots on 1.4: 0.11 to 0.14; worse by 75 %
func (f *Finding) describe(w Watch, p *Plan) string {
	who := robots(setOf(f.Robots...))
	switch f.Verdict {
	case NotMeasured:
		return "no value of " + w.Name
	case Lacking:
		return fmt.Sprintf("no value of %s from %s", w.Name, who)
	}
	text := fmt.Sprintf("%s: %s %s", who, w.Name, f.Now)
	if f.Before != nil {
		text += fmt.Sprintf(", before the release %s", f.Before)
	}
	on := "without it"
	if !p.From.IsZero() {
		on = "on " + p.From.Version
	}
	switch {
	case f.Controls == 1:
		text += fmt.Sprintf("; 1 robot %s: %s", on, f.Low)
	case f.Controls > 1:
		text += fmt.Sprintf("; %d robots %s: %s to %s", f.Controls, on, f.Low, f.High)
	}
	switch percent := (f.WorsePermille + 5) / 10; {
	case f.Verdict == Alone:
		return text + "; nothing to compare it with"
	case f.WorsePermille == stats.MaxPermille:
		return text + "; worse, from next to nothing"
	case percent > 0:
		return text + fmt.Sprintf("; worse by %d %%", percent)
	}
	return text + "; not worse"
}

// significance describes the statistical strength of f.
func (f *Finding) significance() string {
	switch {
	case f.Verdict != Worse && f.Verdict != NotWorse:
		return ""
	case f.Controls == 0 && f.Verdict == Worse:
		return "no robot like them runs the release before, so other work or weather would look the same"
	case f.Controls == 0:
		return "no robot like them runs the release before, so only a change beyond the limit counts"
	case !f.Provable && f.Verdict == Worse:
		return "too few robots to prove it"
	case !f.Provable:
		return "too few robots to show less than the limit"
	case f.Verdict == NotWorse && f.WorsePermille >= 5 && f.OneIn < 20:
		return "that may well be chance"
	case f.Verdict == NotWorse && f.WorsePermille < 5:
		return ""
	case f.OneIn >= 1_000_000:
		return "by chance less than once in a million"
	}
	return fmt.Sprintf("by chance once in %d", f.OneIn)
}

// Explain describes a comparison of plan p: its progress, or one sentence per metric once it is
// evaluated. Robots are named by index; see Named. It is safe to call on unvalidated input.
func (c *Comparison) Explain(p *Plan) (out []string) {
	at := stageDisplayName(c.Stage, c.Wave) + ": "
	if !c.Judged {
		return []string{fmt.Sprintf("%s%d of %d robots have sent their metrics", at, len(c.Answers), c.Trial.Count()+c.Control.Count())}
	}
	for m := range min(len(c.Findings), len(p.Metrics)) {
		f := &c.Findings[m]
		text := at + f.describe(p.Metrics[m], p)
		if proof := f.significance(); proof != "" {
			text += " (" + proof + ")"
		}
		out = append(out, text)
	}
	if len(c.Silent) > 0 {
		out = append(out, at+c.silence())
	}
	return out
}
