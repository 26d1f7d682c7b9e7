package keycmd

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/keychange"
	"github.com/starling-swarm/starling/cmd/internal/keystore"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/node/api"
)

func keyRotate(c *cli.Env) *cobra.Command {
	var stolen bool
	var of string
	cmd := &cobra.Command{
		Use:   "rotate ROLE...",
		Short: "Replace your operator or owner key, for example after a theft",
		Long: `Generate a new key for the role "operator", "owner" or both, and replace your
current key with it. Offline robots receive the change when they reconnect.

Rotating an operator key re-bootstraps the swarm with the same voters. Programs
keep running, and a freeze stays in effect.

With --stolen, the command does not wait for quorum, and ends any rollout in
progress. If the thief has revoked this laptop, use --addr to connect to a
robot's agent.` + keychange.DraftHelp,
		Example: `  starling key rotate operator
  starling key rotate operator owner --stolen
  starling key rotate operator --stolen --addr unix:/tmp/r07.sock`,
		Args: cobra.RangeArgs(1, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			return keychange.Rotate(cmd.Context(), c, args, of, stolen)
		},
	}
	keychange.StolenFlag(cmd, &stolen)
	cmd.Flags().StringVar(&of, "of", "", "`name` of the person whose key to replace, if the old key is not on this laptop")
	return cmd
}

// NewKeyResult is the output of "starling key new".
type NewKeyResult struct {
	Schema string       `json:"schema"`
	Role   string       `json:"role"`
	File   string       `json:"file"`
	Key    envelope.Key `json:"key"`
}

func keyNew(c *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "new ROLE",
		Short: "Generate an owner or operator key on this laptop",
		Long: `Generate a key for the role "owner" or "operator" on this laptop, unless the key
already exists. Then print the command that an owner must run to authorize the
key. The printed command contains no secrets.`,
		Example: `  starling key new owner
  starling key new operator
  starling key new owner --json`,
		Args: cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error { return newRoleKey(c, args[0]) },
	}
}

func newRoleKey(c *cli.Env, role string) error {
	if role != trust.RoleOwner && role != trust.RoleOperator {
		return problem.New(api.Usage, "starling key new operator", "invalid role %q: expected owner or operator (all other roles use the operator key)", role)
	}
	h, err := c.Home()
	if err != nil {
		return err
	}
	if safefile.Missing(h.Path(swarmdir.OperatorFile)) {
		return problem.New(api.Refused, "starling help operator invite", "%s is not an operator's swarm directory: owner and operator keys must not be stored on a robot", h)
	}
	set, err := h.Trust()
	if err != nil {
		return err
	}
	p, path := keystore.PeopleOf(set, nil), h.KeyFile(role)
	if old, err := keystore.PublicKey(path); err != nil {
		return err
	} else if p.HasRole(old) {
		return problem.New(api.Refused, "to replace the key, run: starling key rotate "+role, "%s already holds a valid key", path)
	} else if p.Holders[old] != "" { // the key has been removed from its role
		path = h.NextKeyFile(role)
	}
	key, err := c.Keys().Ensure(h, role, path)
	if err != nil {
		return err
	}
	return c.Result(NewKeyResult{"starling.key/v1", role, path, key}, func() {
		c.Print("The key %s is not authorized yet.\nSend this command to an owner, over a channel that proves your identity:", path)
		c.Print("  %s", addCommand(h, role, ownName(h, p), key))
	})
}

// ownName returns the name of the holder of the directory's operator key, or a placeholder.
func ownName(h swarmdir.Dir, p *keystore.People) string {
	mine, _ := keystore.PublicKey(h.KeyFile(trust.RoleOperator)) // an unreadable key has no holder
	return cmp.Or(p.Holders[mine], "NAME")
}

// addCommand returns the command with which an owner authorizes a key of the directory h.
func addCommand(h swarmdir.Dir, role, name string, key envelope.Key) string {
	swarm := h.Swarm()
	command := fmt.Sprintf("starling key add %s %s %s", role, human.ShellQuote(name), keystore.FormatKeyFor(key, swarm))
	if swarm != "" {
		command += " --swarm " + human.ShellQuote(swarm)
	}
	return command
}

func keyAdd(c *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "add ROLE NAME [KEY]",
		Short: "Grant a role to a person's key",
		Long: `Grant a role to a person's key. ROLE is owner, release, operator, freeze,
unfreeze or report. KEY is the public key that "starling key new" or "starling
operator join" printed on that person's laptop. It ends with the ID of its swarm,
and any other swarm refuses it.

For a key in ssh-agent or behind a signing command, KEY is the path of its public
key: an Ed25519 key in OpenSSH or PEM format. Such a key can have the role owner,
or the role release, which signs releases but cannot change owners or operators.

For freeze, unfreeze and report, you can omit KEY if NAME already has one of
these roles. A role can have at most 8 people. To transfer a role, add the new
person, then remove the previous person with "starling key rm".` + keychange.DraftHelp,
		Example: `  starling key add owner ana 3f9a…
  starling key add release ci ci.pub
  starling key add report marshal`,
		Args: cobra.RangeArgs(2, 3),
		RunE: func(cmd *cobra.Command, args []string) error {
			return keychange.AddKey(cmd.Context(), c, args[0], args[1], args[2:])
		},
	}
}

