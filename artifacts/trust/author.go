package trust

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/theupdateframework/go-tuf/v2/metadata"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
)

// Init creates version 1 of all TUF metadata, with now as the signing time.
//
// The root and targets metadata need signatures from ownerThreshold of the owner keys. Any single
// operator key can sign for the snapshot role, the timestamp role and every delegated role. The
// exception is clearing a halt (the emergency stop for updates), which needs two operator keys if
// there are at least two.
//
// If signers provides fewer owner signatures than the threshold, the result is a draft. The root
// digest of a draft keeps changing until CoSign has added the missing signatures.
func Init(owner []envelope.Key, ownerThreshold int, operator []envelope.Key, signers Signers, now time.Time) (*Bundle, error) {
	at := wholeSecond(now)
	root := metadata.Root(at.Add(ownerLifetime))
	root.Signed.SpecVersion = specVersion
	root.Signed.UnrecognizedFields = stamp(at)
	root.Signed.ConsistentSnapshot = false // nothing is fetched by URL
	if err := setRootRoles(root, owner, ownerThreshold, nil, operator); err != nil {
		return nil, err
	}
	targets := metadata.Targets(at.Add(ownerLifetime))
	targets.Signed.SpecVersion = specVersion
	targets.Signed.UnrecognizedFields = stamp(at)
	if err := setDelegated(targets, operatorRoles(operator)); err != nil {
		return nil, err
	}
	p := &parts{roots: []*rootMeta{root}, targets: targets}
	return p.signAndFinish(signers, at)
}

// Publish adds releases to b, and creates the next version of the targets, snapshot and timestamp
// metadata. signers must contain at least one owner key. If it has fewer owner keys than the
// threshold, or no operator key, the result is a draft. Releases that are already listed with the
// same bytes are skipped. If all are skipped, the result equals b. Errors are ErrTaken, ErrSigner,
// and those of manifest.Release.Check and Open.
func Publish(b *Bundle, releases []*manifest.Release, signers Signers, now time.Time) (*Bundle, error) {
	return Replace(b, nil, releases, signers, now)
}

// Replace is like Publish, and also removes releases from the list; see Change.Remove.
func Replace(b *Bundle, remove []Listed, releases []*manifest.Release, signers Signers, now time.Time) (*Bundle, error) {
	set, p, err := reopen(b)
	if err != nil {
		return nil, err
	}
	files, known := p.targets.Signed.Targets, set.Releases()
	for _, r := range slices.SortedFunc(slices.Values(releases), func(a, b *manifest.Release) int { return byCounter(Listing(a), Listing(b)) }) {
		if err := r.Check(); err != nil {
			return nil, err
		}
		if err := set.checkNotWithdrawn(Listing(r)); err != nil {
			return nil, err
		}
		fresh, err := checkVacant(known, set.removed, Listing(r))
		if err != nil {
			return nil, err
		}
		if !fresh {
			continue
		}
		known = append(known, Listing(r))
		if files[r.Target()], err = targetOf(r); err != nil {
			return nil, err
		}
	}
	if len(known) == len(set.releases) && len(remove) == 0 {
		return b.clone(), nil
	}
	at := later(wholeSecond(now), set.SignedAt())
	p.renewTargets(at)
	if len(remove) > 0 {
		if err := p.changeReleases(set, Change{Remove: remove}); err != nil {
			return nil, err
		}
	}
	recordSigner(p.targets, set.signerLabel(signers.publicKeys()), known[len(set.releases):])
	return p.signAndFinish(signers, at)
}

// Delegate replaces the delegated roles of b, for example to give a test bench its own report key
// or a safety officer an estop key. A role without keys accepts no document. Signatures and drafts
// work as in Publish. Errors are ErrInvalid, ErrSigner and those of Open.
func Delegate(b *Bundle, roles order.Roles, signers Signers, now time.Time) (*Bundle, error) {
	set, p, err := reopen(b)
	if err != nil {
		return nil, err
	}
	for _, name := range roleNames {
		if k := roleField(&roles, name); len(k.Keys) > 0 || k.Threshold > 0 {
			if err := checkKeys(name, *k); err != nil {
				return nil, err
			}
		}
	}
	if err := setDelegated(p.targets, roles); err != nil {
		return nil, err
	}
	at := later(wholeSecond(now), set.SignedAt())
	p.renewTargets(at)
	return p.signAndFinish(signers, at)
}

