package trust

import (
	"cmp"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/theupdateframework/go-tuf/v2/metadata"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
)

// Listed is a release that the owners have signed.
type Listed struct {
	Ref       manifest.Ref
	Component string
	Bytes     int64 // length of the encoded release, not of any image
}

// path returns the name of l's target.
func (l Listed) path() string {
	return (&manifest.Release{Component: l.Component, Version: l.Ref.Version}).Target()
}

// byCounter orders releases by component, then counter.
func byCounter(a, b Listed) int {
	return cmp.Or(cmp.Compare(a.Component, b.Component), cmp.Compare(a.Ref.Counter, b.Ref.Counter))
}

type releaseName struct{ component, version string }

// A Set is a verified bundle. It is immutable and safe for concurrent use.
type Set struct {
	bundle        *Bundle
	parsed        *atomic.Pointer[parts] // see parts
	ref           order.TrustRef
	pin           manifest.Digest
	roles         order.Roles
	owner         envelope.Keys  // keys of role root
	releaseKeys   []envelope.Key // keys of role targets that are not owners
	operator      envelope.Keys  // keys of role timestamp
	holders       map[envelope.Key]string
	retired       map[envelope.Key]Retirement
	stolenSigners []envelope.Key
	publisher     envelope.Key        // signer of the timestamp
	releases      []Listed            // sorted by byCounter
	byName        map[releaseName]int // indexes of releases
	byDigest      map[manifest.Digest]int
	removed       removals
	withdrawn     []Listed
	signers       map[string]string // see signersField
	promoted      []envelope.Key
	known         map[envelope.Key]bool // the keys that have or had a role
	targetsDate   time.Time
	files         map[string]*metadata.TargetFiles
	rootDates     []time.Time // signing times, oldest first
	ownerDates    []time.Time // signing times of the roots that change the owners
	signedAt      time.Time
	expires       time.Time
	ownerExpires  time.Time // earliest expiry of the parts that owners sign
	floor         time.Time
}

// newSet builds the Set for a verified bundle.
func newSet(pin manifest.Digest, b *Bundle, p *parts, floor time.Time) (*Set, error) {
	s := &Set{bundle: b.clone(), parsed: new(atomic.Pointer[parts]), pin: pin, floor: floor, files: p.targets.Signed.Targets, removed: removalsOf(p.targets)}
	s.ref = order.TrustRef{
		Root: uint64(p.root().Signed.Version), Timestamp: uint64(p.timestamp.Signed.Version),
		Snapshot: uint64(p.snapshot.Signed.Version), Targets: uint64(p.targets.Signed.Version), Digest: b.Digest(),
	}
	var err error
	if s.roles, err = delegated(p.targets); err != nil {
		return nil, err
	}
	if s.releases, err = listed(p.targets); err != nil {
		return nil, err
	}
	s.byName, s.byDigest = make(map[releaseName]int, len(s.releases)), make(map[manifest.Digest]int, len(s.releases))
	for i, l := range slices.Backward(s.releases) { // the first of two equal keys wins
		s.byName[releaseName{l.Component, l.Ref.Version}], s.byDigest[l.Ref.Digest] = i, i
	}
	s.owner, s.releaseKeys = ownerKeys(p.root())
	s.operator = rootRole(p.root(), metadata.TIMESTAMP)
	if s.holders, s.retired = splitRetired(holdersOf(p.targets)); len(s.holders) > 0 {
		if s.publisher, err = p.publisher(); err != nil {
			return nil, err
		}
	}
	for i, r := range p.roots {
		at, _ := signedAt(r) // parse has validated the time
		s.rootDates = append(s.rootDates, at)
		if i > 0 && !sameOwners(p.roots[i-1], r) {
			s.ownerDates = append(s.ownerDates, at)
		}
	}
	s.withdrawn, s.signers, s.promoted = withdrawnOf(p.targets), signersOf(p.targets), p.promotedKeys(s.owner.Keys)
	s.signedAt, s.known = p.signedAt(), s.knownKeys(p)
	s.stolenSigners = s.findStolenSigners(p)
	s.targetsDate, _ = signedAt(p.targets) // parse has validated the time
	s.ownerExpires = earlier(p.root().Signed.Expires, p.targets.Signed.Expires).UTC()
	s.expires = earlier(s.ownerExpires, earlier(p.snapshot.Signed.Expires, p.timestamp.Signed.Expires)).UTC()
	return s, nil
}

// ownerKeys returns the keys of r that sign the root, and the further keys that sign the targets.
func ownerKeys(r *rootMeta) (owner envelope.Keys, release []envelope.Key) {
	owner = rootRole(r, metadata.ROOT)
	return owner, lists.Filter(rootRole(r, metadata.TARGETS).Keys, func(k envelope.Key) bool { return !slices.Contains(owner.Keys, k) })
}

// rootRole returns the keys that r assigns to a top-level role.
func rootRole(r *rootMeta, name string) envelope.Keys {
	return keysOf(roleHolders(r, name), r.Signed.Roles[name].Threshold)
}

// roleHolders returns the keys of a top-level role, with their IDs. Every root has passed checkRoot
// or setRootRoles, so the role is valid. An invalid role would have no keys, and could sign nothing.
func roleHolders(r *rootMeta, name string) map[envelope.Key]string {
	held, _ := holders(r.Signed.Keys, r.Signed.Roles[name].KeyIDs)
	return held
}

