package auditreport

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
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
		return nil, fmt.Errorf("%w: the list of members: %s", ErrDamaged, human.Printable(err.Error()))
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
		for _, l := range set.Releases() {
			if l.Ref.Digest == d {
				return l.Ref.Version
			}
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
		return false, fmt.Errorf("no trust metadata comes before it")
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
func signedBy(sets []*trust.Set, data []byte, kind envelope.Kind, scope string, role func(order.Roles) envelope.Keys) (e *envelope.Envelope, by []Signer, err error) {
	if e, err = envelope.Decode(data, kind); err != nil {
		return nil, nil, err
	}
	var keys envelope.Keys
	if _, err = verifyWithHistory(sets, func(r order.Roles) error { keys = role(r); return e.Verify(scope, keys) }); err != nil {
		return nil, nil, err
	}
	for _, s := range e.Signatures {
		if slices.Contains(keys.Keys, s.Key) {
			by = append(by, Signer{s.Key, nameOfKey(sets[len(sets)-1], s.Key)})
		}
	}
	return e, by, nil
}

func planRole(r order.Roles) envelope.Keys { return r.Plan }

// nameOfKey returns the display name of a key's holder.
func nameOfKey(set *trust.Set, k envelope.Key) string {
	if name := set.Holder(k); name != "" {
		return name + " (key " + k.Short() + ")"
	}
	return "key " + k.Short()
}

func names(all []Signer) string {
	var out []string
	for _, s := range all {
		out = append(out, s.Name)
	}
	return strings.Join(out, ", ")
}

// memberWith returns the roster entry with key k, or nil if there is none. It also finds revoked
// members.
func memberWith(r *member.Roster, k envelope.Key) *member.Member {
	if i := slices.IndexFunc(r.Members, func(m member.Member) bool { return m.Key == k }); i >= 0 {
		return &r.Members[i]
	}
	return nil
}
