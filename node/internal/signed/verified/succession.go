package verified

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/halt"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/join"
)

// A succession is a key rotation: a newer TUF root that comes with its own genesis and roster.
// These are needed because the keys that signed the current documents are revoked, or the keys that
// signed the new ones were not valid before.
//
// No known order has to refer to its trust metadata. A node that was
// offline could not verify such an order, and the thief of an operator's key must not be able to
// block the rotation.
//
// The three documents are only useful together. They are therefore written to successionFile before
// any is applied, and are applied again at startup after a power cut. The same holds for a locally
// created genesis and roster under unchanged keys, which no other member has yet, and for a genesis
// that replaces the stored orders.
const successionFile = "succession"

// successionTrust returns the trust metadata in r if r is a key rotation, which is a newer TUF root
// with its own genesis and roster. Otherwise it returns nil.
func (k *Keeper) successionTrust(r *join.MetaReply) *trust.Bundle {
	if len(r.Trust) == 0 || k.bundle == nil {
		return nil
	}
	b, err := trust.DecodeBundle(r.Trust)
	if err != nil || len(b.Roots) <= len(k.bundle.Roots) && bytes.Equal(b.Roots[len(b.Roots)-1], k.bundle.Roots[len(b.Roots)-1]) {
		return nil // acceptTrust reports any error
	}
	s, err := trust.Open(k.state.Root, b, nil, k.state.TimeFloor())
	if err != nil {
		return nil
	}
	if _, err := k.openSuccessor(b); err != nil && !k.own {
		return nil
	}
	now, then := k.state.Trust.Roles(), s.Roles()
	if _, _, err := member.OpenRoster(r.Roster, k.state.Swarm, then.Roster); err != nil {
		return nil
	}
	starts := func(genesis []byte, by order.Roles) bool {
		_, _, err := order.OpenGenesis(genesis, k.state.Swarm, by.Genesis)
		return err == nil
	}
	if k.decided && starts(k.state.SealedGenesis, then) { // an operator who had missed the rotation has signed it
		return b
	}
	if k.ledger != nil && (!starts(r.Genesis, then) || starts(r.Genesis, now) && starts(k.state.SealedGenesis, then)) {
		return nil
	}
	return b
}

// acceptAtomically applies documents that are only valid together. If the documents are a key
// rotation, b is their trust metadata. Otherwise b is nil.
func (k *Keeper) acceptAtomically(r *join.MetaReply, b *trust.Bundle) error {
	path, journal := k.dir.Path(successionFile), *r
	if b == nil && !k.own {
		journal.Trust = nil // resumeSuccession would treat it as decided
	}
	if err := durable.WriteVital(path, canonical.Encode(&journal), 0o600); err != nil {
		return err
	}
	var err error
	bundle, ledger, saved := k.bundle, k.ledger, k.saved
	if b != nil && k.ledger != nil { // without a ledger, any newer metadata is accepted anyway
		err = k.acceptDecidedTrust(b, true)
	}
	if err == nil {
		err = k.acceptParts(r, true)
	}
	if err != nil && (k.bundle != bundle || k.ledger != ledger || k.saved != saved) {
		return err // partly applied: keep the file, so that the next start applies the rest
	}
	return errors.Join(err, statedir.Remove(path))
}

// resumeSuccession completes a key rotation that a shutdown interrupted.
func (k *Keeper) resumeSuccession() error {
	path := k.dir.Path(successionFile)
	data, err := statedir.ReadOptional(path)
	if err != nil || len(data) == 0 {
		return err
	}
	r, err := join.DecodeMetaReply(data)
	if err == nil {
		k.decided = true // the documents were accepted before
		err = k.Apply(r, true)
	}
	if err != nil {
		err = fmt.Errorf("finish the key rotation: %w", err)
	}
	return errors.Join(err, statedir.Remove(path))
}

// genesisValid reports whether the current genesis is signed by a key that is still authorized.
func (k *Keeper) genesisValid() bool {
	_, _, err := order.OpenGenesis(k.state.SealedGenesis, k.state.Swarm, k.state.Trust.Roles().Genesis)
	return err == nil
}

// rosterValid reports whether the current roster is signed by a key that is still authorized.
func (k *Keeper) rosterValid() bool {
	_, _, err := member.OpenRoster(k.state.SealedRoster, k.state.Swarm, k.state.Trust.Roles().Roster)
	return err == nil
}

// Counters must increase only while the key that signed them is valid. A thief can sign the highest
// possible number and send it to only some robots. Each node therefore discards such a number
// itself when the owners revoke the key.

// overrules reports whether g replaces the current genesis regardless of their generation numbers.
// That is the case if the key that signed the current genesis was revoked, and g was signed after
// the revocation. The second condition prevents the replay of an older genesis whose key is still
// valid.
func (k *Keeper) overrules(g *order.Genesis) bool {
	e, err := envelope.Decode(k.state.SealedGenesis, envelope.Genesis)
	if err != nil || k.genesisValid() {
		return false
	}
	root, _ := k.state.Trust.TakenOut(e)
	return g.Order.Trust.Root >= root
}

// hasOtherGenesis reports whether r contains a genesis that has lost, or is invalid. It may have the
// current generation number, so its orders could be mistaken for a fork.
func (k *Keeper) hasOtherGenesis(r *join.MetaReply) bool {
	if len(r.Genesis) == 0 {
		return false
	}
	e, err := envelope.Decode(r.Genesis, envelope.Genesis)
	return err != nil || e.Digest() != k.ledger.GenesisDigest()
}

// clampHalt lowers the counter of the freeze token if new trust metadata has revoked the keys that
// signed the token; see halt.Ceiling.
func (k *Keeper) clampHalt(*join.MetaReply, bool) error {
	if k.haltKeys == k.state.Trust {
		return nil
	}
	k.haltKeys = k.state.Trust
	return k.halt.Lower(halt.Ceiling(k.halt.Sealed(), k.state.Swarm, k.state.Trust))
}

// checkBootstrapOwners refuses a re-bootstrap whose root promotes a release key to an owner. Once voters
// have certified an order on top of it, the swarm has that root, and a refusal would only isolate this
// node.
func (k *Keeper) checkBootstrapOwners(r *join.MetaReply) error {
	if k.ledger == nil || len(r.Trust) == 0 || len(r.Genesis) == 0 || len(r.Order)+len(r.Chain) > 0 {
		return nil
	}
	b, err := trust.DecodeBundle(r.Trust)
	if err != nil || len(b.Roots) <= len(k.bundle.Roots) {
		return nil // acceptTrust reports any error
	}
	s, err := trust.Open(k.state.Root, b, nil, k.state.TimeFloor())
	if err != nil {
		return nil
	}
	return k.state.Trust.CheckOwners(s)
}
