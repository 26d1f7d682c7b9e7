package enroll

import (
	"context"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// secretsTimeout bounds the delay that the check for secrets adds to a command.
const secretsTimeout = 3 * time.Second

// activeSettings returns the active version of the settings, or "" if there is none.
func activeSettings(s *node.Status) string {
	for _, c := range s.Components {
		if c.Name == fleetconfig.Component && c.Active != nil {
			return c.Active.Version
		}
	}
	return ""
}

// HasSettings reports whether the swarm has an active version of the settings.
func HasSettings(s *node.Status) bool { return activeSettings(s) != "" }

// MayHaveSecrets reports whether the active settings contain secrets, or cannot be read. The result only
// selects a hint.
func MayHaveSecrets(ctx context.Context, cl *api.Client) bool {
	ctx, cancel := context.WithTimeout(ctx, secretsTimeout)
	defer cancel()
	s, err := cl.Status(ctx)
	if err != nil || !HasSettings(s) {
		return false
	}
	data, err := cl.FleetConfig(ctx, activeSettings(s))
	if err != nil {
		return true
	}
	doc, err := fleetconfig.Decode(data)
	return err != nil || slices.ContainsFunc(doc.Entries, func(e fleetconfig.Entry) bool { return e.Secret != nil })
}

// HintSecrets tells the user of a robot that has joined how it gets its secrets.
func (r *JoinResult) HintSecrets(c *cli.Env) {
	if r.HasSettings {
		c.Hint("if the programs of %s use secrets, they wait until you run on the operator's laptop: starling config apply", r.Node)
	}
}
