package verified

import (
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node/halt"
	"github.com/starling-swarm/starling/node/join"
)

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

// overruled reports whether r contains a genesis without a valid signature, for example because its
// key was revoked. Such a genesis may have the current generation number. Without this check, the
// orders that follow that genesis in r could be mistaken for a fork.
func (k *Keeper) overruled(r *join.MetaReply) bool {
	if len(r.Genesis) == 0 {
		return false
	}
	_, _, err := order.OpenGenesis(r.Genesis, k.state.Swarm, k.state.Roles().Genesis)
	return err != nil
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
