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
	"github.com/starling-swarm/starling/node/operator"
)

// maxStageNames is the number of robots that the table of stages lists by name in one row.
const maxStageNames = 6

// Print prints a heading, the table of stages, the estimates and the warnings of a plan.
func Print(c *cli.Env, v *operator.Operator, p *Plan) {
	c.Print("Rollout plan: %s\n", p.heading(v))
	c.Table(p.stageRows(v, c.Verbose))
	c.Print("")
	field := func(label, text string) { c.Print("%-10s %s", label+":", text) }
	if t := p.Plan.Choice.Together; t.Count() > 0 {
		field("Together", human.JoinFirst(v.Roster.Names(t), 8, " ")+" (updated simultaneously, once all are ready)")
	}
	if len(p.Plan.Metrics) > 0 {
		field("Metrics", formatMetrics(p.Plan))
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
	for _, note := range p.allWarnings(v) {
		if c.Verbose && isDetectionNote(note) {
			field("Coverage", note)
		}
	}
	buildverify.PrintForPlan(c, p.Built, buildverify.PlanDependencies)
	for _, w := range p.risks(v) {
		printWarning(c, w)
	}
	suggestUSBDrive(c, &p.Cost, cmp.Or(p.file, p.Plan.Component+"-"+p.Plan.Release.Version+".star"))
	c.Print("")
}

// printWarning prints a warning as part of a plan, on standard output.
func printWarning(c *cli.Env, text string) { c.Print("%s %s", c.Color(cli.Yellow, "warning:"), text) }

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
