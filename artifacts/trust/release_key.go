package trust

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/theupdateframework/go-tuf/v2/metadata"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/consensus/order"
)

// TUF lets a release key sign any targets, and a CI job's operator key any timestamp. This file limits
// both keys to shipping.

// ErrForbidden is returned for correctly signed metadata with a change that its signer may not make.
var ErrForbidden = errors.New("trust: forbidden change")

const (
	// signersField is the custom field of the targets that maps the path of a release to its signer:
	// byOwner, or the label of a release key. It exists only in swarms that have had a release key.
	signersField = "x-starling-signers"
	byOwner      = "owner"
	// ownerReserve is the space in a bundle that a CI job may not use. It holds a recovery from theft.
	ownerReserve = 64 << 10
)

func labelOf(k envelope.Key) string { return k.String()[:16] }

// isJob reports whether k has the role plan and no other delegated role, like the key of a CI job.
func isJob(roles order.Roles, k envelope.Key) bool {
	return !slices.ContainsFunc(roleNames[:], func(name string) bool {
		return slices.Contains(roleField(&roles, name).Keys, k) != (name == "plan")
	})
}

// signersInRole returns the keys of a top-level role that have signed m. Parsing has validated the role
// and the payload, so errors cannot occur.
func signersInRole[T metadata.Roles](m *metadata.Metadata[T], root *rootMeta, role string) []envelope.Key {
	keys, _ := signedBy(m, roleHolders(root, role))
	return keys
}

// signedByReleaseKey reports whether release keys, and no owner, have signed the targets.
func (p *parts) signedByReleaseKey() bool {
	owner, release := ownerKeys(p.root())
	if len(release) == 0 {
		return false
	}
	signers := signersInRole(p.targets, p.root(), metadata.TARGETS)
	return len(signers) > 0 && !slices.ContainsFunc(signers, func(k envelope.Key) bool { return slices.Contains(owner.Keys, k) })
}

// publishedByJob reports whether CI jobs, and no person, have signed the timestamp.
func (p *parts) publishedByJob() bool {
	roles, _ := delegated(p.targets) // parsing has validated the roles
	if !slices.ContainsFunc(roles.Plan.Keys, func(k envelope.Key) bool { return isJob(roles, k) }) {
		return false
	}
	return !slices.ContainsFunc(signersInRole(p.timestamp, p.root(), metadata.TIMESTAMP), func(k envelope.Key) bool { return !isJob(roles, k) })
}

// signersOf returns a copy of the signers that t records for its releases.
func signersOf(t *targetsMeta) map[string]string {
	out := map[string]string{}
	written, _ := t.Signed.UnrecognizedFields[signersField].(map[string]any) // nil if the field is absent or malformed
	for path, v := range written {
		if label, _ := v.(string); label != "" && t.Signed.Targets[path] != nil {
			out[path] = label
		}
	}
	return out
}

// recordSigner records label as the signer of the given releases, and forgets the signers of releases
// that t no longer lists.
func recordSigner(t *targetsMeta, label string, releases []Listed) {
	written := map[string]any{}
	for path, label := range signersOf(t) {
		written[path] = label
	}
	for _, l := range releases {
		if label != "" && written[l.path()] == nil && t.Signed.Targets[l.path()] != nil {
			written[l.path()] = label
		}
	}
	if delete(t.Signed.UnrecognizedFields, signersField); len(written) > 0 {
		t.Signed.UnrecognizedFields[signersField] = written
	}
}

// signerLabel returns the label for releases that the given keys sign. It is empty in a swarm without
// release keys.
func (s *Set) signerLabel(keys []envelope.Key) (label string) {
	for _, k := range keys {
		switch {
		case len(s.releaseKeys) > 0 && slices.Contains(s.owner.Keys, k):
			return byOwner
		case label == "" && slices.Contains(s.releaseKeys, k):
			label = labelOf(k)
		}
	}
	return label
}

// publicKeys returns the keys that may sign the targets. It skips invalid keys, which sign rejects.
func (s Signers) publicKeys() (keys []envelope.Key) {
	for _, signer := range s.owners() {
		if k, err := signerKey(signer); err == nil {
			keys = append(keys, k)
		}
	}
	return keys
}

