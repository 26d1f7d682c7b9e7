package inspectcmd

import (
	"context"

	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/keystore"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/operator"
)

// keyWarnings returns warnings about unfinished key rotations in the swarm directory. The agent
// cannot report them, because it does not read key files.
func keyWarnings(ctx context.Context, c *cli.Env, v *operator.Operator) (out []node.Warning) {
	h, err := c.Home()
	if err != nil || !v.Status.Joined { // status also works without a swarm directory
		return nil
	}
	for _, role := range []string{trust.RoleOwner, trust.RoleOperator} {
		path := h.NextKeyFile(role)
		if safefile.Missing(path) {
			continue
		}
		w := node.Warning{Code: "rotation_unfinished", Text: "the rotation of the " + role + " key is incomplete: the new key " + path, Next: "starling key rotate " + role}
		set, unknown := v.FetchTrust(ctx)
		switch key, err := keystore.PublicKey(path); {
		case err != nil:
			w.Text += " is damaged"
			w.Next = "restore the key file from a backup or move it to another directory, then run: " + w.Next
		case unknown != nil:
			w.Next = "starling key ls"
		case keystore.PeopleOf(set, nil).HasRole(key):
			w.Text += " is valid in the swarm, but this laptop does not use it yet"
		default:
			w.Text += " is not valid in the swarm yet"
			w.Next += " (or, if the rotation wrote a draft: starling key publish FILE); to cancel the rotation, move the new key file to another directory"
		}
		out = append(out, w)
	}
	return out
}
