package trust

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// ErrDraft is returned for a draft that is not made of the metadata that it is held against, or
// that says more than a Change can: sign nothing, and make it anew.
var ErrDraft = errors.New("trust: the draft is no change of this metadata")

// A Change is what owners are asked to sign: the keys that count from then on, and further releases.
type Change struct {
	Keyring
	Releases []Listed
}

// Listing is a release as targets list it.
func Listing(r *manifest.Release) Listed { return listing(r) }

// Draft is b with a change that nobody has signed yet; CoSign adds the owners' signatures. Other owner's or
// operator's keys make a new root, which wants the old owners and the new. Errors are ErrInvalid, ErrTaken and Open's.
func Draft(b *Bundle, c Change, now time.Time) (*Bundle, error) {
	set, p, err := reopen(b)
	if err != nil {
		return nil, err
	}
	if err := p.change(set, c, later(wholeSecond(now), set.SignedAt())); err != nil {
		return nil, err
	}
	return p.bundle()
}

// change makes the next targets of p, which is set taken apart, and a root if it takes one.
func (p *parts) change(set *Set, c Change, at time.Time) error {
	if err := c.check(); err != nil {
		return err
	}
	if !sameKeys(c.Owner.Keys, set.owner.Keys) || c.Owner.Threshold != set.owner.Threshold || !sameKeys(c.Operator, set.operator.Keys) {
		if len(p.roots) == MaxRoots {
			return fmt.Errorf("%w: the chain has %d roots, which is the limit", ErrInvalid, MaxRoots)
		}
		if err := p.renewRoot(set.bundle, at); err != nil {
			return err
		}
		if err := setRootRoles(p.root(), c.Owner.Keys, int(c.Owner.Threshold), c.Operator); err != nil {
			return err
		}
	}
	known := set.Releases()
	for _, l := range c.Releases {
		if _, err := checkVacant(known, l); err != nil {
			return err
		}
		t, err := targetOfListed(l)
		if err != nil {
			return err
		}
		known, p.targets.Signed.Targets[t.Path] = append(known, l), t
	}
	p.renewTargets(at)
	setHolders(p.targets, c.Holders)
	return setDelegated(p.targets, c.Roles)
}

// check refuses keys that a swarm could not go by.
func (k *Keyring) check() error {
	if err := errors.Join(k.Owner.Check(), k.Roles.Check(), envelope.Keys{Keys: k.Operator, Threshold: 1}.Check()); err != nil {
		return fmt.Errorf("%w: %v", ErrInvalid, err)
	}
	for _, name := range k.Holders {
		if !manifest.ValidName(name) {
			return fmt.Errorf("%w: %q is no name", ErrInvalid, name)
		}
	}
	return nil
}

// ChangeOf says what a draft changes of base, and which signatures it wants. Nothing is hidden from
// who reads that: the draft is made again of it, and must say the same. Errors are ErrDraft and Review's.
func ChangeOf(base *Set, draft *Bundle) (c Change, needs []Need, err error) {
	v, err := Review(draft)
	if err != nil {
		return c, nil, err
	}
	theirs, err := takeApart(draft, true)
	if err != nil {
		return c, nil, err
	}
	c.Keyring = Keyring{Owner: v.Owner, Operator: v.Operator.Keys, Roles: v.Roles, Holders: holdersOf(theirs.targets)}
	c.Releases = slices.DeleteFunc(v.Releases, func(l Listed) bool { return slices.Contains(base.releases, l) })
	ours, err := takeApart(base.bundle, false)
	if err != nil {
		return c, nil, err
	}
	at, _ := signedAt(theirs.targets) // parse has refused one that does not read
	if err := ours.change(base, c, at); err != nil {
		return c, nil, fmt.Errorf("%w: %v", ErrDraft, err)
	}
	old := base.bundle.Roots
	if len(ours.roots) != len(theirs.roots) || !slices.EqualFunc(old, draft.Roots[:len(old)], bytes.Equal) ||
		!sameSigned(ours.root(), theirs.root()) || !sameSigned(ours.targets, theirs.targets) {
		return c, nil, fmt.Errorf("%w: it would be targets %d under root %d, after %d under %d", ErrDraft, v.Targets, v.Version, base.ref.Targets, base.ref.Root)
	}
	if len(old) == len(ours.roots) { // the root is as it was
		return c, v.Needs[len(v.Needs)-1:], nil
	}
	return c, v.Needs, nil
}

// Finish makes metadata of a draft that enough owners have signed, with an operator's key that counts
// in it. base may have been renewed since the draft was made. Errors are those of ChangeOf and Renew.
func Finish(base *Set, draft *Bundle, signers Signers, now time.Time) (*Bundle, error) {
	if _, _, err := ChangeOf(base, draft); err != nil {
		return nil, err
	}
	b := draft.clone()
	b.Snapshot, b.Timestamp = base.bundle.Snapshot, base.bundle.Timestamp
	return Renew(b, signers, now)
}
