package planning

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/buildverify"
	"github.com/starling-swarm/starling/cmd/internal/keystore"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/consensus/terms"
	"github.com/starling-swarm/starling/consensus/window"
	"github.com/starling-swarm/starling/node/operator"
)

// maxStageNames is the number of robots that the table of stages lists by name in one row.
const maxStageNames = 6

// maxPackageGroups is the number of groups of robots with the same system packages that a plan lists.
const maxPackageGroups = 10

// Print prints a heading, the table of stages, the estimates and the warnings of a plan.
func Print(c *cli.Env, v *operator.Operator, p *Plan) {
	if c.Show != nil {
		show(c, v, p)
		return
	}
	c.Print("Rollout plan: %s\n", p.heading(v))
	c.Table(p.stageRows(v, c.Verbose))
	c.Print("")
	field := func(label, text string) { c.Print("%-10s %s", label+":", text) }
	if s := p.Plan.Settings; !s.IsZero() {
		field("Settings", fmt.Sprintf("version %s → %s, in the same restart as the release; a rollback undoes both", cmp.Or(p.Plan.SettingsFrom.Version, "(none)"), s.Version))
	}
	if t := p.Plan.Choice.Together; t.Count() > 0 {
		field("Together", human.JoinFirst(v.Roster.Names(t), 8, " ")+" (updated simultaneously, once all are ready)")
	}
	if len(p.Plan.Metrics) > 0 {
		field("Metrics", formatMetrics(p.Plan))
	}
	for i, g := range p.Packages {
		if i == maxPackageGroups && !c.Verbose {
			field("Packages", fmt.Sprintf("%d more groups; to list them, add -v", len(p.Packages)-i))
			break
		}
		field("Packages", g.String())
	}
	field("Download", formatDownload(&p.Cost))
	if p.Cost.Robots > 0 {
		field("Transfer", formatTransferTime(&p.Cost))
	}
	if !p.Plan.Transfer.IsZero() {
		field("Limits", p.Plan.Transfer.String())
	}
	if w := p.Plan.Window; !w.IsZero() {
		field("Window", formatWindow(w, time.Now()))
	}
	duration := formatEarliest(p.Preview.Earliest, p.Plan.Choice.InUse, time.Now())
	if v.Status.IntermittentPower || p.Plan.HoldsOnSilence() {
		duration = "at least " + human.FormatDuration(p.Preview.Earliest) + " with robots switched on; soak times count only while a robot is on"
	}
	field("Duration", duration+transferCaveat(p.Preview.Earliest, &p.Cost))
	if p.Plan.HoldsOnSilence() {
		field("Power", "a robot that loses power during its update holds its stage until it returns (--on-silence)")
	}
	field("Expires", time.Unix(p.Plan.Expires, 0).Format("2006-01-02 15:04"))
	if name := p.signerName(c, v); name != "" {
		field("Signer", name)
	}
	if c.Verbose {
		for _, note := range p.Preview.Coverage {
			field("Coverage", note)
		}
	}
	buildverify.PrintForPlan(c, p.Built, buildverify.PlanDependencies)
	for _, w := range p.risks(v) {
		cli.PrintWarning(c, w)
	}
	suggestUSBDrive(c, &p.Cost, p.Release)
	c.Print("")
}

// heading returns text such as "app 1.0 → 1.1 (1.9 MiB) on 4 robots, one at a time".
func (p *Plan) heading(v *operator.Operator) string {
	from := p.Plan.From.Version
	switch {
	case from != "":
	case slices.ContainsFunc(p.Release.Variants, func(v manifest.Variant) bool { return v.Driver == manifest.AgentDriver }):
		from = "(installed package)"
	case v.Status.Adopted > 0 && p.Plan.Component != fleetconfig.Component:
		from = "(adopted programs)"
	default:
		from = "(none)"
	}
	var largest uint64
	for _, variant := range p.Release.Variants {
		largest = max(largest, variant.Bytes)
	}
	size := human.FormatBytes(int64(largest))
	if len(p.Release.Variants) > 1 {
		size = "up to " + size
	}
	text := fmt.Sprintf("%s %s → %s (%s) on %s", p.Plan.Component, from, p.Plan.Release.Version, size, human.Count(p.Preview.Robots, "robot"))
	if p.Preview.Robots > 1 {
		text += ", " + formatConcurrency(p.Preview)
	}
	return text
}

