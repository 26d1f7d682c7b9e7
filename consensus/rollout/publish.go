package rollout

import (
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

// publish replaces the roster or the trust metadata. The operator's request names the digests that
// it expects to replace, and is rejected if they are not the current digests.
func (s *State) publish(data []byte) error {
	var p Publish
	if _, err := open(data, envelope.Publish, s.Swarm, s.Roles.Plan, PublishFormat, &p); err != nil {
		return err
	}
	if p.Format != PublishFormat || p.Swarm != s.Swarm {
		return fmt.Errorf("%w: invalid request to publish (format %d, swarm %q)", ErrDecision, p.Format, p.Swarm)
	}
	if p.ExpectTrust != s.Trust.Digest || p.ExpectRoster != s.Roster.Digest {
		return fmt.Errorf("%w: another change was published first: trust metadata %d.%d (%s) and member list %d (%s) are now current; run the command again",
			ErrStale, s.Trust.Root, s.Trust.Targets, s.Trust.Digest.Short(), s.Roster.Epoch, s.Roster.Digest.Short())
	}
	if err := s.mayPublish(&p); err != nil {
		return err
	}
	s.Trust, s.Roster, s.Roles = p.Trust, p.Roster, p.Roles
	return s.checkOrderSize()
}

// mayPublish returns an error if p lowers the version of the roster or trust metadata, changes a
// document without changing its version, or sets roles that would lock out all operators.
func (s *State) mayPublish(p *Publish) error {
	t, u := s.Trust, p.Trust
	if u.Root < t.Root || u.Timestamp < t.Timestamp || u.Snapshot < t.Snapshot || u.Targets < t.Targets || p.Roster.Epoch < s.Roster.Epoch {
		return fmt.Errorf("%w: versions must not decrease: trust metadata %d.%d.%d.%d (current: %d.%d.%d.%d), member list %d (current: %d)", ErrForbidden,
			u.Root, u.Timestamp, u.Snapshot, u.Targets, t.Root, t.Timestamp, t.Snapshot, t.Targets, p.Roster.Epoch, s.Roster.Epoch)
	}
	sameTrust := u.Root == t.Root && u.Timestamp == t.Timestamp && u.Snapshot == t.Snapshot && u.Targets == t.Targets
	if sameTrust != (u.Digest == t.Digest) || (p.Roster.Epoch == s.Roster.Epoch) != (p.Roster.Digest == s.Roster.Digest) {
		return fmt.Errorf("%w: a document and its version number must change together", ErrForbidden)
	}
	if u.Digest.IsZero() || p.Roster.Digest.IsZero() {
		return fmt.Errorf("%w: the trust metadata or the member list is missing", ErrDecision)
	}
	if u == t {
		if p.Roster == s.Roster {
			return fmt.Errorf("%w: the trust metadata and the member list are already current", ErrOldNews)
		}
		if !bytesEqual(p.Roles, s.Roles) {
			return fmt.Errorf("%w: changing the signing roles requires new trust metadata", ErrForbidden)
		}
	}
	if p.Roles.Plan.Threshold == 0 || p.Roles.Roster.Threshold == 0 || p.Roles.Genesis.Threshold == 0 {
		return fmt.Errorf("%w: the role \"plan\", \"roster\" or \"genesis\" would have no signing key", ErrForbidden)
	}
	if err := p.Roles.Check(); err != nil {
		return fmt.Errorf("%w: %w", ErrForbidden, err)
	}
	return nil
}

func bytesEqual(a, b any) bool { return slices.Equal(canonical.Encode(a), canonical.Encode(b)) }

// raiseLevel raises the feature level by one. reports must hold a health report from every voter,
// and each report must announce support for the new level.
func (s *State) raiseLevel(level uint, reports [][]byte) error {
	if level != s.Level+1 {
		return fmt.Errorf("%w: feature level %d cannot follow level %d", ErrDecision, level, s.Level)
	}
	if len(reports) > order.MaxVoters {
		return fmt.Errorf("%w: too many feature level reports: %d reports for %d voters", ErrDecision, len(reports), len(s.Electorate.Voters))
	}
	announced := map[envelope.Key]bool{}
	for _, data := range reports {
		h, e, err := member.OpenHealth(data, s.Swarm, s.voterKey)
		if err != nil {
			return err
		}
		if k, _ := e.Signer(); h.Level >= level {
			announced[k] = true
		}
	}
	for _, v := range s.Electorate.Voters {
		if !announced[v.Key] {
			return fmt.Errorf("%w: voter %d has not announced support for feature level %d", ErrNotYet, v.Member, level)
		}
	}
	if level > order.Level {
		return fmt.Errorf("%w: all voters have announced feature level %d, but this version supports only level %d", ErrTooNew, level, order.Level)
	}
	s.Level, s.Format = level, stateFormat(level)
	return nil
}

func (s *State) voterKey(i member.Index) envelope.Key {
	for _, v := range s.Electorate.Voters {
		if v.Member == i {
			return v.Key
		}
	}
	return envelope.Key{}
}
