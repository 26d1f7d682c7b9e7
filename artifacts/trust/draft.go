package trust

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/theupdateframework/go-tuf/v2/metadata"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
)

// ErrDraft is returned for a draft that is not based on the given metadata, or that contains
// changes that a Change cannot express. Do not sign it; create a new draft.
var ErrDraft = errors.New("trust: the draft is not based on the current metadata")

// A Change is a modification of the trust metadata that the owners are asked to sign. It consists
// of the new set of keys, and the releases to add and to remove.
type Change struct {
	Keyring
	// RenewRoot creates a new root, with a new expiry date, even if its keys are unchanged.
	RenewRoot bool

	Releases []Listed
	// Remove lists releases that leave the list. Their versions and counters stay in use.
	Remove []Listed
	// Counters replaces the highest counter of a component's removed releases, after Remove has been
	// applied. It is for the recovery from a stolen key, which may have signed the highest possible
	// counter. An entry has no effect if no release of the component has been removed.
	Counters map[string]uint64
	// Withdraw lists releases that may never be listed or installed again; see Set.Withdrawal.
	Withdraw []Listed
	// ForgetVersions makes the version names of all removed releases available again.
	ForgetVersions bool
	// Redate dates the change with the given time, even if the metadata has a later date.
	Redate bool
	// Merged lets Releases have versions and counters that were used before; see Set.Merge.
	Merged bool
	// unrecorded is true for the draft of an older version, which records no signers.
	unrecorded bool
}

// Draft returns b with the unsigned change c applied. CoSign adds the owners' signatures. Changing
// the owner or operator keys creates a new root, which both the old and the new owners must sign.
// Errors are ErrInvalid, ErrTaken and those of Open.
func Draft(b *Bundle, c Change, now time.Time) (*Bundle, error) {
	set, p, err := reopen(b)
	if err != nil {
		return nil, err
	}
	at := wholeSecond(now)
	if !c.Redate {
		at = later(at, set.SignedAt())
	}
	if err := p.change(set, c, at); err != nil {
		return nil, err
	}
	return p.bundle()
}

// change applies c to p, which must be the parsed bundle of the given Set. It creates the next
// version of the targets metadata. If the root's keys change, it also creates a new root.
func (p *parts) change(set *Set, c Change, at time.Time) error {
	if err := c.check(); err != nil {
		return err
	}
	if c.RenewRoot || c.changesRoot(set) {
		if err := p.renewRoot(set.bundle, at); err != nil {
			return err
		}
		if err := setRootRoles(p.root(), c.Owner.Keys, int(c.Owner.Threshold), c.Release, c.Operator); err != nil {
			return err
		}
	}
	p.renewTargets(at)
	if err := p.changeReleases(set, c); err != nil {
		return err
	}
	if len(set.releaseKeys) == 0 && len(c.Release) > 0 && !c.unrecorded { // the owners have signed all releases so far
		recordSigner(p.targets, byOwner, set.releases)
	}
	setHolders(p.targets, c.holderEntries())
	return setDelegated(p.targets, c.Roles)
}

// changeReleases removes and adds the releases of c.
func (p *parts) changeReleases(set *Set, c Change) error {
	files, removed := p.targets.Signed.Targets, maps.Clone(set.removed)
	for _, l := range slices.Compact(slices.SortedFunc(slices.Values(c.Remove), byCounter)) {
		if !set.lists(l) {
			return fmt.Errorf("%w: cannot remove %s %s, because it is not listed", ErrInvalid, l.Component, l.Ref.Version)
		}
		delete(files, l.path())
		removed[l.Component] = removed[l.Component].with(l.Ref)
	}
	for component, counter := range c.Counters {
		if r, ok := removed[component]; ok {
			r.counter = counter
			removed[component] = r
		}
	}
	known := slices.DeleteFunc(set.Releases(), func(l Listed) bool { return files[l.path()] == nil })
	if c.ForgetVersions {
		removed.forgetVersions()
	}
	removed.write(p.targets, known)
	recordSigner(p.targets, "", nil)
	addWithdrawn(p.targets, c.Withdraw)
	for _, l := range c.Releases {
		if err := set.checkNotWithdrawn(l); err != nil {
			return err
		}
		if _, err := checkVacant(known, removed, l); err != nil && (!c.Merged || slices.ContainsFunc(known, l.conflictsWith)) {
			return err
		}
		t, err := targetOfListed(l)
		if err != nil {
			return err
		}
		known, files[t.Path] = append(known, l), t
	}
	return nil
}

// removedBy returns the Remove and Counters of the change that leads from base to the targets t,
// whose releases are given as listed.
func removedBy(base *Set, t *targetsMeta, listed []Listed) (remove []Listed, counters map[string]uint64) {
	stays, implied := lists.Set(listed), maps.Clone(base.removed)
	for _, l := range base.releases {
		if !stays[l] {
			remove, implied[l.Component] = append(remove, l), implied[l.Component].with(l.Ref)
		}
	}
	for component, r := range removalsOf(t) {
		if r.counter != implied[component].counter {
			if counters == nil {
				counters = map[string]uint64{}
			}
			counters[component] = r.counter
		}
	}
	return remove, counters
}

// changesRoot reports whether k differs from the keys in the root of set.
func (k *Keyring) changesRoot(set *Set) bool {
	return !sameKeys(k.Owner.Keys, set.owner.Keys) || k.Owner.Threshold != set.owner.Threshold ||
		!sameKeys(k.Release, set.releaseKeys) || !sameKeys(k.Operator, set.operator.Keys)
}