func keyRm(c *cli.Env) *cobra.Command {
	var stolen bool
	var after []string
	cmd := &cobra.Command{
		Use:   "rm ROLE NAME",
		Short: "Remove a person's key from a role",
		Long: `Remove a person's key from a role. For the role "operator", this also revokes
the person's laptops. To remove all keys of a person, use "starling operator rm".

For the role "release", --stolen also withdraws the releases that the key has
signed, rolls them back, and repairs the roles, the release counters and the
swarm's date. Name the last release that you trust with --after, once for each
component. Otherwise all releases of the key are withdrawn.` + keychange.DraftHelp,
		Example: `  starling key rm owner ana
  starling key rm operator ana --stolen
  starling key rm release ci --stolen --after app/1.4`,
		Args: cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			return keychange.RemoveKey(cmd.Context(), c, args[0], args[1], stolen, after)
		},
	}
	cmd.Flags().StringArrayVar(&after, "after", nil, "with a stolen release key, withdraw only what was signed after this `RELEASE` of its component (can be repeated)")
	keychange.StolenFlag(cmd, &stolen)
	return cmd
}

func keyThreshold(c *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "threshold ROLE K-of-N",
		Short: "Set the number of signatures that a role requires",
		Long: `Require signatures from K of the N people who have a role. Add their keys first
with "starling key add". These roles support a threshold:

  owner      signs each release and each change of keys
  unfreeze   clears a freeze
  report     signs the result of a simulation or a bench test

The roles "freeze" and "operator" always need only one signature. One person
must be able to freeze updates. The operator key starts rollouts, but it also
rolls them back and admits robots while the laptop is unattended. Robots never
run a release that the owners have not signed.` + keychange.DraftHelp,
		Example: `  starling key threshold owner 2-of-3
  starling key threshold unfreeze 2-of-2
  starling key threshold report 2-of-3`,
		Args: cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error { return runThreshold(cmd.Context(), c, args[0], args[1]) },
	}
}

func runThreshold(ctx context.Context, c *cli.Env, role, share string) error {
	r, err := keystore.RoleNamed(role)
	if err != nil {
		return err
	}
	switch role {
	case trust.RoleOperator:
		return problem.New(api.Refused, "to require two signatures on each release, use \"starling key threshold owner 2-of-3\". For test results, use \"starling key threshold report 2-of-3\"",
			"the role \"operator\" does not support a threshold: the key that starts rollouts also rolls them back and admits robots, which cannot wait for a second person")
	case keystore.ReleaseRole:
		return problem.New(api.Refused, "to require two signatures on each release, remove the release keys and use \"starling key threshold owner 2-of-3\"",
			"the role \"release\" does not support a threshold: a release key signs unattended")
	case "freeze":
		return problem.New(api.Refused, "to require two signatures to clear a freeze, use \"starling key threshold unfreeze 2-of-3\". To restrict freezing, use \"starling key rm freeze NAME\"",
			"the role \"freeze\" does not support a threshold: in an emergency, one person must be able to freeze updates immediately")
	}
	var k, n uint
	if _, err := fmt.Sscanf(share, "%d-of-%d", &k, &n); err != nil || share != fmt.Sprintf("%d-of-%d", k, n) || k < 1 || k > n {
		return problem.Usage(fmt.Sprintf("invalid threshold %q: expected K-of-N, such as 2-of-3, with K between 1 and N", share))
	}
	return keychange.Edit(ctx, c, func(p *keystore.People) error {
		keys := r.Keys(&p.Keyring)
		switch has := uint(len(keys.Keys)); {
		case has != n:
			return problem.New(api.Refused, "to add people to the role, see: starling help key add", "role %s has %s, but the threshold is for %d keys (key holders: %s)", role, human.Count(int(has), "key"), n, strings.Join(p.Names(keys.Keys), ", "))
		case keys.Threshold == k:
			return problem.New(api.Refused, "starling key ls", "the threshold of role %s is already %s", role, share)
		case k > 1 && role == trust.RoleOwner && len(p.Release) > 0:
			return problem.New(api.Refused, "first run: starling key rm release "+p.Name(p.Release[0]), "cannot require %d owner signatures while the swarm has a release key, which signs releases alone", k)
		case k == n && n > 1 && role == trust.RoleOwner:
			c.Warn("if any of these %d owner keys is lost, no release can ever be signed again", n)
		case k > 1 && role == "report":
			c.Note("note: a failed test result also needs %d signatures. A single operator can still stop a rollout with: starling rollout pause", k)
		}
		keys.Threshold = k
		return nil
	})
}
