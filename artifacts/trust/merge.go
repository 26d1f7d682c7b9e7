package trust

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/theupdateframework/go-tuf/v2/metadata"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// Groups of members that are apart can each publish a successor of the same metadata. This file decides
// which successor all members adopt, and what the owners must add to it from the other.

// A Preference describes the swarm's current order, which decides between equal versions.
type Preference struct {
	Named manifest.Digest   // the metadata that the order names
	InUse []manifest.Digest // the releases that the order needs
}

// Supersedes reports whether a member that holds old adopts s, which need not descend from old. It never
// adopts an ancestor of old, metadata that a removed key has signed, or a fork of the root chain that
// still has a removed key.
func (s *Set) Supersedes(old *Set, p Preference) bool {
	switch {
	case s.forksRoot(old):
		revives := slices.ContainsFunc(s.activeKeys(), old.isRemoved)
		newer := cmp.Or(s.rootDate().Compare(old.rootDate()), bytes.Compare(s.newestRoot(), old.newestRoot())) > 0
		void := !s.trustsSigners(old) && !(revives && s.heedsRefusals(old))
		return old.CheckOwners(s) == nil && old.trustsSigners(s) && (newer && !revives || void)
	case s.ref.Root != old.ref.Root:
		// An operator key could attach targets from before the new root.
		fresh := s.ref.Targets >= old.ref.Targets || !s.targetsDate.Before(s.rootDate()) && !s.targetsDate.Equal(old.targetsDate)
		return s.ref.Root > old.ref.Root && fresh && old.CheckOwners(s) == nil
	}
	newer := cmp.Or(slices.Compare(s.rank(p), old.rank(p)), bytes.Compare(s.ref.Digest[:], old.ref.Digest[:])) > 0
	return newer && (s.ref.Digest == p.Named || s.mayFollowUnchecked(old))
}

// rank orders sets that have the same root.
func (s *Set) rank(p Preference) []uint64 {
	var listed, named uint64
	for _, d := range p.InUse {
		if _, ok := s.byDigest[d]; ok {
			listed++
		}
	}
	if s.ref.Digest == p.Named {
		named = 1
	}
	return []uint64{s.ref.Targets, listed, s.ref.Timestamp, named}
}

// mayFollowUnchecked replaces CheckNext for metadata that no leader is known to have checked. If only a
// release key has signed s, it may differ from old only in releases of such keys.
func (s *Set) mayFollowUnchecked(old *Set) bool {
	if s.ref.Targets > old.ref.Targets+MaxLeap || s.ref.Timestamp > old.ref.Timestamp+MaxLeap || s.ref.Snapshot > old.ref.Snapshot+MaxLeap {
		return false
	}
	if !s.parts().signedByReleaseKey() {
		return true
	}
	misattributed := func(l Listed) bool {
		label := s.signers[l.path()]
		if old.lists(l) {
			return label != old.signers[l.path()]
		}
		return label != "" && !s.hasReleaseKey(label)
	}
	return bytes.Equal(canonical.Encode(s.roles), canonical.Encode(old.roles)) && maps.Equal(s.holders, old.holders) && maps.Equal(s.retired, old.retired) &&
		!slices.ContainsFunc(s.withdrawn, func(l Listed) bool { return !old.Withdrawn(l.Ref.Digest) }) && !slices.ContainsFunc(s.releases, misattributed)
}

func (s *Set) hasReleaseKey(label string) bool {
	return slices.ContainsFunc(s.releaseKeys, func(k envelope.Key) bool { return labelOf(k) == label })
}

// parts returns the parsed bundle, which must not be modified. It is large, so a set keeps it only once
// it has been compared with a rival.
func (s *Set) parts() *parts {
	p := s.parsed.Load()
	if p == nil {
		p, _ = parseBundle(s.bundle, false) // it has been parsed before
		s.parsed.Store(p)
	}
	return p
}

func (s *Set) newestRoot() []byte  { return s.bundle.Roots[len(s.bundle.Roots)-1] }
func (s *Set) rootDate() time.Time { return s.rootDates[len(s.rootDates)-1] }

// forksRoot reports whether neither root chain extends the other.
func (s *Set) forksRoot(t *Set) bool {
	if s.ref.Root < t.ref.Root {
		s, t = t, s
	}
	same := slices.EqualFunc(s.bundle.Roots[:t.ref.Root], t.bundle.Roots, bytes.Equal)
	return !same && compareRoots(s.parts(), t.parts()) != nil
}

// trustsSigners reports whether the targets of t, and its roots from the first that s lacks, have enough
// signatures without the keys that s has removed.
func (s *Set) trustsSigners(t *Set) bool { return s.acceptsSigners(t, nil) }

// heedsRefusals is like trustsSigners, but retired keys count unless t removes an owner of s.
func (s *Set) heedsRefusals(t *Set) bool {
	return !slices.ContainsFunc(s.owner.Keys, t.isRemoved) && s.acceptsSigners(t, s.retired)
}

