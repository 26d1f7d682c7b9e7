package verified

import (
	"errors"
	"fmt"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/planted"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/join"
)

// storedOrders is the content of the file "orders".
type storedOrders struct {
	Format uint         `cbor:"0,keyasint"`
	Chain  []join.Proof `cbor:"1,keyasint"` // the voter changes that are not in chainPages
	Order  []join.Proof `cbor:"2,keyasint"`
}

// acceptGenesis accepts the genesis of a newer generation, which also clears an alarm.
func (k *Keeper) acceptGenesis(r *join.MetaReply, keep bool) error {
	if len(r.Genesis) == 0 || k.state.Trust == nil {
		return nil
	}
	g, e, err := order.OpenGenesis(r.Genesis, k.state.Swarm, k.state.Trust.Roles().Genesis)
	if err != nil {
		return fmt.Errorf("bootstrap document rejected: %w", err)
	}
	if k.ledger != nil {
		switch known := k.ledger.Genesis().Order.Generation; {
		case g.Order.Generation <= known && k.overrules(g):
			k.log.Warn("discarding a bootstrap signed by a key that is no longer valid", "generation", known)
			if err := statedir.Remove(k.dir.Path("orders")); err != nil { // they could be mistaken for orders of g
				return err
			}
			k.saved = order.Pointer{}
		case g.Order.Generation < known:
			return nil
		case g.Order.Generation == known && e.Digest() == k.ledger.GenesisDigest():
			return nil
		case g.Order.Generation == known && !planted.Is("second-genesis"):
			return fmt.Errorf("%w: generation %d of the swarm was bootstrapped twice", order.ErrFork, known)
		}
	}
	if keep {
		if err := k.dir.SaveGenesis(r.Genesis); err != nil {
			return err
		}
		if err := statedir.Remove(k.dir.Path("alarm")); err != nil {
			return err
		}
		k.state.Alarm = ""
	}
	k.ledger, k.state.SealedGenesis = order.NewLedger(g, e), r.Genesis
	if !keep {
		k.loadPages()
	} else if err := k.pages.clear(); err != nil {
		k.log.Warn("the voter changes of the previous generation were not removed", "err", err)
	}
	k.log.Info("generation started", "generation", g.Order.Generation, "voters", len(g.Order.Electorate.Voters))
	return nil
}

// loadPages advances a new ledger over the stored pages of voter changes.
func (k *Keeper) loadPages() {
	chain, unreadable := k.pages.load(k.ledger)
	l, err := k.ledger.WithChain(chain)
	if err == nil {
		k.ledger = l
	} else {
		k.pages.links = 0
	}
	if err := errors.Join(unreadable, err); err != nil {
		k.log.Error("cannot read the swarm state; requesting it from other members", "err", err)
	}
}

// acceptOrders accepts the chain of voter changes and the newest order. If an order is rejected,
// the valid orders before it still take effect and are persisted.
func (k *Keeper) acceptOrders(r *join.MetaReply, keep bool) error {
	if k.ledger == nil || k.overruled(r) {
		return nil
	}
	refused := k.acceptProofs(append(append([]join.Proof(nil), r.Chain...), r.Order...))
	if !keep {
		k.saved = k.ledger.Newest().Order.Pointer()
	}
	newest := k.ledger.Newest()
	if k.saved == newest.Order.Pointer() || newest.Certificate == nil { // the genesis order has no certificate and is stored with the genesis
		return refused
	}
	if newest.Order.Level >= rollout.IntermittentLevel { // older builds do not read pages
		if err := k.pages.save(k.ledger); err != nil {
			k.log.Warn("cannot archive older voter changes; retrying with the next swarm state", "err", err)
		}
	}
	s := storedOrders{Format: 1, Chain: EncodeProofs(k.ledger.Chain()[k.pages.links:]...), Order: EncodeProofs(newest)}
	if err := durable.WriteVital(k.dir.Path("orders"), canonical.Encode(s), 0o600); err != nil {
		return errors.Join(refused, err) // retried with the next offer
	}
	k.saved = newest.Order.Pointer()
	return refused
}

// acceptProofs adds orders to the ledger, and stops at the first rejected order.
func (k *Keeper) acceptProofs(list []join.Proof) error {
	for _, p := range list {
		proven, err := decodeProof(p)
		if err != nil {
			return err
		}
		if proven.Order.Generation != k.ledger.Genesis().Order.Generation {
			continue // orders of another generation need that generation's genesis
		}
		if err := k.ledger.Accept(proven); err != nil && !errors.Is(err, order.ErrOld) {
			return fmt.Errorf("swarm state rejected: %w", err)
		}
	}
	return nil
}

// EncodeProofs converts certified orders into their wire and storage form.
func EncodeProofs(of ...order.Proven) (out []join.Proof) {
	for _, p := range of {
		out = append(out, join.Proof{Order: p.Order.Encode(), Certificate: p.Certificate.Encode()})
	}
	return out
}

func decodeProof(p join.Proof) (order.Proven, error) {
	o, err := order.Decode(p.Order)
	if err != nil {
		return order.Proven{}, err
	}
	c, err := order.DecodeCertificate(p.Certificate)
	return order.Proven{Order: o, Certificate: c}, err
}