// Renew creates the next snapshot and timestamp of b, which needs only an operator key. It also
// completes a draft that enough owners have signed. The error wraps ErrUnsigned if owner signatures
// are missing, and ErrSigner if there is no operator key.
func Renew(b *Bundle, signers Signers, now time.Time) (*Bundle, error) {
	p, err := parseBundle(b, true)
	if err != nil {
		return nil, err
	}
	return p.renew(signers, later(wholeSecond(now), p.signedAt()))
}

// renew implements Renew with the given signing time.
func (p *parts) renew(signers Signers, at time.Time) (*Bundle, error) {
	lacking, err := p.unmetNeeds()
	if err != nil {
		return nil, err
	}
	if len(lacking) > 0 {
		d := lacking[0]
		return nil, fmt.Errorf("%w: %s has %d of %d owner signatures", ErrUnsigned, d.Document, len(d.Signed), d.Keys.Threshold)
	}
	if err := p.renewSnapshot(signers.Operator, at); err != nil {
		return nil, err
	}
	return p.finished()
}

// CoSign adds missing owner signatures to the draft b, using the keys in signers. If the owner
// signatures are then complete and signers contains an operator key, CoSign also completes the
// bundle. If only the operator key is missing, the result is a draft that Renew can complete.
// CoSign returns ErrSigner if the keys cannot add any missing signature. A person should first
// check the draft with Review.
func CoSign(b *Bundle, signers Signers, now time.Time) (*Bundle, error) {
	p, err := parseBundle(b, true)
	if err != nil {
		return nil, err
	}
	return p.signAndFinish(signers, later(wholeSecond(now), p.signedAt()))
}

// signAndFinish adds missing owner signatures. If they are then complete and there is an operator
// key, it also creates a new snapshot and timestamp for the targets.
func (p *parts) signAndFinish(signers Signers, at time.Time) (*Bundle, error) {
	added, err := p.signOwner(signers.owners())
	if err != nil {
		return nil, err
	}
	lacking, err := p.unmetNeeds()
	if err != nil {
		return nil, err
	}
	if added == 0 && len(lacking) > 0 {
		return nil, fmt.Errorf("%w: %s requires a signature from one of these keys: %s", ErrSigner, lacking[0].Document, missingSigners(lacking[0]))
	}
	if len(lacking) > 0 || (len(signers.Operator) == 0 && !p.snapshotIsCurrent()) {
		return p.bundle()
	}
	if !p.snapshotIsCurrent() {
		if err := p.renewSnapshot(signers.Operator, at); err != nil {
			return nil, err
		}
	}
	return p.finished()
}

// missingSigners formats the keys that have not signed yet.
func missingSigners(d Need) string {
	missing := lists.Filter(d.Keys.Keys, func(k envelope.Key) bool { return !slices.Contains(d.Signed, k) })
	return strings.Join(lists.Map(missing, envelope.Key.Short), " ")
}

// finished encodes p as a bundle and checks that Open accepts it.
func (p *parts) finished() (*Bundle, error) {
	b, err := p.bundle()
	if err != nil {
		return nil, err
	}
	if _, err := Open(manifest.Sum(b.Roots[0]), b, nil, time.Time{}); err != nil {
		return nil, fmt.Errorf("verify the signed metadata: %w", err)
	}
	return b, nil
}

// reopen verifies and parses b before a change is applied to it. The verification ensures that the
// signers never sign content that an attacker has inserted into b.
func reopen(b *Bundle) (*Set, *parts, error) {
	if len(b.Roots) == 0 {
		return nil, nil, fmt.Errorf("%w: the root metadata is missing", ErrMalformed)
	}
	set, err := Open(manifest.Sum(b.Roots[0]), b, nil, time.Time{})
	if err != nil {
		return nil, nil, err
	}
	p, err := parseBundle(b, false)
	return set, p, err
}

