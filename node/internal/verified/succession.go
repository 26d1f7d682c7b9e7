package verified

import (
	"errors"
	"fmt"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/statedir"
	"github.com/starling-swarm/starling/node/join"
)

// A succession is a newer root of the owners' that comes with a genesis and a roster of its own, for the
// keys that signed those here count no more, or those that signed the new ones did not count yet. It is the
// one way in for trust metadata that no known order names: whoever was away could not verify that order,
// and whoever has stolen an operator's key must not be able to keep it from being decided.
//
// Each of the three documents is of no use without the others. So all are written into one file before any is
// taken, and a node that loses its power in between takes them again when it starts. So it is with a genesis and
// its roster that were made here under the same keys: nobody else has these yet.
const successionFile = "succession"

// succeeds returns the trust metadata in r if that is a succession.
func (k *Keeper) succeeds(r *join.MetaReply) *trust.Bundle {
	if len(r.Trust) == 0 || k.bundle == nil {
		return nil
	}
	b, err := trust.DecodeBundle(r.Trust)
	if err != nil || len(b.Roots) <= len(k.bundle.Roots) {
		return nil // takeTrust says what is wrong with it
	}
	s, err := trust.Open(k.now.Root, b, nil, k.now.Floor())
	if err != nil {
		return nil
	}
	now, then := k.now.Trust.Roles(), s.Roles()
	if _, _, err := member.OpenRoster(r.Roster, k.now.Swarm, then.Roster); err != nil {
		return nil
	}
	starts := func(genesis []byte, by order.Roles) bool {
		_, _, err := order.OpenGenesis(genesis, k.now.Swarm, by.Genesis)
		return err == nil
	}
	if k.ledger != nil && (!starts(r.Genesis, then) || starts(r.Genesis, now) && starts(k.now.SealedGenesis, then)) {
		return nil
	}
	return b
}

// takeWhole is Take for documents that count only together. b is the trust metadata of a succession, or nil.
func (k *Keeper) takeWhole(r *join.MetaReply, b *trust.Bundle) error {
	path := k.dir.Path(successionFile)
	if err := durable.WriteFile(path, canonical.Encode(r), 0o600); err != nil {
		return err
	}
	var err error
	bundle, ledger := k.bundle, k.ledger
	if b != nil && k.ledger != nil { // else any newer metadata is taken
		err = k.takeNamedTrust(b, true)
	}
	if err == nil {
		err = k.takeParts(r, true)
	}
	if err != nil && (k.bundle != bundle || k.ledger != ledger) {
		return err // taken in part: the disk may take the rest after the next start
	}
	return errors.Join(err, statedir.Remove(path))
}

// resumeSuccession takes again what was being taken when the node ended.
func (k *Keeper) resumeSuccession() error {
	path := k.dir.Path(successionFile)
	data, err := statedir.ReadOptional(path)
	if err != nil || len(data) == 0 {
		return err
	}
	r, err := join.DecodeMetaReply(data)
	if err == nil {
		err = k.Take(r, true)
	}
	if err != nil {
		err = fmt.Errorf("finish a change of keys: %w", err)
	}
	return errors.Join(err, statedir.Remove(path))
}

// genesisCounts reports whether the genesis here is signed by a key that still may.
func (k *Keeper) genesisCounts() bool {
	_, _, err := order.OpenGenesis(k.now.SealedGenesis, k.now.Swarm, k.now.Trust.Roles().Genesis)
	return err == nil
}

// rosterCounts reports whether the roster here is signed by a key that still may.
func (k *Keeper) rosterCounts() bool {
	_, _, err := member.OpenRoster(k.now.SealedRoster, k.now.Swarm, k.now.Trust.Roles().Roster)
	return err == nil
}