// SignedWith returns the listed releases that were signed with a release key, and those whose signer is
// not recorded. Older versions of Starling and drafts record no signer.
func (s *Set) SignedWith(key envelope.Key) (signed, unrecorded []Listed) {
	for _, l := range s.releases {
		switch s.signers[l.path()] {
		case labelOf(key):
			signed = append(signed, l)
		case "":
			unrecorded = append(unrecorded, l)
		}
	}
	return signed, unrecorded
}

// PromotedKeys returns the owner keys that were release keys in an earlier root. Versions of Starling
// that do not know release keys promote them by mistake whenever they sign a root.
func (s *Set) PromotedKeys() []envelope.Key { return slices.Clone(s.promoted) }

func (p *parts) promotedKeys(owners []envelope.Key) []envelope.Key {
	was := map[envelope.Key]bool{}
	for _, r := range p.roots {
		_, release := ownerKeys(r)
		for _, k := range release {
			was[k] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(owners), func(k envelope.Key) bool { return !was[k] })
}

// CheckOwners returns an error that wraps ErrForbidden if next promotes a release key to an owner,
// unless s has done so already.
func (s *Set) CheckOwners(next *Set) error {
	for _, k := range next.promoted {
		if name := next.holders[k]; !slices.Contains(s.promoted, k) {
			return fmt.Errorf("%w: an older version of starling has made the release key %s an owner; update starling on the laptop that signed the change, and run there: starling key rm owner %s",
				ErrForbidden, k.Short(), cmp.Or(name, k.Short()))
		}
	}
	return nil
}

// CheckNext returns an error that wraps ErrForbidden unless the signers of next may make all changes
// that lead from s to next. It includes CheckOwners. A release key may only add and remove releases.
//
// s must be the direct predecessor of next. Otherwise the changes of an owner in between count as
// changes of the last signer.
func (s *Set) CheckNext(next *Set) error {
	if err := s.CheckOwners(next); err != nil {
		return err
	}
	theirs, err := parseBundle(next.bundle, false)
	if err != nil {
		return err
	}
	byReleaseKey := !bytes.Equal(s.bundle.Targets, next.bundle.Targets) && theirs.signedByReleaseKey()
	if n := len(next.bundle.Encode()); n > MaxBundleBytes-ownerReserve && n > len(s.bundle.Encode()) && (byReleaseKey || theirs.publishedByJob()) {
		return fmt.Errorf("%w: the trust metadata is almost full, and the remaining space is reserved for the owners; sign the next release with an owner key", ErrForbidden)
	}
	if !byReleaseKey {
		return nil
	}
	if err := s.checkShipping(next, theirs); err != nil {
		return fmt.Errorf("%w: a release key may only add and remove releases, but %v", ErrForbidden, err)
	}
	return nil
}

// checkShipping rebuilds the targets of next from s and the changes of the releases, and requires the
// same result. theirs is the parsed bundle of next.
func (s *Set) checkShipping(next *Set, theirs *parts) error {
	if !bytes.Equal(canonical.Encode(s.roles), canonical.Encode(next.roles)) || !maps.Equal(s.holders, next.holders) {
		return errors.New("the roles or their holders have changed")
	}
	ours, err := parseBundle(s.bundle, false)
	if err != nil {
		return err
	}
	c := Change{Releases: slices.DeleteFunc(next.Releases(), s.lists)}
	c.Remove, _ = removedBy(s, theirs.targets, next.releases)
	at, _ := signedAt(theirs.targets) // parse has validated the time
	ours.renewTargets(at)
	ours.targets.Signed.Version = theirs.targets.Signed.Version // several releases may be published at once
	if err := ours.changeReleases(s, c); err != nil {
		return err
	}
	labelled := slices.DeleteFunc(c.Releases, func(l Listed) bool { return next.signers[l.path()] == "" })
	for _, k := range signersInRole(theirs.targets, theirs.root(), metadata.TARGETS) {
		recordSigner(ours.targets, labelOf(k), slices.DeleteFunc(slices.Clone(labelled), func(l Listed) bool { return next.signers[l.path()] != labelOf(k) }))
	}
	if !sameSigned(ours.targets, theirs.targets) {
		return errors.New("other parts of the trust metadata have changed")
	}
	return nil
}