// renewTargets turns p's targets into the next version, without signatures.
func (p *parts) renewTargets(at time.Time) {
	t := p.targets
	t.ClearSignatures()
	t.Signed.Version++
	t.Signed.Expires = at.Add(ownerLifetime)
	if t.Signed.UnrecognizedFields == nil {
		t.Signed.UnrecognizedFields = map[string]any{}
	}
	t.Signed.UnrecognizedFields[signedAtField] = at.Format(time.RFC3339)
}

// Listing returns the targets entry for r.
func Listing(r *manifest.Release) Listed {
	return Listed{Ref: r.Ref(), Component: r.Component, Bytes: int64(len(r.Encode()))}
}

// checkVacant reports whether l is a new release that can be added to the list of known releases.
// If the list already contains exactly this release, it returns false and no error. The error wraps
// ErrTaken in two cases: the version of l is or was published with different content, or a known or
// removed release of the same component has an equal or higher counter.
func checkVacant(known []Listed, removed removals, l Listed) (bool, error) {
	var newest Listed
	for _, k := range known {
		switch {
		case k.Component != l.Component:
		case k == l:
			return false, nil
		case k.Ref.Version == l.Ref.Version:
			return false, fmt.Errorf("%w: %s %s is already published with different content (%s)", ErrTaken, k.Component, k.Ref.Version, k.Ref.Digest.Short())
		case k.Ref.Counter >= newest.Ref.Counter:
			newest = k
		}
	}
	switch r := removed[l.Component]; {
	case r.has(l.Ref.Version):
		return false, fmt.Errorf("%w: %s %s was signed before, and has been removed from the list of releases", ErrTaken, l.Component, l.Ref.Version)
	case r.counter > newest.Ref.Counter:
		newest.Ref = manifest.Ref{Version: "a removed release", Counter: r.counter}
	}
	if l.Ref.Counter <= newest.Ref.Counter {
		return false, fmt.Errorf("%w: %s %s has release counter %d, but %s already has counter %d: build the release with a counter of at least %d",
			ErrTaken, l.Component, l.Ref.Version, l.Ref.Counter, newest.Ref.Version, newest.Ref.Counter, newest.Ref.Counter+1)
	}
	return true, nil
}

// targetOf returns the TUF target for r.
func targetOf(r *manifest.Release) (*metadata.TargetFiles, error) {
	doc := r.Encode()
	if len(doc) > manifest.MaxReleaseBytes {
		return nil, fmt.Errorf("%w: release %s has %d bytes, the limit is %d", ErrInvalid, r.Target(), len(doc), manifest.MaxReleaseBytes)
	}
	return targetOfListed(Listing(r))
}

func targetOfListed(l Listed) (*metadata.TargetFiles, error) {
	path := l.path()
	c, err := json.Marshal(customFields{Component: l.Component, Version: l.Ref.Version, Counter: l.Ref.Counter})
	if err != nil {
		return nil, fmt.Errorf("encode the custom fields of %s: %w", path, err)
	}
	raw := json.RawMessage(c)
	return &metadata.TargetFiles{Length: l.Bytes, Hashes: metadata.Hashes{"sha256": l.Ref.Digest[:]}, Custom: &raw, Path: path}, nil
}

// pinOf returns the TUF metadata entry that identifies the document data by its version, length and
// hash.
func pinOf(data []byte, version int64) *metadata.MetaFiles {
	d := manifest.Sum(data)
	return &metadata.MetaFiles{Version: version, Length: int64(len(data)), Hashes: metadata.Hashes{"sha256": d[:]}}
}

// stamp returns the custom metadata field that records the signing time. The signatures cover this
// field.
func stamp(at time.Time) map[string]any {
	return map[string]any{signedAtField: at.Format(time.RFC3339)}
}

// wholeSecond truncates t to whole seconds in UTC, the time format of TUF.
func wholeSecond(t time.Time) time.Time { return t.UTC().Truncate(time.Second) }
