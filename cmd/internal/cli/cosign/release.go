package cosign

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/ownersign"
	"github.com/starling-swarm/starling/cmd/internal/keystore"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/node"
)

// SignsAlone reports whether this machine signs releases directly, without passing a draft to other
// people. The owner threshold must be one, and one of two further conditions must hold. Either the
// local owner key is valid, or the swarm has exactly one owner and one operator. In the second
// case, the owner key may be kept on another machine. With --signer, only the threshold counts.
func SignsAlone(c *cli.Env, h swarmdir.Dir, set *trust.Set) (bool, error) {
	if c.Keys().Signer != "" {
		return set.Owner().Threshold == 1, nil
	}
	if _, err := keystore.FinishRotation(h, trust.RoleOwner, set); err != nil {
		return false, err
	}
	mine, err := keystore.PublicKey(h.KeyFile(trust.RoleOwner))
	owner := set.Owner()
	return owner.Threshold == 1 && (slices.Contains(owner.Keys, mine) || len(owner.Keys) == 1 && len(set.Operator().Keys) == 1), err
}

// CollectRelease collects the owners' signatures for rel in a draft, which is stored next to the
// release file. Once enough owners have signed, it returns trust metadata that lists rel. Until
// then, it returns an error that names the missing signers. An existing draft is replaced if it is
// outdated or is for another release.
func CollectRelease(ctx context.Context, c *cli.Env, h swarmdir.Dir, set *trust.Set, file string, rel *manifest.Release, now time.Time) (*trust.Bundle, error) {
	swarm, err := node.SwarmOf(h.Path("node"))
	if err != nil {
		return nil, err
	}
	path := file + ".draft"
	remove, err := ownersign.MakeRoom(ctx, c, set, rel)
	if err != nil {
		return nil, err
	}
	fresh, err := trust.Draft(set.Bundle(), trust.Change{Keyring: set.Keyring(), Releases: []trust.Listed{trust.Listing(rel)}, Remove: remove}, now)
	if err != nil {
		return nil, err
	}
	d := New(swarm, set)
	d.Trust = fresh.Encode()
	if !safefile.Missing(path) {
		if d, err = resumeDraft(c, path, d, set); err != nil {
			return nil, err
		}
	}
	r, err := SignAndReview(ctx, c, h, d, set)
	if err != nil {
		return nil, err
	}
	if r.Missing() != "" {
		return nil, HandOver(d, r, path, "starling release sign "+human.ShellQuote(file))
	}
	operator, err := c.Keys().Open(h, trust.RoleOperator)
	if err != nil {
		return nil, err
	}
	b, err := trust.DecodeBundle(d.Trust)
	if err != nil {
		return nil, err
	}
	return trust.Finish(set, b, trust.Signers{Operator: []ed25519.PrivateKey{operator}}, now)
}

// resumeDraft returns the draft saved in file if that draft describes the same change as the new
// draft, given as fresh. Otherwise it returns the new draft.
func resumeDraft(c *cli.Env, file string, fresh *Draft, set *trust.Set) (*Draft, error) {
	d, err := Read(file)
	if err != nil {
		return nil, err
	}
	want, err := fresh.Review(set)
	if err != nil {
		return nil, err
	}
	r, err := d.Review(set)
	switch {
	case errors.Is(err, trust.ErrDraft):
		c.Note("Recreating the draft %s: it is outdated, because %s has since published other changes.", file, cmp.Or(set.Publisher(), "an operator"))
	case err != nil:
		return nil, err
	case !slices.Equal(r.Lines, want.Lines):
		c.Note("Recreating the draft %s: it describes a different change.", file)
	default:
		return d, nil
	}
	return fresh, nil
}
