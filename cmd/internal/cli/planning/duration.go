package planning

import (
	"fmt"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/consensus/window"
	"github.com/starling-swarm/starling/node/operator"
)

// workingDay is a robot's assumed working time per day, for plans that count only time in use.
const workingDay = 8 * time.Hour

// workingDays converts working time to working days, rounded up.
func workingDays(d time.Duration) int { return int((d + workingDay - 1) / workingDay) }

// formatEarliest describes the earliest completion of a plan that starts now and has the duration
// d. An example is "at least 26h46m of working time (4 working days of 8 hours)". If inUse is set,
// the plan counts only the time during which robots are working.
func formatEarliest(d time.Duration, inUse bool, now time.Time) string {
	switch {
	case inUse && d <= workingDay:
		return "at least " + human.FormatDuration(d) + " of working time"
	case inUse:
		return fmt.Sprintf("at least %s of working time (%s of 8 hours)", human.FormatDuration(d), human.Count(workingDays(d), "working day"))
	case d < 24*time.Hour:
		return "at least " + human.FormatDuration(d)
	}
	hours := int((d + time.Hour - 1) / time.Hour)
	words := human.Count(hours/24, "day")
	if hours%24 > 0 {
		words += " " + human.Count(hours%24, "hour")
	}
	return fmt.Sprintf("at least %s (until %s)", words, now.Add(d).Format("Monday, 2006-01-02 15:04"))
}

// transferCaveat returns a remark to append to the estimated duration d, which excludes the
// transfer time. If the transfer alone takes no longer than d, no remark is needed, and it returns
// "".
func transferCaveat(d time.Duration, x *operator.Cost) string {
	sending, qualifier := x.Duration()
	if sending <= d {
		return ""
	}
	return fmt.Sprintf(", but the transfer takes %s %s", qualifier, cli.FormatEstimate(sending))
}

// expiryWarning returns a warning if the plan would expire before its last robots can update. It
// checks only plans that count working time instead of elapsed time. If there is nothing to warn
// about, it returns "".
func expiryWarning(plan *rollout.Plan, p *rollout.Preview) string {
	if !plan.Choice.InUse {
		return ""
	}
	var opens time.Duration // when the last stage that updates robots opens
	for _, s := range p.Stages {
		if s.Stage != order.Soak {
			opens = s.Opens
		}
	}
	days, life := int(opens/workingDay), time.Duration(plan.Expires-plan.Created)*time.Second
	if time.Duration(days)*24*time.Hour <= life {
		return ""
	}
	return fmt.Sprintf("the plan may expire too early: the last robots update after at least %s of 8 hours, but the plan expires after %s; use --expires %dd",
		human.Count(days, "working day"), human.Count(int(life/(24*time.Hour)), "day"), 2*days)
}

// formatWindow describes a plan's update window, and whether it is open.
func formatWindow(w window.Window, now time.Time) string {
	if w.Contains(now) {
		return w.Text + " (open now)"
	}
	return w.Text + w.Next(now).Format(" (opens at Mon 2006-01-02 15:04 MST)")
}