func (s *Set) acceptsSigners(t *Set, retired map[envelope.Key]Retirement) bool {
	enough := func(signers, ours []envelope.Key, threshold int) bool {
		signers = slices.DeleteFunc(signers, func(k envelope.Key) bool { return s.known[k] && !slices.Contains(ours, k) && retired[k] == "" })
		return len(signers) >= max(threshold, int(s.owner.Threshold))
	}
	ours, theirs, forked := s.parts(), t.parts(), false
	for i, r := range theirs.roots[1:] {
		own := ours.rootAt(r.Signed.Version)
		omitted := own.Signed.Version < r.Signed.Version && own != ours.root()
		forked = forked || !sameSigned(own, r) && !(omitted && sameOwners(own, r) && r != theirs.root())
		if by := theirs.roots[i]; forked && !enough(signersInRole(r, by, metadata.ROOT), s.owner.Keys, by.Signed.Roles[metadata.ROOT].Threshold) {
			return false
		}
	}
	return enough(signersInRole(theirs.targets, theirs.root(), metadata.TARGETS), slices.Concat(s.owner.Keys, s.releaseKeys), int(t.owner.Threshold))
}

// knownKeys returns the keys that have or had a role.
func (s *Set) knownKeys(p *parts) map[envelope.Key]bool {
	known := lists.Set(slices.AppendSeq(s.activeKeys(), maps.Keys(s.holders)))
	for _, r := range p.roots {
		for _, encoded := range r.Signed.Keys {
			if k, err := publicKey(encoded); err == nil { // other keys cannot have a role
				known[k] = true
			}
		}
	}
	return known
}

func (s *Set) activeKeys() []envelope.Key {
	k := Keyring{Owner: s.owner, Release: s.releaseKeys, Operator: s.operator.Keys, Roles: s.roles}
	return k.activeKeys()
}

func (k *Keyring) activeKeys() (all []envelope.Key) {
	for _, keys := range k.keyLists() {
		all = append(all, *keys...)
	}
	return all
}

func (s *Set) isRemoved(k envelope.Key) bool {
	return s.known[k] && !slices.Contains(s.activeKeys(), k)
}

// keyLists returns the keys of every role, for modification in place.
func (k *Keyring) keyLists() []*[]envelope.Key {
	all := []*[]envelope.Key{&k.Owner.Keys, &k.Release, &k.Operator}
	for _, role := range k.Delegated() {
		all = append(all, &role.Keys)
	}
	return all
}

// Merge returns the change that adds the facts of other metadata to s: withdrawals, changes of keys, and
// releases. It reports false if s lacks none. It ignores metadata that a stolen key has signed, and takes
// only the withdrawals and removals of a retired key. If the change is drafted after the branches' SignedAt,
// its result supersedes them.
func (s *Set) Merge(branches []*Set, p Preference) (c Change, needed bool) {
	c = Change{Keyring: s.Keyring(), Merged: true}
	for _, b := range branches {
		// The signatures are verified last, because nearly all branches are ancestors.
		switch {
		case !s.mergeInto(&Change{Keyring: s.Keyring()}, b, p):
			continue
		case s.trustsSigners(b):
			s.mergeInto(&c, b, p)
		case s.mergeRefusals(&Change{Keyring: s.Keyring()}, b) && s.heedsRefusals(b):
			s.mergeRefusals(&c, b)
		default:
			continue
		}
		s.withdrawStolen(&c, b)
		c.RenewRoot, needed = c.RenewRoot || s.forksRoot(b) || b.ref.Root == s.ref.Root && b.ref.Targets > s.ref.Targets, true
	}
	c.Releases = slices.DeleteFunc(c.Releases, func(l Listed) bool { return slices.ContainsFunc(c.Withdraw, l.sameRelease) })
	for _, l := range s.releases {
		if slices.ContainsFunc(c.Withdraw, l.sameRelease) || slices.ContainsFunc(c.Releases, l.conflictsWith) {
			c.Remove = append(c.Remove, l)
		}
	}
	return c, needed
}

// withdrawStolen withdraws the releases of s whose key b has removed as stolen, unless b keeps them.
func (s *Set) withdrawStolen(c *Change, b *Set) {
	for _, key := range lists.Filter(s.releaseKeys, b.Stolen) {
		signed, _ := s.SignedWith(key)
		for _, l := range signed {
			if !b.lists(l) && !slices.ContainsFunc(c.Withdraw, l.sameRelease) {
				c.Withdraw = append(c.Withdraw, l)
			}
		}
	}
}

func (l Listed) sameRelease(m Listed) bool { return l.Ref.Digest == m.Ref.Digest }

// conflictsWith reports whether one list cannot hold both releases.
func (l Listed) conflictsWith(m Listed) bool {
	return l.Component == m.Component && (l.Ref.Version == m.Ref.Version || l.Ref.Counter == m.Ref.Counter)
}

