package planning

import (
	"time"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/node/operator"
)

// show is like Print, for the web page. It uses sentences, and omits what a technician cannot act on.
func show(c *cli.Env, v *operator.Operator, p *Plan) {
	if p.Plan.Component != fleetconfig.Component { // the difference above says what changes
		c.Print("The rollout updates %s.", p.heading(v))
		if x := &p.Cost; x.Robots > 0 {
			c.Print("The robots download up to %s each.", human.FormatBytes(x.Most))
		}
	}
	rows := p.stageRows(v, false)
	rows[0] = []string{"Stage", "Robots", "Soak time", "On failure"}
	c.Table(rows)
	if w := p.Plan.Window; !w.IsZero() {
		c.Print("Robots update only in the window %s.", formatWindow(w, time.Now()))
	}
	trial := human.FormatDuration(time.Duration(p.Plan.MinHealthySeconds) * time.Second)
	c.Print("A program that restarts must stay healthy for %s, or its robot rolls back. The rollout takes %s%s.",
		trial, formatEarliest(p.Preview.Earliest, p.Plan.Choice.InUse, time.Now()), transferCaveat(p.Preview.Earliest, &p.Cost))
	for _, w := range p.risks(v) {
		cli.PrintWarning(c, w)
	}
}
