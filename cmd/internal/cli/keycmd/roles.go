package keycmd

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/keystore"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/node/api"
)

// DraftHelp ends the help of the commands that need the owners' signatures.
const DraftHelp = `

It takes the owner's key. Where that is elsewhere, or several owners must sign, it writes a
draft for starling key cosign, and changes nothing until starling key publish.`

func keyRotate(c *cli.Env) *cobra.Command {
	var stolen bool
	var of string
	cmd := &cobra.Command{
		Use:   "rotate ROLE...",
		Short: "Replace your operator's or owner's key by a new one, also after a theft",
		Long: `Make a new key for the role operator, owner, or both, and have it take the place of yours.
Robots that are away follow by themselves when they come back.

With a new operator's key the swarm starts anew, with the same deciding robots; what runs
goes on, and so does a freeze. With --stolen nothing is waited for: a rollout under way
ends. If the thief has revoked this laptop, do it through a robot's agent: --addr.` + DraftHelp,
		Example: `  starling key rotate operator
  starling key rotate operator owner --stolen
  starling key rotate operator --stolen --addr unix:/tmp/r07.sock`,
		Args: cobra.RangeArgs(1, 2),
		RunE: func(cmd *cobra.Command, args []string) error { return rotate(cmd.Context(), c, args, of, stolen) },
	}
	StolenFlag(cmd, &stolen)
	cmd.Flags().StringVar(&of, "of", "", "whose key it replaces, by `name`, if the old one is not here")
	return cmd
}

func rotate(ctx context.Context, c *cli.Env, roles []string, of string, stolen bool) error {
	for _, role := range roles {
		if role != trust.RoleOwner && role != trust.RoleOperator {
			return problem.New(api.Usage, "starling key rotate operator", "%q: want operator or owner; the operator's key is the one for every other role", role)
		}
	}
	a, err := BeginChange(ctx, c, stolen)
	if err != nil {
		return err
	}
	defer a.Operator.Client.Close()
	for _, name := range slices.Compact(roles) {
		if next, err := keystore.PublicKey(a.Home.NextKeyFile(name)); err != nil {
			return err
		} else if a.people.HasRole(next) {
			return a.finish(ctx, &ChangeResult{Changes: []string{}, Text: "the swarm goes by the key of the last rotation, and now this laptop does"})
		}
		old, err := a.ownKey(name, of)
		if err != nil {
			return err
		}
		key, err := c.Keys().Ensure(a.Home, name, a.Home.NextKeyFile(name))
		if err != nil {
			return err
		}
		a.people.Replace(old, key)
	}
	return a.propose(ctx)
}

// ownKey returns the public key with which this laptop's user holds a role. It normally reads the
// local key file. If that file is lost, ownKey looks up the key by the user's name, which the last
// argument gives (the value of --of).
func (a *Change) ownKey(role, of string) (envelope.Key, error) {
	r, err := keystore.RoleNamed(role)
	if err != nil {
		return envelope.Key{}, err
	}
	keys := r.Keys(&a.people.Keyring).Keys
	here, err := keystore.PublicKey(a.Home.KeyFile(role))
	lost, named := a.people.Find(keys, of)
	switch {
	case err != nil:
		return here, err
	case a.people.HasRole(here) && (of == "" || of == a.people.Name(here)):
		return here, nil
	case a.people.HasRole(here):
		return here, problem.New(api.Refused, fmt.Sprintf("on that person's laptop; or here: starling key rm %s %s", role, human.ShellQuote(of)), "the key here is that of %s, not of %s", a.people.Name(here), of)
	case named:
		return lost, nil
	}
	return here, problem.New(api.Refused, "if yours is lost, say who you are: --of "+strings.Join(a.people.Names(keys), ", or --of "),
		"no %s's key that counts in swarm %s is at %s", role, a.Operator.Status.Swarm, a.Home.KeyFile(role))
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
		Short: "Make an owner's or operator's key here, and print the line that makes it count",
		Long: `Make a key for the role owner or operator on this laptop, unless there is one, and print
the line that an owner types to make it count. The line holds no secret.`,
		Example: `  starling key new owner
  starling key new operator
  starling key new owner --json`,
		Args: cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error { return newRoleKey(c, args[0]) },
	}
}

func newRoleKey(c *cli.Env, role string) error {
	if role != trust.RoleOwner && role != trust.RoleOperator {
		return problem.New(api.Usage, "starling key new operator", "%q: want owner or operator; the operator's key is the one for every other role", role)
	}
	h, err := c.Home()
	if err != nil {
		return err
	}
	if safefile.Missing(h.Path(swarmdir.OperatorFile)) {
		return problem.New(api.Refused, "starling help operator invite", "%s is no operator's directory, and these keys belong on no robot", h)
	}
	set, err := h.Trust()
	if err != nil {
		return err
	}
	p, path := keystore.PeopleOf(set, nil), h.KeyFile(role)
	if old, err := keystore.PublicKey(path); err != nil {
		return err
	} else if p.HasRole(old) {
		return problem.New(api.Refused, "for another one: starling key rotate "+role, "%s counts already", path)
	} else if p.Holders[old] != "" { // the key has been removed from its role
		path = h.NextKeyFile(role)
	}
	key, err := c.Keys().Ensure(h, role, path)
	if err != nil {
		return err
	}
	name := "NAME"
	if mine, err := keystore.PublicKey(h.KeyFile(trust.RoleOperator)); err == nil && p.Holders[mine] != "" {
		name = p.Holders[mine]
	}
	return c.Result(NewKeyResult{"starling.key/v1", role, path, key}, func() {
		c.Print("%s does not count yet. Send this line to an owner, by a way that shows it is yours:", path)
		c.Print("  starling key add %s %s %s", role, human.ShellQuote(name), keystore.FormatKey(key))
	})
}

