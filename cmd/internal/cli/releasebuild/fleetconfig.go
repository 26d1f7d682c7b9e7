package releasebuild

import (
	"context"
	"slices"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
	"github.com/starling-swarm/starling/node/update"
)

// RobotsHaveConfigName reports whether the robots run software of their own under the name of the
// built-in component for the fleet configuration. Such a component may be older than the built-in one.
func RobotsHaveConfigName(ctx context.Context, v *operator.Operator) (bool, error) {
	if active := v.Swarm().Active(fleetconfig.Component); !active.IsZero() {
		rel, _, err := v.FetchRelease(ctx, active)
		return err == nil && !fleetconfig.IsRelease(rel), err
	}
	all, err := v.Client.Nodes(ctx)
	if err != nil {
		return false, err
	}
	for _, n := range all.Nodes {
		for _, r := range n.Reports {
			if running := r.Running.Ref(); r.Component == fleetconfig.Component && running.Digest != update.Packaged.Digest {
				return isOwnSoftware(ctx, v, running)
			}
		}
	}
	return false, nil
}

// isOwnSoftware reports whether a robot that runs this release, which may be zero, has its own component.
func isOwnSoftware(ctx context.Context, v *operator.Operator, running manifest.Ref) (bool, error) {
	signed := slices.DeleteFunc(v.Trust.Releases(), func(l trust.Listed) bool { return l.Component != fleetconfig.Component })
	if len(signed) == 0 {
		return true, nil // robots create the built-in component only for a signed release
	}
	if _, ok := v.Trust.ReleaseByDigest(running.Digest); !ok {
		running = signed[len(signed)-1].Ref
	}
	rel, _, err := v.FetchRelease(ctx, running)
	return err == nil && !fleetconfig.IsRelease(rel), err
}

// CheckComponentName rejects the name of the fleet configuration for a release with other content.
func CheckComponentName(ctx context.Context, c *cli.Env, component string) error {
	if component != fleetconfig.Component {
		return nil
	}
	v, err := c.Connect(ctx)
	if err != nil { // a build machine has no agent
		c.Note("warning: the component name %s is reserved for starling config apply, unless robot.yaml defines such a component", component)
		return nil
	}
	if own, err := RobotsHaveConfigName(ctx, v); own || err != nil {
		return err
	}
	return problem.New(api.Refused, "to change settings, use starling config set and starling config apply; for your own files, use another --component",
		"the component %s is reserved for the fleet's settings and secrets", component)
}
