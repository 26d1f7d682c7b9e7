package rolloutcmd

import (
	"fmt"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/operator"
)

// workingDay is how long a robot works a day, where a plan counts only that.
const workingDay = 8 * time.Hour

// workingDays is in how many days robots work for so long.
func workingDays(d time.Duration) int { return int((d + workingDay - 1) / workingDay) }

// earliest says when a plan that takes so long can be done if it starts now: "26h46m of work at the
// earliest: 4 working days of 8 hours". inUse says that only hours of work count.
func earliest(d time.Duration, inUse bool, now time.Time) string {
	switch {
	case inUse && d <= workingDay:
		return human.FormatDuration(d) + " of work at the earliest"
	case inUse:
		return fmt.Sprintf("%s of work at the earliest: %s of 8 hours", human.FormatDuration(d), cli.Plural(workingDays(d), "working day"))
	case d < 24*time.Hour:
		return human.FormatDuration(d) + " at the earliest"
	}
	hours := int((d + time.Hour - 1) / time.Hour)
	words := cli.Plural(hours/24, "day")
	if hours%24 > 0 {
		words += " " + cli.Plural(hours%24, "hour")
	}
	return fmt.Sprintf("%s at the earliest: %s", words, now.Add(d).Format("Monday, 2006-01-02 15:04"))
}

// butSending is what to add to a time that counts no transfer, if that alone takes longer.
func butSending(d time.Duration, x *operator.Cost) string {
	sending, qualifier := x.Duration()
	if sending <= d {
		return ""
	}
	return fmt.Sprintf(", but the transfer takes %s %s", qualifier, cli.FormatEstimate(sending))
}

// endsBefore warns of a plan that counts only hours of work, and ends before its last robots could
// have their turn; else it is empty.
func endsBefore(plan *rollout.Plan, p *rollout.Preview) string {
	if !plan.Choice.InUse {
		return ""
	}
	var opens time.Duration // of the last stage in which robots switch
	for _, s := range p.Stages {
		if s.Stage != order.Soak {
			opens = s.Opens
		}
	}
	days, life := int(opens/workingDay), time.Duration(plan.Expires-plan.Created)*time.Second
	if time.Duration(days)*24*time.Hour <= life {
		return ""
	}
	return fmt.Sprintf("the last robots have their turn after %s of 8 hours at the earliest, and the plan ends after %s: --expires %dd",
		cli.Plural(days, "working day"), cli.Plural(int(life/(24*time.Hour)), "day"), 2*days)
}
