package keychange

import (
	"context"
	"crypto/ed25519"
	"os"
	"slices"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/keystore"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/node/api"
)

// DraftHelp ends the help of the commands that need the owners' signatures.
const DraftHelp = `

This command needs the owner key. If that key is not on this laptop, or if
several owners must sign, the command only writes a draft. Sign the draft with
"starling key cosign", and apply it with "starling key publish".`

// AddKey grants a role to the named person. The first element of the slice given is the person's
// public key. The slice may be empty if the person already has a key for another role and the new
// role is not owner.
func AddKey(ctx context.Context, c *cli.Env, role, name string, given []string) error {
	r, err := keystore.RoleNamed(role)
	if err != nil {
		return err
	}
	var sent keystore.GivenKey
	if len(given) > 0 {
		if sent, err = keystore.ParseGivenKey(given[0]); err != nil {
			return err
		}
	}
	a, err := Begin(ctx, c, false)
	if err != nil {
		return err
	}
	key, err := sent.For(a.Operator.Status.Swarm)
	if err != nil {
		return err
	}
	return a.Edit(ctx, func(p *keystore.People) error {
		for _, place := range p.Delegated() {
			if has, ok := p.Find(place.Keys, name); ok && key.IsZero() && role != trust.RoleOwner && role != keystore.ReleaseRole {
				key = has
			}
		}
		if key.IsZero() {
			return problem.New(api.Usage, "starling help key add", "missing KEY argument: the swarm has no key for %s that can be used for this role", name)
		}
		return p.Add(r, name, key)
	})
}

// Rotate replaces the keys of the given roles. of names their holder if there are several.
func Rotate(ctx context.Context, c *cli.Env, roles []string, of string, stolen bool) error {
	for _, role := range roles {
		if role != trust.RoleOwner && role != trust.RoleOperator {
			return problem.New(api.Usage, "starling key rotate operator", "invalid role %q: expected operator or owner (all other roles use the operator key)", role)
		}
	}
	a, err := Begin(ctx, c, stolen)
	if err != nil {
		return err
	}
	fresh := map[string]ed25519.PrivateKey{} // by role
	for _, name := range slices.Compact(slices.Sorted(slices.Values(roles))) {
		next, err := keystore.PublicKey(a.Home.NextKeyFile(name))
		if err != nil {
			return err
		} else if a.people.HasRole(next) {
			return a.finish(ctx, &Result{Changes: []string{}, Text: "the swarm had already accepted the previous key rotation, and this laptop now uses the new key too"})
		}
		old, err := a.ownKey(name, of)
		if err != nil {
			return err
		}
		if next.IsZero() {
			fresh[name] = keystore.NewKey()
			next = envelope.KeyOf(fresh[name])
		}
		a.people.Replace(old, next)
	}
	a.people.RecordRemovals(a.Operator.Trust.Keyring(), stolen)
	return a.proposeWithKeys(ctx, fresh)
}

// proposeWithKeys is propose for a change that introduces new keys. Their files mark a rotation as
// incomplete, so they are written only after the confirmation, and are removed if the change then fails
// before a draft or the swarm may depend on them.
func (a *Change) proposeWithKeys(ctx context.Context, byRole map[string]ed25519.PrivateKey) error {
	var saved []string
	a.Confirmed = func() error {
		for role, key := range byRole {
			path := a.Home.NextKeyFile(role)
			if err := a.c.Keys().Save(a.Home, role, path, key); err != nil {
				return err
			}
			saved = append(saved, path)
		}
		return nil
	}
	err := a.propose(ctx)
	if !a.submitted {
		for _, path := range saved {
			if err := os.Remove(path); err != nil {
				a.c.Warn("cannot remove the unused key: %v", err)
			}
		}
	}
	return err
}
