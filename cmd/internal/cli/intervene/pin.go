package intervene

import (
	"context"
	"fmt"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// Pin pins a robot to the release of a component that it runs. If clear is set, it removes the pin.
func Pin(ctx context.Context, c *cli.Env, id member.ID, component string, p member.Pin, clear bool) error {
	cl, err := c.Client()
	if err != nil {
		return err
	}
	w, err := cl.Node(ctx, id)
	if err != nil {
		return err
	}
	if clear {
		return setPin(ctx, c, cl, id, component, "", fmt.Sprintf("%s is no longer pinned", id))
	}
	runs := ""
	for _, r := range w.Reports {
		if r.Component == component && r.Running != nil && (component != fleetconfig.Component || r.Running.Counter > 0) {
			runs = r.Running.Version
		}
	}
	switch {
	case runs == "":
		return problem.New(api.Refused, "starling node show "+string(id), "cannot pin %s: it has not reported a release of %s", id, component)
	case p.Version != "" && p.Version != runs:
		return problem.New(api.Refused, fmt.Sprintf("to use the previous release, first run on the robot: starling rollback --local; to pin the current release: starling pin %s", id),
			"cannot pin %s to %s: it runs %s %s, and a pin does not change the release", id, p.Version, component, runs)
	}
	p.Version = runs
	if label := p.Label(); len(label) > 64 {
		return problem.Usage(fmt.Sprintf("invalid --reason: too long by %s", human.Count(len(label)-64, "byte")))
	}
	if operator.MayIgnorePins(w) {
		c.Note("warning: %s runs an older version of Starling that may not support pins; until you update Starling there, %s may still install new releases", id, id)
	}
	return setPin(ctx, c, cl, id, component, p.Label(), fmt.Sprintf("%s is %s", id, p))
}

func setPin(ctx context.Context, c *cli.Env, cl *api.Client, id member.ID, component, label, text string) error {
	out, err := cl.SetLabels(ctx, id, map[string]string{member.PinLabel(component): label})
	if err != nil {
		return err
	}
	out.Text = text
	return c.Result(out, func() { c.Print("%s", text) })
}