// check rejects invalid keys, thresholds and holder names.
func (k *Keyring) check() error {
	if err := errors.Join(k.Owner.Check(), k.Roles.Check(), envelope.Keys{Keys: k.Operator, Threshold: 1}.Check()); err != nil {
		return fmt.Errorf("%w: %v", ErrInvalid, err)
	}
	for _, name := range k.Holders {
		if !manifest.ValidName(name) {
			return fmt.Errorf("%w: %q is not a valid name", ErrInvalid, name)
		}
	}
	return nil
}

// ChangeOf returns the change that a draft makes to base, and the signatures that it needs. To rule
// out hidden changes, it rebuilds the draft from the returned change and requires the same result.
// Errors are ErrDraft and those of Review.
func ChangeOf(base *Set, draft *Bundle) (c Change, needs []Need, err error) {
	v, err := Review(draft)
	if err != nil {
		return c, nil, err
	}
	theirs, err := parseBundle(draft, true)
	if err != nil {
		return c, nil, err
	}
	c.Keyring = Keyring{Owner: v.Owner, Release: v.Release, Operator: v.Operator.Keys, Roles: v.Roles}
	c.Holders, c.Retired = splitRetired(holdersOf(theirs.targets))
	c.Remove, c.Counters = removedBy(base, theirs.targets, v.Releases)
	c.Releases = slices.DeleteFunc(v.Releases, base.lists)
	c.Merged = slices.ContainsFunc(c.Releases, func(l Listed) bool {
		_, err := checkVacant(base.releases, base.removed, l)
		return err != nil
	})
	c.RenewRoot = v.Version > base.ref.Root && !c.changesRoot(base)
	c.Withdraw = slices.DeleteFunc(withdrawnOf(theirs.targets), func(l Listed) bool { return base.Withdrawn(l.Ref.Digest) })
	c.ForgetVersions = (len(c.Remove) > 0 || base.removed.hasVersions()) && !removalsOf(theirs.targets).hasVersions()
	c.unrecorded = len(base.releases) > 0 && len(c.Release) > len(base.releaseKeys) && maps.Equal(signersOf(theirs.targets), base.signers)
	ours, err := parseBundle(base.bundle, false)
	if err != nil {
		return c, nil, err
	}
	at, _ := signedAt(theirs.targets) // parse has validated the time
	if err := ours.change(base, c, at); err != nil {
		return c, nil, fmt.Errorf("%w: %v", ErrDraft, err)
	}
	old := base.bundle.Roots
	kept := func(a, b *rootMeta) bool {
		i := a.Signed.Version - 1
		return a.Signed.Version == b.Signed.Version && (i == int64(len(old)) || bytes.Equal(old[i], draft.Roots[i]))
	}
	if !slices.EqualFunc(ours.roots, theirs.roots, kept) ||
		!sameSigned(ours.root(), theirs.root()) || !sameSigned(ours.targets, theirs.targets) {
		return c, nil, fmt.Errorf("%w: the draft has targets version %d and root version %d, the current versions are %d and %d", ErrDraft, v.Targets, v.Version, base.ref.Targets, base.ref.Root)
	}
	if len(old) == len(draft.Roots) { // the root is unchanged
		return c, v.Needs[len(v.Needs)-1:], nil
	}
	return c, v.Needs, nil
}

// Finish completes a draft that enough owners have signed. signers must contain an operator key
// that the draft lists. base is the metadata that the draft changes, and may have been renewed
// since the draft was created. Errors are those of ChangeOf and Renew.
func Finish(base *Set, draft *Bundle, signers Signers, now time.Time) (*Bundle, error) {
	if _, _, err := ChangeOf(base, draft); err != nil {
		return nil, err
	}
	b := draft.clone()
	b.Snapshot, b.Timestamp = base.bundle.Snapshot, base.bundle.Timestamp
	p, err := parseBundle(b, true)
	if err != nil {
		return nil, err
	}
	at, _ := signedAt(p.targets) // not the date of base, which the draft may correct
	return p.renew(signers, later(wholeSecond(now), at))
}

// A Preview describes the content of a draft for the person who is asked to sign it.
type Preview struct {
	Root     manifest.Digest // digest of root 1; final once the root has enough signatures
	Version  uint64          // version of the newest root
	Targets  uint64          // version of the targets
	Owner    envelope.Keys   // keys of root and targets
	Release  []envelope.Key  // further keys of targets
	Operator envelope.Keys   // keys of snapshot and timestamp
	Roles    order.Roles
	Releases []Listed // sorted by component, then counter
	// Needs lists the required owner signatures, whether present or not. The newest root needs both
	// the previous and the new owners, and the targets need the new owners.
	Needs []Need
	// Bound is true if the snapshot and timestamp pin these targets. If all needs are also met, the
	// bundle is complete.
	Bound bool
}

// Review returns a Preview of the draft b, which may still lack signatures. It verifies only the
// signatures that Preview.Needs counts. It does not check which trust root the draft belongs to, so
// the caller must compare Preview.Root with the digest that it trusts. Errors wrap ErrMalformed.
func Review(b *Bundle) (*Preview, error) {
	p, err := parseBundle(b, true)
	if err != nil {
		return nil, err
	}
	v := &Preview{
		Root: manifest.Sum(b.Roots[0]), Version: uint64(p.root().Signed.Version),
		Targets: uint64(p.targets.Signed.Version), Bound: p.snapshotIsCurrent(),
	}
	v.Owner, v.Release = ownerKeys(p.root())
	v.Operator = rootRole(p.root(), metadata.TIMESTAMP)
	if v.Roles, err = delegated(p.targets); err != nil {
		return nil, err
	}
	if v.Releases, err = listed(p.targets); err != nil {
		return nil, err
	}
	v.Needs, err = p.needs()
	return v, err
}