// signedAt returns the latest signing time of the newest root, the targets, the snapshot and the
// timestamp. It ignores older roots: an older root has a later time only if it was signed with a
// wrong clock and Redate has since replaced it. It also ignores parts that only a CI job's keys have
// signed, because a job may not change the swarm's date.
func (p *parts) signedAt() time.Time {
	at, _ := signedAt(p.root()) // parse has validated the times
	if t, _ := signedAt(p.targets); t.After(at) && !p.signedByReleaseKey() {
		at = t
	}
	if p.timestamp != nil && !p.publishedByJob() {
		t, _ := signedAt(p.timestamp)
		u, _ := signedAt(p.snapshot)
		at = later(later(at, t), u)
	}
	return at
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

// Bundle returns a copy of the bundle that was verified.
func (s *Set) Bundle() *Bundle { return s.bundle.clone() }

// Root returns the ID of the trust root, which is the digest of root version 1.
func (s *Set) Root() manifest.Digest { return s.pin }

// Ref returns the set's versions and the bundle's digest.
func (s *Set) Ref() order.TrustRef { return s.ref }

// Roles returns the keys that may sign each kind of document, as delegated by the targets. The keys
// are sorted. A role that is not delegated accepts no document.
func (s *Set) Roles() order.Roles {
	out := s.roles
	for _, name := range roleNames {
		keys := roleField(&out, name)
		keys.Keys = slices.Clone(keys.Keys)
	}
	return out
}

// Owner returns the keys that sign root and targets.
func (s *Set) Owner() envelope.Keys {
	return envelope.Keys{Keys: slices.Clone(s.owner.Keys), Threshold: s.owner.Threshold}
}

// ReleaseKeys returns the keys that may sign the targets, but not the root; see Keyring.Release.
func (s *Set) ReleaseKeys() []envelope.Key { return slices.Clone(s.releaseKeys) }

// Operator returns the keys that sign snapshot and timestamp.
func (s *Set) Operator() envelope.Keys {
	return envelope.Keys{Keys: slices.Clone(s.operator.Keys), Threshold: s.operator.Threshold}
}

// SignedAt returns the latest signing time of any part, by the signer's clock. It serves as a lower
// bound for the current time. It is zero if no part records a time. Parts that only a release key
// or a CI job has signed do not count.
func (s *Set) SignedAt() time.Time { return s.signedAt }

// Expires returns the earliest expiry of any part.
func (s *Set) Expires() time.Time { return s.expires }

// OwnerExpires returns the earliest expiry of the parts that only owners can renew.
func (s *Set) OwnerExpires() time.Time { return s.ownerExpires }

// Expired reports whether any part of the metadata has expired. As the current time, it uses the
// latest of three values: its argument, SignedAt, and the floor passed to Open. Expiry is only a
// reminder to renew, and never causes a rejection.
func (s *Set) Expired(at time.Time) bool {
	return later(later(at, s.floor), s.signedAt).After(s.expires)
}

// Release returns the release of component with this version, if it is listed.
func (s *Set) Release(component, version string) (Listed, bool) {
	i, ok := s.byName[releaseName{component, version}]
	if !ok {
		return Listed{}, false
	}
	return s.releases[i], true
}

func (s *Set) lists(l Listed) bool {
	there, ok := s.Release(l.Component, l.Ref.Version)
	return ok && there == l
}

// ReleaseByDigest returns the release with this digest, if it is listed.
func (s *Set) ReleaseByDigest(d manifest.Digest) (Listed, bool) {
	i, ok := s.byDigest[d]
	if !ok {
		return Listed{}, false
	}
	return s.releases[i], true
}

// Releases returns all releases, sorted by component, then counter.
func (s *Set) Releases() []Listed { return slices.Clone(s.releases) }

// VerifyRelease parses doc, an encoded release. It returns the release if the targets metadata
// lists exactly these bytes under the release's component, version and counter. Otherwise the error
// wraps ErrNotListed. If doc cannot be parsed, the error comes from manifest.DecodeRelease.
func (s *Set) VerifyRelease(doc []byte) (*manifest.Release, error) {
	r, err := manifest.DecodeRelease(doc)
	if err != nil {
		return nil, err
	}
	if err := s.checkNotWithdrawn(Listed{Component: r.Component, Ref: manifest.Ref{Version: r.Version, Digest: manifest.Sum(doc)}}); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNotListed, err)
	}
	l, ok := s.Release(r.Component, r.Version)
	if !ok {
		return nil, fmt.Errorf("%w: %s", ErrNotListed, r.Target())
	}
	err = parseGuarded(r.Target(), func() error { return s.files[r.Target()].VerifyLengthHashes(doc) })
	if err != nil || l.Bytes != int64(len(doc)) || l.Ref.Digest != manifest.Sum(doc) {
		return nil, fmt.Errorf("%w: %s is listed with digest %s, but this release has digest %s", ErrNotListed, r.Target(), l.Ref.Digest.Short(), manifest.Sum(doc).Short())
	}
	if l.Ref.Counter != r.Counter {
		return nil, fmt.Errorf("%w: %s is listed with release counter %d, but this release has counter %d", ErrNotListed, r.Target(), l.Ref.Counter, r.Counter)
	}
	return r, nil
}
