package operatorcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/enroll"
	"github.com/starling-swarm/starling/cmd/internal/keystore"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/cmd/internal/setup"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/operator"
)

// JoinResult is the output of "starling operator join".
type JoinResult struct {
	Schema string       `json:"schema"`
	Swarm  string       `json:"swarm"`
	Dir    string       `json:"dir"`
	Name   string       `json:"name"`
	Key    envelope.Key `json:"key"`
	// OwnerKey is absent if the invite grants no owner key.
	OwnerKey envelope.Key `json:"owner_key,omitzero"`
}

func operatorJoin(c *cli.Env) *cobra.Command {
	var links setup.Network
	var wait bool
	cmd := &cobra.Command{
		Use:   "join FILE | TEXT | -",
		Short: "Join a swarm as an operator, using an invite",
		Long: `Generate your keys on this laptop, protected by your own passphrase, and join the
swarm. The inviting laptop receives the public keys, and an owner confirms their
fingerprints there. The command also prints what any other owner can run instead.

On a terminal, the command then starts this laptop's node, and waits until the
keys are authorized. You can interrupt and repeat it at any time.`,
		Example: `  starling operator join ana.invite
  starling operator join ana.invite --dir ./orchard
  starling operator join ana.invite --passphrase-file secret.txt --json`,
		Args:        cobra.MinimumNArgs(1),
		Annotations: cli.Endless,
		RunE: func(cmd *cobra.Command, args []string) error {
			return joinOperator(cmd.Context(), c, args, links, shouldWait(c, cmd, wait))
		},
	}
	cmd.Flags().BoolVar(&wait, "wait", false, "start the node in the background, and wait until an owner has confirmed the keys (the default on a terminal, without --yes)")
	cli.NetworkFlags(&links, cmd)
	profile := cmd.Flags().Lookup("profile")
	profile.Usage, profile.DefValue, links.Profile = profile.Usage+" (default: the profile in the invite)", "", ""
	return cmd
}

func joinOperator(ctx context.Context, c *cli.Env, args []string, links setup.Network, wait bool) error {
	i, _, err := enroll.ReadInvite(c, args)
	if err != nil {
		return err
	}
	name := i.Labels[operator.PersonLabel]
	if !enroll.IsForOperator(i) {
		return problem.New(api.Usage, "ask an operator to run: starling operator invite NAME", "this invite is for robots, not for operators")
	}
	h, err := invitedHome(c, i, name, links)
	if err != nil {
		return err
	}
	var keys join.Applicant
	if keys.Operator, err = keystore.PublicKey(h.KeyFile(trust.RoleOperator)); err != nil {
		return err
	}
	if keys.Owner, err = keystore.PublicKey(h.KeyFile(trust.RoleOwner)); err != nil {
		return err
	}
	if err := joinOnce(ctx, c, h, i, &keys); err != nil {
		return err
	}
	out := &JoinResult{"starling.operator/v1", i.Swarm, string(h), name, keys.Operator, keys.Owner}
	if err := c.Result(out, func() { printJoined(c, h, out, wait) }); err != nil || !wait {
		return err
	}
	return awaitAcceptance(ctx, c, h, out)
}

// joinOnce makes the node of h a member, unless it has already joined with this invite.
func joinOnce(ctx context.Context, c *cli.Env, h swarmdir.Dir, i *join.Invite, keys *join.Applicant) error {
	if _, err := node.SwarmOf(h.Path("node")); err == nil {
		used, err := os.ReadFile(h.Path(swarmdir.InviteIDFile))
		if string(used) == i.ID || err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		old := "~/starling-" + swarmdir.ShortName(i.Swarm) + ".old"
		return problem.New(api.Refused, fmt.Sprintf("if you were removed, you need new keys: stop the node (starling agent stop%s), then run: mv %s %s && %s", c.DirFlag(h), human.ShellQuote(string(h)), old, c.CommandLine),
			"this invite was not used: %s has already joined swarm %s with an earlier invite", h, i.Swarm)
	}
	if err := safefile.Write(h.Path(swarmdir.InviteIDFile), []byte(i.ID), 0o600); err != nil {
		return err
	}
	return h.OnFreePorts(func(env []string, started func() error) error {
		cfg, err := config.Load(h.Path(swarmdir.OperatorFile), env)
		if err != nil {
			return err
		}
		if _, err := enroll.Join(ctx, c, cfg, i, enroll.JoinOptions{Applicant: keys}); err != nil {
			return err
		}
		return started()
	})
}