// stageRows returns the table of stages. If verbose is set, it includes the batches and start times.
func (p *Plan) stageRows(v *operator.Operator, verbose bool) [][]string {
	rows := [][]string{{"STAGE", "ROBOTS", "SOAK TIME", "ON FAILURE", "BATCHES", "EARLIEST START"}}
	if p.Plan.Sim {
		rows = append(rows, []string{"simulation", "-", "until the test result", "hold", "-", "0s"})
	}
	for _, s := range p.Preview.Stages {
		gate := map[order.Stage]rollout.Gate{order.Canary: p.Plan.CanaryGate, order.Wave: p.Plan.WaveGate, order.Soak: p.Plan.SoakGate}[s.Stage]
		robots := human.JoinFirst(v.Roster.Names(s.Robots), maxStageNames, " ")
		if s.Stage == order.Soak {
			robots = fmt.Sprint("all ", s.Robots.Count())
		}
		soak := human.FormatDuration(s.Soak)
		if s.Exposure > 0 {
			soak += fmt.Sprintf(" each, %s in total", human.FormatDuration(s.Exposure))
		}
		if s.Stage == order.HIL {
			soak = "until the test result"
		}
		if gate.OnPass == rollout.Hold {
			soak += ", then approval"
		}
		onFail := "hold"
		if gate.OnFail == rollout.Revert {
			onFail = "roll back"
		}
		if s.Limit > 0 && s.Stage != order.HIL {
			onFail += fmt.Sprintf(" (tolerates %s)", human.Count(s.Limit, "failure"))
		}
		rows = append(rows, []string{terms.Stage(s.Stage.String(), s.Wave), robots, soak, onFail, fmt.Sprint(s.Batches), human.FormatDuration(s.Opens)})
	}
	if !verbose {
		for i := range rows {
			rows[i] = rows[i][:4]
		}
	}
	return rows
}

// signerName returns the name of the operator who has signed the plan or would sign it. It returns
// "" if the name is unknown, as on a machine without an operator key.
func (p *Plan) signerName(c *cli.Env, v *operator.Operator) string {
	if v.Trust == nil {
		return ""
	}
	key := p.signedBy
	if key.IsZero() {
		h, err := c.Home()
		if err != nil {
			return ""
		}
		if key, err = keystore.PublicKey(h.KeyFile(trust.RoleOperator)); err != nil {
			return "" // signing reports the error
		}
	}
	return keystore.PeopleOf(v.Trust, v.Roster).Holders[key]
}

// formatDownload describes how much data the robots must download.
func formatDownload(x *operator.Cost) string {
	if x.Robots == 0 {
		return "none, the robots already have the contents of all files"
	}
	total := human.FormatBytes(x.Total) + " before compression"
	if x.Packed {
		total = "about " + human.FormatBytes(x.Total)
	}
	text := fmt.Sprintf("%s (%s, up to %s each)", total, human.Count(x.Robots, "robot"), human.FormatBytes(x.Most))
	if x.Whole {
		text += "; assumes full images, because this node does not have the previous release"
	}
	return text
}

// suggestUSBDrive prints a warning if carrying the release to the robots is faster than the network.
func suggestUSBDrive(c *cli.Env, x *operator.Cost, rel *manifest.Release) {
	star := rel.Component + "-" + rel.Version + ".star"
	byHand := time.Duration(x.StickSeconds) * time.Second
	if d, _ := x.Duration(); byHand < d {
		cli.PrintWarning(c, fmt.Sprintf("a USB drive would be faster than the network: about %s to copy %s to %s", cli.FormatEstimate(byHand), star, human.Count(x.Robots, "robot")))
		c.Hint("to use a USB drive, run starling release export %s -o %s here, and on each robot: starling release import %[2]s", rel.Target(), star)
	}
}

func formatTransferTime(x *operator.Cost) string {
	d, qualifier := x.Duration()
	if x.Links == 0 {
		text := "unknown, no link speed has been measured yet"
		if d > 0 {
			text += fmt.Sprintf("; %s %s for this size at the rate limit of %s/s", qualifier, cli.FormatEstimate(d), human.FormatBytes(x.Limit))
		}
		return text
	}
	how := "if all robots download at once"
	if x.Shared {
		how = "of airtime on one shared radio"
	}
	text := fmt.Sprintf("%s %s %s, at %s/s (measured earlier on %s)", qualifier, cli.FormatEstimate(d), how, human.FormatBytes(x.Rate), human.Count(x.Links, "link"))
	if x.Limit > 0 && x.Limit < x.Rate {
		text += fmt.Sprintf(", limited to %s/s per node", human.FormatBytes(x.Limit))
	}
	return text
}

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
