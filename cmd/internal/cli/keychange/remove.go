package keychange

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/enroll"
	"github.com/starling-swarm/starling/cmd/internal/configfile"
	"github.com/starling-swarm/starling/cmd/internal/keystore"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// RemoveKey removes a person from a role. If a release key was stolen, it also withdraws the releases
// that the key has signed after those that after names.
func RemoveKey(ctx context.Context, c *cli.Env, role, name string, stolen bool, after []string) error {
	r, err := keystore.RoleNamed(role)
	if err != nil {
		return err
	}
	if len(after) > 0 && !(stolen && role == keystore.ReleaseRole) {
		return problem.Usage("--after is only for: starling key rm release NAME --stolen")
	}
	a, err := Begin(ctx, c, stolen)
	if err != nil {
		return err
	}
	return a.remove(ctx, name, []keystore.Role{r}, after)
}

// RemovePerson removes all keys of a person, as RemoveKey does for each role. A CI job keeps its release key,
// which is stored apart from its credential, and can serve the next one.
func RemovePerson(ctx context.Context, c *cli.Env, name string, stolen bool, after []string) error {
	a, err := Begin(ctx, c, stolen)
	if err != nil {
		return err
	}
	roles, p := a.people.RolesOf(name), a.people
	guest, joined := lists.Find(a.Operator.Roster.Members, func(m member.Member) bool {
		return m.Role == member.Base && !m.Revoked && m.Labels[operator.PersonLabel] == name
	})
	if joined && len(roles) == 0 {
		return problem.New(api.Refused, "to remove the laptop, run: starling node revoke "+human.ShellQuote(string(guest.ID)), "%s has joined, but has no keys to remove", name)
	}
	if key, is := p.Find(p.Operator, name); is && p.IsJob(key) || len(roles) == 0 || !is && onlyReleaseKey(roles) {
		r, err := keystore.RoleNamed(trust.RoleOperator)
		if err != nil {
			return err
		}
		roles = []keystore.Role{r}
	}
	if len(after) > 0 && !(stolen && hasRole(roles, keystore.ReleaseRole)) {
		return problem.Usage("--after is only for a person who has a release key, with --stolen")
	}
	return a.remove(ctx, name, roles, after)
}

func onlyReleaseKey(roles []keystore.Role) bool {
	return len(roles) == 1 && hasRole(roles, keystore.ReleaseRole)
}

func hasRole(roles []keystore.Role, name string) bool {
	return slices.ContainsFunc(roles, func(r keystore.Role) bool { return r.Name == name })
}

// remove proposes to remove a person from the given roles.
func (a *Change) remove(ctx context.Context, name string, roles []keystore.Role, after []string) error {
	theft := a.stolen && hasRole(roles, keystore.ReleaseRole)
	return a.Edit(ctx, func(p *keystore.People) error {
		if theft || a.stolen && hasRole(roles, trust.RoleOperator) && len(p.Release) > 0 {
			a.restoreRoles()
		}
		if key, ok := p.Find(p.Release, name); ok && theft {
			if err := a.withdrawStolen(ctx, key, after); err != nil {
				return err
			}
		}
		has := func(r keystore.Role) bool { return hasRole(p.RolesOf(name), r.Name) }
		if a.stolen && !slices.ContainsFunc(roles, has) && p.Distrust(name) {
			if theft {
				a.c.Warn("the key was removed earlier, so its releases are not withdrawn; review them with: starling release ls")
			}
			a.renewRoot = true // like every removal of a key
			return nil
		}
		for i, r := range roles {
			if i > 0 && !has(r) { // it was the operator key
				continue
			}
			if err := p.Remove(r, name); err != nil {
				return err
			}
		}
		p.RecordRemovals(a.Operator.Trust.Keyring(), a.stolen)
		return nil
	})
}

// remaining lists what the user must still do after a change from the keys before to those of a.Operator.
func (a *Change) remaining(ctx context.Context, before *keystore.People) []string {
	now := keystore.PeopleOf(a.Operator.Trust, a.Operator.Roster)
	var steps []string
	flag := ""
	if a.stolen {
		flag = " --stolen"
	}
	for _, m := range a.Operator.Roster.Members { // such a laptop is no operator's node, so the change has not revoked it
		if name := m.Labels[operator.PersonLabel]; m.Role == member.Base && !m.Revoked && len(before.RolesOf(name)) > 0 && len(now.RolesOf(name)) == 0 {
			steps = append(steps, fmt.Sprintf("The laptop of %s can still read the swarm's state. To revoke it, run: starling node revoke %s", name, human.ShellQuote(string(m.ID))))
		}
	}
	for _, name := range departed(before, now) {
		for _, r := range now.RolesOf(name) {
			steps = append(steps, fmt.Sprintf("%s still has a valid key for the role %s. To remove it, run: starling key rm %[2]s %s%s", name, r.Name, human.ShellQuote(name), flag))
		}
		all, _ := swarmdir.List() // a user without a configuration directory has no other swarms
		for _, s := range all {
			set, err := s.Dir.Trust()
			if err == nil && set.Root() != a.Operator.Trust.Root() && len(keystore.PeopleOf(set, nil).RolesOf(name)) > 0 {
				steps = append(steps, fmt.Sprintf("%s also has keys in swarm %s. To remove them, run: starling operator rm %s%s --swarm %s", name, s.Name, human.ShellQuote(name), flag, human.ShellQuote(s.Name)))
			}
		}
		steps = append(steps, fmt.Sprintf("Replace any CI credential that was on a laptop of %s, and remove %[1]s from the swarms that this laptop does not operate.", name))
	}
	gone := slices.ContainsFunc(before.Owner.Keys, func(k envelope.Key) bool { return !slices.Contains(now.Owner.Keys, k) })
	if changed := gone || len(before.Owner.Keys) != len(now.Owner.Keys); changed && a.hasSecrets(ctx) {
		steps = append(steps, "Secrets are still encrypted for the previous owner keys. Run: starling secret seal, then starling config apply")
		if gone {
			steps = append(steps, "A stolen or removed key can decrypt the current values, so change them too: starling secret set NAME")
		}
	}
	return steps
}

// departed returns the people who were operators before, and are not any more.
func departed(before, now *keystore.People) []string {
	return slices.DeleteFunc(before.Names(before.Operator), func(name string) bool {
		_, stays := now.Find(now.Operator, name)
		return stays
	})
}

// hasSecrets reports whether the swarm or this laptop's source file may have secrets.
func (a *Change) hasSecrets(ctx context.Context) bool {
	data, err := os.ReadFile(a.Home.FleetConfig())
	if errors.Is(err, fs.ErrNotExist) {
		return enroll.MayHaveSecrets(ctx, a.Operator.Client)
	}
	f, invalid := configfile.Parse(a.Home.FleetConfig(), data)
	return err != nil || invalid != nil || slices.ContainsFunc(f.Entries, func(e configfile.Entry) bool { return e.Secret != nil }) || enroll.MayHaveSecrets(ctx, a.Operator.Client)
}
