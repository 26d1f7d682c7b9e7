package recovercmd

import (
	"context"
	"slices"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/keychange"
	"github.com/starling-swarm/starling/cmd/internal/keystore"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// colleaguesHome returns the directory in which this user operates the backup's swarm with another operator
// key, or "" if there is none.
func colleaguesHome(c *cli.Env, b *keystore.Backup) swarmdir.Dir {
	h := c.GivenHome()
	if h == "" {
		s, _ := swarmdir.Find(b.Swarm) // an unknown swarm gets a new directory
		h = s.Dir
	}
	if id, err := node.SwarmOf(h.Path("node")); h == "" || err != nil || id != b.Swarm {
		return ""
	}
	mine, err := keystore.PublicKey(h.KeyFile(trust.RoleOperator))
	lost, _, damaged := trust.PublicOf(b.Operator)
	if err != nil || damaged != nil || mine.IsZero() || mine == lost {
		return ""
	}
	return h
}

// restoreInto gives the operator of h what a colleague's lost laptop had, and revokes the member named
// replaces. The backup's operator key and spare node stay unused. An interrupted restore can be repeated.
func restoreInto(ctx context.Context, c *cli.Env, h swarmdir.Dir, b *keystore.Backup, replaces string) error {
	flag := c.DirFlag(h)
	if _, err := cli.EnsureNode(ctx, c, h); err != nil {
		return err
	}
	a, err := keychange.Begin(ctx, c, false)
	if err != nil {
		return err
	}
	v := a.Operator
	people := keystore.PeopleOf(v.Trust, v.Roster)
	mine, err := keystore.PublicKey(h.KeyFile(trust.RoleOperator))
	if err != nil {
		return err
	}
	if !slices.Contains(people.Operator, mine) {
		return problem.New(api.Refused, "restore the backup into a new directory with --dir", "cannot restore into %s: the swarm does not accept its operator key", h)
	}
	if w := c.Revocation(ctx); w != nil {
		return problem.New(api.Refused, w.Next, "cannot restore into %s: %s", h, w.Text)
	}
	revokes := replaces != "none" && v.Roster.ByID(member.ID(replaces)) != nil
	if err := confirmRestore(c, b, replaces, revokes); err != nil {
		return err
	}
	if len(b.Owner) > 0 {
		if err := inheritOwner(ctx, c, a, b, people.Name(mine)); err != nil {
			return err
		}
	}
	owner, err := keystore.PublicKey(h.KeyFile(trust.RoleOwner))
	if err != nil {
		return err
	}
	out := &RestoreResult{Schema: "starling.restored/v1", Swarm: b.Swarm, Dir: string(h), Operator: string(v.Status.Self.ID), OwnerKey: slices.Contains(v.Trust.Owner().Keys, owner)}
	if revokes {
		if err := v.TakeTurn(ctx); err != nil {
			return err
		}
		revoked, err := v.Client.Revoke(ctx, member.ID(replaces))
		if err != nil {
			return err
		}
		out.Replaces = replaces
		c.Note("%s", revoked.Text)
	}
	return c.Result(out, func() {
		c.Print("Restored the backup into %s. This laptop keeps its node (%s) and its passphrase.", h, out.Operator)
		if out.Replaces == "" {
			c.Print("No member was revoked. If a laptop is lost, revoke it: starling node revoke%s NAME", flag)
		}
		if !out.OwnerKey {
			c.Print("This laptop cannot sign releases, because the backup has no valid owner key.")
		}
		if lost, _, err := trust.PublicOf(b.Operator); err == nil && people.HasRole(lost) {
			c.Print("The keys of %s stay valid, so that %[1]s can restore the backup on a new laptop.", people.Name(lost))
			if len(b.Owner) > 0 {
				c.Print("This laptop now has a copy of that owner key. To make the copy invalid, %s runs there: starling key rotate owner", people.Name(lost))
			}
			c.Print("If the laptop was stolen, remove them: starling operator rm%s %s --stolen", flag, human.ShellQuote(people.Name(lost)))
		}
	})
}

// confirmRestore prompts once for all steps of restoreInto.
func confirmRestore(c *cli.Env, b *keystore.Backup, replaces string, revokes bool) error {
	var steps []string
	if len(b.Owner) > 0 {
		steps = append(steps, "store the backup's owner key on this laptop, and make you an owner")
	}
	if revokes {
		steps = append(steps, "permanently revoke the laptop "+replaces)
	}
	if len(steps) == 0 {
		return nil
	}
	if err := c.ConfirmChange(steps, "Restore the backup?"); err != nil {
		return err
	}
	c.Yes = true
	return nil
}

// inheritOwner stores the backup's owner key. If the named user is no owner yet, it also authorizes a key of
// their own, which outlasts the removal of the lost laptop's keys.
func inheritOwner(ctx context.Context, c *cli.Env, a *keychange.Change, b *keystore.Backup, name string) error {
	lost, err := b.OwnerKey()
	if err != nil {
		return err
	}
	if err := c.Keys().KeepOwnerKey(a.Home, lost); err != nil {
		return err
	}
	people := keystore.PeopleOf(a.Operator.Trust, a.Operator.Roster)
	if _, is := people.Find(people.Owner.Keys, name); is || !slices.Contains(people.Owner.Keys, envelope.KeyOf(lost)) {
		return nil
	}
	path := a.Home.KeyFile(trust.RoleOwner)
	if old, err := keystore.PublicKey(path); err != nil {
		return err
	} else if people.Holders[old] != "" { // a removed key cannot be added again
		path = a.Home.NextKeyFile(trust.RoleOwner)
	}
	own, err := c.Keys().Ensure(a.Home, trust.RoleOwner, path)
	if err != nil {
		return err
	}
	a.Report = func(r *keychange.Result) error {
		for _, step := range r.Remaining {
			c.Note("%s", step)
		}
		return nil
	}
	return a.Edit(ctx, func(p *keystore.People) error { return p.AddTo(trust.RoleOwner, name, own) })
}