// mergeInto adds the facts of b to c, and reports whether there were any.
func (s *Set) mergeInto(c *Change, b *Set, p Preference) (changed bool) {
	if b.ref.Root > s.ref.Root && !s.forksRoot(b) {
		return false // b replaces s, and a new root after that of s would fork the chain
	}
	changed = s.mergeKeys(&c.Keyring, b)
	changed = s.mergeWithdrawals(c, b) || changed
	for _, l := range b.releases {
		label := b.signers[l.path()]
		signerStays := label == "" || label == byOwner || slices.ContainsFunc(c.Release, func(k envelope.Key) bool { return labelOf(k) == label })
		if signerStays && s.needs(l, p) && !slices.ContainsFunc(c.Releases, l.conflictsWith) {
			c.Releases, changed = append(c.Releases, l), true
		}
	}
	return changed
}

// mergeRefusals is like mergeInto, for the withdrawals and the removed keys alone.
func (s *Set) mergeRefusals(c *Change, b *Set) (changed bool) {
	for _, keys := range c.keyLists() {
		changed = changed || slices.ContainsFunc(*keys, b.isRemoved)
		*keys = slices.DeleteFunc(*keys, b.isRemoved)
	}
	for _, role := range c.Delegated() {
		role.Threshold = min(role.Threshold, uint(len(role.Keys)))
	}
	return s.mergeWithdrawals(c, b) || changed
}

func (s *Set) mergeWithdrawals(c *Change, b *Set) (changed bool) {
	for _, l := range b.withdrawn {
		_, listed := s.byDigest[l.Ref.Digest]
		mayBeForgotten := !listed && len(s.withdrawn) == maxWithdrawn
		if !s.Withdrawn(l.Ref.Digest) && !mayBeForgotten && !slices.ContainsFunc(c.Withdraw, l.sameRelease) {
			c.Withdraw, changed = append(c.Withdraw, l), true
		}
	}
	return changed
}

// needs reports whether a merge adds l. Of two conflicting releases, the one in use stays.
func (s *Set) needs(l Listed, p Preference) bool {
	switch {
	case s.lists(l) || s.MayHaveRemoved(l):
		return false
	case slices.Contains(p.InUse, l.Ref.Digest):
		return !slices.ContainsFunc(s.releases, func(m Listed) bool { return l.conflictsWith(m) && slices.Contains(p.InUse, m.Ref.Digest) })
	}
	newest := s.Counter(l.Component)
	mayBeForgotten := newest == 0 && len(s.removed) == maxRemovedComponents
	return l.Ref.Counter > newest && !mayBeForgotten && !slices.ContainsFunc(s.releases, l.conflictsWith)
}

// mergeKeys applies the key changes of b to k, and reports whether there were any. After a fork of the
// root chain, a key that both sides know keeps only the roles that it has on both.
func (s *Set) mergeKeys(k *Keyring, b *Set) (changed bool) {
	forked := s.forksRoot(b)
	if !forked && b.ref.Root != s.ref.Root {
		return false
	}
	other := b.Keyring()
	for i, keys := range k.keyLists() {
		theirs, before := *other.keyLists()[i], slices.Clone(*keys)
		*keys = slices.DeleteFunc(*keys, func(key envelope.Key) bool {
			return b.known[key] && !slices.Contains(theirs, key) && (forked || b.isRemoved(key))
		})
		for _, key := range theirs {
			if forked && !s.known[key] && !slices.Contains(*keys, key) {
				*keys = append(*keys, key)
			}
		}
		changed = changed || !sameKeys(before, *keys)
	}
	theirs := append(other.Delegated(), &other.Owner)
	for i, role := range append(k.Delegated(), &k.Owner) {
		before := role.Threshold
		if forked {
			role.Threshold = max(before, theirs[i].Threshold)
		}
		role.Threshold = min(role.Threshold, uint(len(role.Keys)))
		changed = changed || role.Threshold != before
	}
	if k.Owner.Threshold > 1 {
		k.Release = nil // it would replace an owner's signature
	}
	if forked {
		maps.Copy(other.Holders, k.Holders)
		k.Holders = other.Holders
		changed = s.mergeRetired(k, b) || changed
	}
	return changed
}

// RenewAbove is like Renew, but the new snapshot and timestamp have a version above the given one.
// Members that do not know Supersedes then accept the result in place of a fork with that version.
func RenewAbove(b *Bundle, version uint64, signers Signers, now time.Time) (*Bundle, error) {
	_, p, err := reopen(b)
	if err != nil {
		return nil, err
	}
	p.snapshot.Signed.Version = max(p.snapshot.Signed.Version, int64(version))
	p.timestamp.Signed.Version = max(p.timestamp.Signed.Version, int64(version))
	return p.renew(signers, later(wholeSecond(now), p.signedAt()))
}