func keyAdd(c *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "add ROLE NAME [KEY]",
		Short: "Let somebody's key count for a role",
		Long: `Let a key count for a role: owner, operator, freeze, unfreeze or report. KEY is what
starling key new or starling operator join has printed on that person's laptop. For the
last three it can be left out if NAME has a key for another of them. A role has at most
8 people. To hand one on, add the new person, and then: starling key rm.` + DraftHelp,
		Example: `  starling key add owner ana 3f9a…
  starling key add freeze marshal 77c1…
  starling key add report marshal`,
		Args: cobra.RangeArgs(2, 3),
		RunE: func(cmd *cobra.Command, args []string) error {
			return AddKey(cmd.Context(), c, args[0], args[1], args[2:])
		},
	}
}

// AddKey grants a role to the named person. The first element of the slice given is the person's
// public key. The slice may be empty if the person already has a key for another role and the new
// role is not owner.
func AddKey(ctx context.Context, c *cli.Env, role, name string, given []string) error {
	r, err := keystore.RoleNamed(role)
	if err != nil {
		return err
	}
	var key envelope.Key
	if len(given) > 0 {
		if key, err = keystore.ParseKey(given[0]); err != nil {
			return err
		}
	}
	return changeKeys(ctx, c, false, func(p *keystore.People) error {
		for _, place := range p.Delegated() {
			if has, ok := p.Find(place.Keys, name); ok && key.IsZero() && role != trust.RoleOwner {
				key = has
			}
		}
		if key.IsZero() {
			return problem.New(api.Usage, "starling help key add", "the key of %s is not known: add it to the line", name)
		}
		return p.Add(r, name, key)
	})
}

func keyRm(c *cli.Env) *cobra.Command {
	var stolen bool
	cmd := &cobra.Command{
		Use:   "rm ROLE NAME",
		Short: "Take somebody's key out of a role",
		Long:  `Take a person's key out of a role; for operator it is starling operator rm.` + DraftHelp,
		Example: `  starling key rm owner ana
  starling key rm freeze marshal
  starling key rm operator ana --stolen`,
		Args: cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			return RemoveKey(cmd.Context(), c, args[0], args[1], stolen)
		},
	}
	StolenFlag(cmd, &stolen)
	return cmd
}

// RemoveKey removes a person from a role.
func RemoveKey(ctx context.Context, c *cli.Env, role, name string, stolen bool) error {
	r, err := keystore.RoleNamed(role)
	if err != nil {
		return err
	}
	return changeKeys(ctx, c, stolen, func(p *keystore.People) error { return p.Remove(r, name) })
}

func keyThreshold(c *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "threshold ROLE K-of-N",
		Short: "Say how many people of a role must sign",
		Long: `Say how many of the N people of a role must sign: of the owners for each release and each
change of keys, of unfreeze to let updates go on, of report for the result of a simulation
or a bench test. Add their keys first: starling key add.

Two roles sign alone. One person must be able to freeze updates. An operator's signature
that starts a rollout also takes one back, and lets each robot in with nobody at the laptop.
Nothing runs that the owners have not signed.` + DraftHelp,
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
		return problem.New(api.Refused, "to have two people agree on each release: starling key threshold owner 2-of-3; on each result that a rollout waits for: starling key threshold report 2-of-3",
			"role operator cannot be split: robots go by one rule for starting a rollout, taking it back and letting a robot in, and the last two cannot wait for a second person")
	case "freeze":
		return problem.New(api.Refused, "to have two people agree that updates go on: starling key threshold unfreeze 2-of-3; to have fewer who may freeze: starling key rm freeze NAME",
			"role freeze cannot be split: whoever sees danger must be able to freeze updates alone, and at once")
	}
	var k, n uint
	if _, err := fmt.Sscanf(share, "%d-of-%d", &k, &n); err != nil || share != fmt.Sprintf("%d-of-%d", k, n) || k < 1 || k > n {
		return problem.Usage(fmt.Sprintf("%q: want K-of-N, such as 2-of-3, with K from 1 to N", share))
	}
	return changeKeys(ctx, c, false, func(p *keystore.People) error {
		keys := r.Keys(&p.Keyring)
		switch has := uint(len(keys.Keys)); {
		case has != n:
			return problem.New(api.Refused, "for more of them: starling help key add", "role %s has %d, not %d: %s", role, has, n, strings.Join(p.Names(keys.Keys), ", "))
		case keys.Threshold == k:
			return problem.New(api.Refused, "starling key ls", "role %s is %s already", role, share)
		case k == n && n > 1 && role == trust.RoleOwner:
			c.Note("warning: when one of these %d keys is lost, nobody can ever sign a release again", n)
		case k > 1 && role == "report":
			c.Note("a failed result needs %d signatures, too; one operator stops a rollout with starling rollout pause", k)
		}
		keys.Threshold = k
		return nil
	})
}
