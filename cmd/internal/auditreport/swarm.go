package auditreport

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

// A swarm holds the roster and the trust metadata at the time of collection. It also holds the
// documents from all segments whose validity does not depend on when they were recorded.
type swarm struct {
	name   string
	trust  *trust.Set
	roster *member.Roster

	sets     map[manifest.Digest]*trust.Set // by digest of the trust bundle
	byDigest map[manifest.Digest][]byte     // releases and provenance statements
}

func (f *File) swarm() (*swarm, error) {
	s := &swarm{name: f.Swarm, sets: map[manifest.Digest]*trust.Set{}, byDigest: map[manifest.Digest][]byte{}}
	b, err := trust.DecodeBundle(f.Trust)
	if err == nil {
		s.trust, err = trust.Open(manifest.Sum(b.Roots[0]), b, nil, time.Time{})
	}
	if err == nil {
		s.sets[manifest.Sum(f.Trust)] = s.trust
		_, err = verifyWithHistory([]*trust.Set{s.trust}, func(r order.Roles) (err error) {
			s.roster, _, err = member.OpenRoster(f.Roster, f.Swarm, r.Roster)
			return err
		})
	}
	if err != nil {
		return nil, fmt.Errorf("%w: invalid member list: %s", ErrDamaged, human.Printable(err.Error()))
	}
	return s, nil
}

// open verifies trust metadata of any age against the swarm's root.
func (s *swarm) open(data []byte) (*trust.Set, error) {
	d := manifest.Sum(data)
	if set := s.sets[d]; set != nil {
		return set, nil
	}
	b, err := trust.DecodeBundle(data)
	if err != nil {
		return nil, err
	}
	set, err := trust.Open(s.trust.Root(), b, nil, time.Time{})
	if err == nil {
		s.sets[d] = set
	}
	return set, err
}

// release returns the owner-signed release with digest d, and the earliest known trust metadata
// that lists it.
func (s *swarm) release(d manifest.Digest) (rel *manifest.Release, by *trust.Set) {
	for _, set := range s.sets {
		if r, err := set.VerifyRelease(s.byDigest[d]); err == nil && (by == nil || set.Ref().Targets < by.Ref().Targets) {
			rel, by = r, set
		}
	}
	return rel, by
}

// version returns the display name of a release.
func (s *swarm) version(d manifest.Digest) string {
	for _, set := range s.sets {
		if l, ok := set.ReleaseByDigest(d); ok {
			return l.Ref.Version
		}
	}
	return unreleased(d)
}

// verifyWithHistory verifies a recorded document by calling the function verify with one set of
// keys after another. It first tries the last element of sets, which holds the keys that were valid
// when the document was recorded. The document may have been signed before those keys were
// introduced. If verification fails, verifyWithHistory therefore tries the earlier sets, and then
// the operator keys of earlier roots. The result former is true if only such earlier keys verified
// the document.
func verifyWithHistory(sets []*trust.Set, verify func(order.Roles) error) (former bool, err error) {
	if len(sets) == 0 {
		return false, fmt.Errorf("no trust metadata was recorded before the document")
	}
	newest := sets[len(sets)-1]
	if err = verify(newest.Roles()); err == nil {
		return false, nil
	}
	for _, set := range slices.Backward(sets[:len(sets)-1]) {
		if verify(set.Roles()) == nil {
			return true, nil
		}
	}
	operators, unread := newest.FormerOperators()
	for _, k := range operators {
		if verify(order.Roles{Plan: k, Roster: k, Genesis: k, Report: k, Estop: k, EstopClear: k}) == nil {
			return true, nil
		}
	}
	return false, errors.Join(err, unread)
}

// signedBy verifies an envelope for a role and returns its signers from that role.
func (s *swarm) signedBy(sets []*trust.Set, data []byte, kind envelope.Kind, scope string, role func(order.Roles) envelope.Keys) (e *envelope.Envelope, by []Signer, err error) {
	if e, err = envelope.Decode(data, kind); err != nil {
		return nil, nil, err
	}
	var keys envelope.Keys
	if _, err = verifyWithHistory(sets, func(r order.Roles) error { keys = role(r); return e.Verify(scope, keys) }); err != nil {
		return nil, nil, err
	}
	for _, sig := range e.Signatures {
		if slices.Contains(keys.Keys, sig.Key) {
			by = append(by, Signer{sig.Key, s.nameOfKey(sets[len(sets)-1], sig.Key)})
		}
	}
	return e, by, nil
}

func planRole(r order.Roles) envelope.Keys { return r.Plan }

// nameOfKey returns the name of the person who held a key under the given trust metadata. A
// swarm's initial keys have no recorded holder, and get the name of the node that created the
// swarm. The fingerprint is shown only if there is no name, or if the key has since been revoked:
// after a theft, readers must be able to tell a person's old key from the new one.
func (s *swarm) nameOfKey(then *trust.Set, k envelope.Key) string {
	name := cmp.Or(then.Holder(k), s.trust.Holder(k))
	if founder, keys := s.roster.Members[0], then.Keyring(); name == "" && founder.Role == member.Operator &&
		len(keys.Owner.Keys) == 1 && len(keys.Operator) == 1 && (k == keys.Owner.Keys[0] || k == keys.Operator[0]) {
		name = string(founder.ID)
	}
	switch {
	case name == "":
		return "key " + k.Short()
	case !hasRole(s.trust, k):
		return name + " (key " + k.Short() + ", since revoked)"
	}
	return name
}

// hasRole reports whether a key may sign anything under the given trust metadata.
func hasRole(set *trust.Set, k envelope.Key) bool {
	keys := set.Keyring()
	has := func(role *envelope.Keys) bool { return slices.Contains(role.Keys, k) }
	return has(&keys.Owner) || slices.Contains(keys.Release, k) || slices.Contains(keys.Operator, k) || slices.ContainsFunc(keys.Delegated(), has)
}

func names(all []Signer) string {
	return strings.Join(lists.Map(all, func(s Signer) string { return s.Name }), ", ")
}

// memberWith returns the roster entry with key k, or nil if there is none. It also finds revoked
// members.
func memberWith(r *member.Roster, k envelope.Key) *member.Member {
	return lists.FirstPointer(r.Members, func(m member.Member) bool { return m.Key == k })
}
