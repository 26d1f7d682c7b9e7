package verified

import (
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node/halt"
	"github.com/starling-swarm/starling/node/join"
)

// Numbers only rise while the key that signed them counts. Who has stolen one can sign the highest that there is,
// and show it to some robots only: so each node lets go of it by itself when the owners take that key out.

// overrules reports whether g takes the place of the genesis here whatever their numbers: that one's key was
// taken out, and g was signed since. An earlier start of a key that still counts is no way back.
func (k *Keeper) overrules(g *order.Genesis) bool {
	e, err := envelope.Decode(k.now.SealedGenesis, envelope.Genesis)
	if err != nil || k.genesisCounts() {
		return false
	}
	root, _ := k.now.Trust.TakenOut(e)
	return g.Order.Trust.Root >= root
}

// overruled reports whether the orders in r go on from a genesis that does not count. Its number may be
// that of the one here, and they are no second truth for that.
func (k *Keeper) overruled(r *join.MetaReply) bool {
	if len(r.Genesis) == 0 {
		return false
	}
	_, _, err := order.OpenGenesis(r.Genesis, k.now.Swarm, k.now.Roles().Genesis)
	return err != nil
}

// lowerHalt holds the halt token against keys that are new here: see halt.Ceiling.
func (k *Keeper) lowerHalt(*join.MetaReply, bool) error {
	if k.haltKeys == k.now.Trust {
		return nil
	}
	k.haltKeys = k.now.Trust
	return k.halt.Lower(halt.Ceiling(k.halt.Sealed(), k.now.Swarm, k.now.Trust))
}
