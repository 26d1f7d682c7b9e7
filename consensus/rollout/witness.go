package rollout

import (
	"crypto/ed25519"
	"slices"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

// A compromised leader that could declare any robot offline could make an accomplice the canary, and
// pass an untested release. A canary is therefore replaced, and a substitute passed over, only if
// more voters confirm its absence than may be compromised.

const witnessDomain = "starling/witness/1\x00"

// A Witness is one voter's signed list of the robots that it cannot reach during a rollout.
type Witness struct {
	_         struct{} `cbor:",toarray"`
	Rollout   uint64
	Offline   member.Set
	Signature envelope.Signature
}

// NewWitness signs a list of offline robots for the rollout with the given ID.
func (s *State) NewWitness(rollout uint64, offline member.Set, priv ed25519.PrivateKey) Witness {
	w := Witness{Rollout: rollout, Offline: normalize(offline), Signature: envelope.Signature{Key: envelope.KeyOf(priv)}}
	copy(w.Signature.Sig[:], ed25519.Sign(priv, w.signed(s)))
	return w
}

func (w *Witness) signed(s *State) []byte {
	return append([]byte(witnessDomain), canonical.Encode([]any{s.Swarm, s.Generation, w.Rollout, w.Offline})...)
}

// tolerated returns how many voters may be compromised.
func (s *State) tolerated() int { return (len(s.Electorate.Voters) - 1) / 3 }

// NeedsWitnesses returns the ID of a rollout that would replace an offline canary if the voters
// confirmed the leader's list.
func (s *State) NeedsWitnesses() (rollout uint64, ok bool) {
	for _, r := range s.openRollouts() {
		if r.Status == order.Running && r.Stage == order.Canary && s.tolerated() > 0 &&
			len(s.withRollout(r).vacancies()) > 0 && len(minus(r.substitutes(), s.Offline)) > 0 {
			return r.ID, true
		}
	}
	return 0, false
}

// countWitnesses sets Confirmed in each open rollout to the robots that enough voters list as offline.
// It ignores invalid and outdated witnesses.
func (s *State) countWitnesses(all []Witness) {
	for _, r := range s.openRollouts() {
		offline := map[envelope.Key]member.Set{}
		for _, w := range all {
			if k := w.Signature.Key; w.Rollout == r.ID && s.Electorate.Seat(k) >= 0 && ed25519.Verify(k[:], w.signed(s), w.Signature.Sig[:]) {
				offline[k] = w.Offline
			}
		}
		r.Confirmed = setOf(slices.DeleteFunc(members(s.Offline), func(i member.Index) bool {
			return lists.Count(s.Electorate.Voters, func(v order.Voter) bool { return offline[v.Key].Has(int(i)) }) <= s.tolerated()
		})...)
	}
}

// confirmedOffline returns the offline robots that the current stage may replace or pass over.
func (s *State) confirmedOffline() member.Set {
	if s.Rollout.Stage != order.Canary || s.tolerated() == 0 {
		return s.Offline
	}
	return s.Rollout.Confirmed
}