func printJoined(c *cli.Env, h swarmdir.Dir, out *JoinResult, waits bool) {
	fingerprints, command := "operator "+out.Key.Short(), fmt.Sprintf("starling operator accept %s %s", out.Name, keystore.FormatKeyFor(out.Key, out.Swarm))
	if !out.OwnerKey.IsZero() {
		fingerprints = "owner " + out.OwnerKey.Short() + ", " + fingerprints
		command += " --owner-key " + keystore.FormatSecondKey(out.OwnerKey, out.Swarm)
	}
	c.Print("This laptop has joined swarm %s. The person who invited you must now confirm these fingerprints:", out.Swarm)
	c.Print("  %s", fingerprints)
	c.Print("Any other owner needs this command, over a channel that proves your identity. It contains no secrets:")
	c.Print("  %s --swarm %s", command, human.ShellQuote(out.Swarm))
	if !waits {
		c.Hint("to start this laptop's node, run: starling agent --detach%s", c.DirFlag(h))
	}
}

// awaitAcceptance starts the node of h unless it runs, and waits until the swarm accepts the operator key.
func awaitAcceptance(ctx context.Context, c *cli.Env, h swarmdir.Dir, joined *JoinResult) error {
	flag := c.DirFlag(h)
	cl, err := cli.EnsureNode(ctx, c, h)
	if err != nil {
		return err
	}
	c.Note("Waiting for the confirmation. If you press Ctrl-C, the keys still work as soon as they are confirmed.")
	v := c.NewOperator(cl)
	var failure error
	err = async.Poll(ctx, pollInterval, func() bool {
		failure = v.Refresh(ctx)
		return failure == nil && slices.Contains(v.Trust.Operator().Keys, joined.Key)
	})
	if err != nil {
		if failure != nil && !errors.Is(failure, ctx.Err()) {
			c.Warn("cannot read the swarm's keys: %s", problem.Of(failure).Reason)
		}
		return problem.New(api.ProblemOf(err).Code, "to check your keys later, run: starling key ls"+flag, "stopped waiting; your keys are not confirmed yet")
	}
	if !c.JSON {
		roles := lists.Map(keystore.PeopleOf(v.Trust, v.Roster).RolesOf(joined.Name), func(r keystore.Role) string { return r.Name })
		c.Print("Your keys are confirmed, with the roles: %s.", strings.Join(roles, ", "))
		c.Print("Back them up to another device: starling key backup%s FILE", flag)
	}
	return nil
}

// invitedHome creates the swarm directory of an invited operator, or returns the directory of an
// earlier attempt.
func invitedHome(c *cli.Env, i *join.Invite, name string, links setup.Network) (swarmdir.Dir, error) {
	h, err := c.HomeFor(swarmdir.ShortName(i.Swarm))
	if err != nil {
		return "", err
	}
	if cfg, err := config.Load(h.Path(swarmdir.OperatorFile), h.NodeEnv()); err == nil && cfg.Swarm == i.Swarm && cfg.Name == name {
		return h, nil
	}
	if h, err = c.NewHome(swarmdir.ShortName(i.Swarm)); err != nil {
		return "", err
	}
	links.Profile = cmp.Or(links.Profile, i.Profile)
	text, err := links.YAML()
	if err != nil {
		return "", err
	}
	p, err := c.Keys().NewPassphrase()
	if err != nil {
		return "", err
	}
	c.Keys().Passphrase = p // starting the node must not prompt for it again
	roles := []string{trust.RoleOperator, trust.RoleOwner}
	if i.Labels[shipsLabel] == "no" {
		roles = roles[:1]
	}
	return h, h.Create(func(half swarmdir.Dir) error {
		for _, role := range roles {
			if _, err := keystore.Generate(half.KeyFile(role), role, p); err != nil {
				return err
			}
		}
		return half.WriteOperatorConfig(i.Swarm, name, text)
	})
}
