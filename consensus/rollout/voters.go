package rollout

import (
	"bytes"
	"cmp"
	"crypto/ed25519"
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

const setVotersDomain = "starling/set-voters/1\x00"

// SetVoters removes a voter, adds a voter, or does both.
//
// The voters must endorse the change in advance, and Apply checks their endorsements. Both the old
// and the new voters have to certify the resulting order. If a leader could apply a change that
// they then refuse to sign, no order could ever be certified again.
type SetVoters struct {
	Remove *member.Index `cbor:"0,keyasint"`
	Add    *order.Voter  `cbor:"1,keyasint"`
	// Endorsed holds signatures from at least order.Quorum of the current voters, sorted by key and
	// without duplicates; see Endorse.
	Endorsed []envelope.Signature `cbor:"2,keyasint"`
}

// Endorse adds or replaces the endorsement of the voter with key priv. The endorsement is valid
// while s has the same voters and roster.
//
// A voter must endorse only a change whose order it will sign: the roster allows the new member to
// vote, that member is prepared and reachable, and s.Electorate is certified.
func (c *SetVoters) Endorse(s *State, priv ed25519.PrivateKey) {
	sig := envelope.Signature{Key: envelope.KeyOf(priv)}
	copy(sig.Sig[:], ed25519.Sign(priv, c.signed(s)))
	c.insert(sig)
}

// TakeEndorsement verifies and adds another voter's endorsement. If the endorsement is invalid, it
// returns ErrElectorate, because a single invalid endorsement would make Apply reject the whole
// change.
func (c *SetVoters) TakeEndorsement(s *State, sig envelope.Signature) error {
	if err := c.verifyEndorsement(s, c.signed(s), sig); err != nil {
		return err
	}
	c.insert(sig)
	return nil
}

func (c *SetVoters) insert(sig envelope.Signature) {
	at, found := slices.BinarySearchFunc(c.Endorsed, sig, byKey)
	if found {
		c.Endorsed[at] = sig
	} else {
		c.Endorsed = slices.Insert(c.Endorsed, at, sig)
	}
}

// Endorsable checks whether s would accept the change if all voters endorsed it. It returns the
// reason for rejection, or nil, and does not modify s.
func (c *SetVoters) Endorsable(s *State) error { return s.Clone().changeVoters(c) }

// signed returns the bytes that an endorsement signs: the change and the state it was checked
// against.
func (c *SetVoters) signed(s *State) []byte {
	return append([]byte(setVotersDomain), canonical.Encode([]any{s.Swarm, s.Generation, s.Electorate.Version, s.Roster, c.Remove, c.Add})...)
}

func byKey(a, b envelope.Signature) int { return bytes.Compare(a.Key[:], b.Key[:]) }

// checkEndorsements returns an error unless a quorum of the voters of s has endorsed the change. A
// single invalid signature is an error.
func (c *SetVoters) checkEndorsements(s *State) error {
	if n := len(c.Endorsed); n > order.MaxVoters {
		return fmt.Errorf("%w: %d endorsements exceed the limit of %d voters", ErrElectorate, n, order.MaxVoters)
	}
	msg := c.signed(s)
	for i, sig := range c.Endorsed {
		if i > 0 && byKey(c.Endorsed[i-1], sig) >= 0 {
			return fmt.Errorf("%w: the endorsements are unsorted or contain a duplicate", ErrElectorate)
		}
		if err := c.verifyEndorsement(s, msg, sig); err != nil {
			return err
		}
	}
	if n, q := len(c.Endorsed), order.Quorum(len(s.Electorate.Voters)); n < q {
		return fmt.Errorf("%w: %d of %d voters endorsed the change, but %d are required", ErrElectorate, n, len(s.Electorate.Voters), q)
	}
	return nil
}

// verifyEndorsement checks that sig is a voter's signature over msg, the result of c.signed.
func (c *SetVoters) verifyEndorsement(s *State, msg []byte, sig envelope.Signature) error {
	switch {
	case s.Electorate.Seat(sig.Key) < 0:
		return fmt.Errorf("%w: the endorsing key %s does not belong to a voter", ErrElectorate, sig.Key.Short())
	case !ed25519.Verify(sig.Key[:], msg, sig.Sig[:]):
		return fmt.Errorf("%w: voter %s has not endorsed this change (voter list %d, member list %d)", ErrElectorate, sig.Key.Short(), s.Electorate.Version, s.Roster.Epoch)
	}
	return nil
}

// minVoters is the fewest voters that removals may leave; three tolerate one crash. Smaller swarms
// must swap voters or start a new generation. From IntermittentLevel on, one voter is enough, and
// the endorsing voters decide when a swarm may have so few.
const minVoters = 3

// setVoters applies an endorsed voter change. Additions are limited by order.MaxVoters and removals
// by minVoters. A swap may also re-add the same member under a new server ID.
func (s *State) setVoters(d *SetVoters) error {
	if err := d.checkEndorsements(s); err != nil {
		return err
	}
	return s.changeVoters(d)
}

// changeVoters applies a voter change without checking its endorsements.
func (s *State) changeVoters(d *SetVoters) error {
	old := s.Electorate.Voters
	voters := slices.Clone(old)
	if d.Remove == nil && d.Add == nil {
		return fmt.Errorf("%w: no change", ErrElectorate)
	}
	if d.Remove != nil {
		voters = slices.DeleteFunc(voters, func(v order.Voter) bool { return v.Member == *d.Remove })
		if len(voters) == len(old) {
			return fmt.Errorf("%w: member %d is not a voter", ErrElectorate, *d.Remove)
		}
	}
	if d.Add != nil {
		if err := s.mayVote(d.Add, old, voters); err != nil {
			return err
		}
		voters = append(voters, *d.Add)
		slices.SortStableFunc(voters, func(a, b order.Voter) int { return cmp.Compare(a.Member, b.Member) })
	}
	fewest := minVoters
	if s.Level >= singleVoter {
		fewest = 1
	}
	if len(voters) > order.MaxVoters || len(voters) < min(fewest, len(old)) {
		return fmt.Errorf("%w: cannot change from %d to %d voters: a swarm needs %d to %d voters, and a swarm with fewer voters can only replace them", ErrElectorate, len(old), len(voters), fewest, order.MaxVoters)
	}
	s.Electorate = order.Electorate{Version: s.Electorate.Version + 1, Voters: voters}
	return s.checkOrderSize()
}

// mayVote returns an error if v cannot be added to voters.
func (s *State) mayVote(v *order.Voter, old, voters []order.Voter) error {
	if v.Key.IsZero() || v.Server == "" || len(v.Server) > 48 || v.Member >= member.MaxMembers {
		return fmt.Errorf("%w: voter %d has no key or no Raft server ID", ErrElectorate, v.Member)
	}
	for _, w := range voters {
		if w.Member == v.Member || w.Key == v.Key {
			return fmt.Errorf("%w: member %d is already a voter", ErrElectorate, w.Member)
		}
	}
	for _, w := range old {
		if w.Server == v.Server {
			return fmt.Errorf("%w: Raft server ID %q is in use; a voter that lost its log needs a new ID", ErrElectorate, v.Server)
		}
	}
	for _, r := range s.unfinishedRollouts() {
		if !s.Electorate.Has(v.Member) && union(r.Open, s.withRollout(r).switching()).Has(int(v.Member)) {
			return busyRobot(fmt.Sprintf("member %d is updating and cannot become a voter now; choose another member", v.Member))
		}
	}
	return nil
}
