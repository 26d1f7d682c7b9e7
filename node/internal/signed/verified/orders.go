package verified

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/join"
)

// storedOrders is the content of the file "orders".
type storedOrders struct {
	Format uint         `cbor:"0,keyasint"`
	Chain  []join.Proof `cbor:"1,keyasint"` // the voter changes that are not in chainPages
	Order  []join.Proof `cbor:"2,keyasint"`
}

// acceptGenesis accepts a genesis that wins over the current one, which also clears an alarm.
func (k *Keeper) acceptGenesis(r *join.MetaReply, keep bool) error {
	if len(r.Genesis) == 0 || k.state.Trust == nil {
		return nil
	}
	g, e, err := order.OpenGenesis(r.Genesis, k.state.Swarm, k.state.Trust.Roles().Genesis)
	if err != nil {
		return fmt.Errorf("bootstrap document rejected: %w", err)
	}
	if k.ledger != nil {
		known, ours, theirs := &k.ledger.Genesis().Order, k.ledger.GenesisDigest(), e.Digest()
		if g.Order.Generation == known.Generation && ours != theirs && k.genesisValid() {
			k.split.Tied = known.Generation
		}
		if !k.outranks(g, theirs) {
			if !k.overrules(g) {
				return nil
			}
			// The simulator's checker reads the view at this warning, so it must precede the change of the genesis.
			k.log.Warn("discarding a bootstrap signed by a key that is no longer valid", "generation", known.Generation)
		}
		if err := k.leaveGeneration(g); err != nil {
			return err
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

// outranks compares g with the current genesis. The higher generation wins, then the later time, then the
// higher digest.
func (k *Keeper) outranks(g *order.Genesis, digest manifest.Digest) bool {
	known, ours := &k.ledger.Genesis().Order, k.ledger.GenesisDigest()
	return cmp.Or(cmp.Compare(g.Order.Generation, known.Generation), cmp.Compare(g.Order.Time, known.Time), bytes.Compare(digest[:], ours[:])) > 0
}

// replacesOrders reports whether r has a winning genesis for which leaveGeneration removes the stored orders.
func (k *Keeper) replacesOrders(r *join.MetaReply) bool {
	if k.ledger == nil || !k.hasOtherGenesis(r) {
		return false
	}
	g, e, err := order.OpenGenesis(r.Genesis, k.state.Swarm, k.state.Roles().Genesis)
	return err == nil && g.Order.Generation <= k.ledger.Genesis().Order.Generation && (k.outranks(g, e.Digest()) || k.overrules(g))
}

// leaveGeneration prepares the switch to g. It records the decisions that g lacks.
func (k *Keeper) leaveGeneration(g *order.Genesis) error {
	was := k.newestOrder()
	lost := discardedBy(g, &k.state, was, k.state.Alarm == "" && k.genesisValid())
	next := k.state
	next.Order = &g.Order
	k.split.discard(&k.state, slices.DeleteFunc(lost, func(d Discarded) bool { return d.isRepeated(&next) })...)
	if err := errors.Join(k.carryBlocks(g), k.split.save()); err != nil || g.Order.Generation > was.Generation {
		return err
	}
	k.saved = order.Pointer{}
	return statedir.Remove(k.dir.Path("orders")) // they could be mistaken for orders of g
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
	if k.ledger == nil || k.hasOtherGenesis(r) {
		return nil
	}
	was := k.newestOrder()
	refused := k.acceptProofs(append(append([]join.Proof(nil), r.Chain...), r.Order...))
	newest := k.ledger.Newest()
	if keep {
		k.keepBlocks(was, newest.Order, true)
		refused = errors.Join(refused, k.refusals.save())
	} else {
		k.saved = newest.Order.Pointer()
	}
	if k.saved == newest.Order.Pointer() || newest.Certificate == nil { // the genesis order has no certificate and is stored with the genesis
		return refused
	}
	if newest.Order.Level >= feature.LongVoterChain { // older builds do not read pages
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
		if o := proven.Order; o.Electorate.Version == 1 && o.Parent != k.ledger.GenesisDigest() {
			continue // a push carries no genesis, and two geneses can have the same generation and voters
		}
		if err := k.ledger.Accept(proven); err != nil && !errors.Is(err, order.ErrOld) {
			return fmt.Errorf("swarm state rejected: %w", err)
		}
	}
	return nil
}

// EncodeProofs converts certified orders into their wire and storage form.
func EncodeProofs(of ...order.Proven) []join.Proof {
	return lists.Map(of, func(p order.Proven) join.Proof {
		return join.Proof{Order: p.Order.Encode(), Certificate: p.Certificate.Encode()}
	})
}

func decodeProof(p join.Proof) (order.Proven, error) {
	o, err := order.Decode(p.Order)
	if err != nil {
		return order.Proven{}, err
	}
	c, err := order.DecodeCertificate(p.Certificate)
	return order.Proven{Order: o, Certificate: c}, err
}

const (
	// pageLinks is the number of voter changes in a page.
	pageLinks    = 16
	maxPageBytes = pageLinks * 2 * (order.MaxBytes + order.MaxCertificateBytes)
)

// chainPages stores the older voter changes of a generation in the directory "chain". Each file is
// a page of pageLinks changes and is written once. The file "orders" holds only the changes after
// the last page, so the cost of saving an order does not depend on the swarm's age.
//
// The signatures in a page were verified before it was written. Loading checks only the page's
// checksum, because the signatures of ten years would delay a robot's start by minutes.
type chainPages struct {
	dir   statedir.Dir
	links int // number of changes in the stored pages
}

type chainPage struct {
	Format uint         `cbor:"0,keyasint"`
	Links  []join.Proof `cbor:"1,keyasint"`
}

func (c *chainPages) nextPath() string {
	return c.dir.Path("chain", fmt.Sprintf("%05d", c.links/pageLinks))
}

// checksum also covers the genesis, so that a page of another generation is never accepted.
func checksum(l *order.Ledger, body []byte) []byte {
	genesis := l.GenesisDigest()
	sum := manifest.Sum(append(genesis[:], body...))
	return sum[:]
}

// load returns the stored changes of l's generation. After an error, it returns the changes before
// the unusable page.
func (c *chainPages) load(l *order.Ledger) (chain []order.Proven, err error) {
	for c.links = 0; ; c.links += pageLinks {
		data, err := statedir.ReadOptional(c.nextPath())
		if err != nil || data == nil {
			return chain, err
		}
		n := min(len(data), len(manifest.Digest{}))
		if !bytes.Equal(data[:n], checksum(l, data[n:])) {
			return chain, fmt.Errorf("%s is damaged or belongs to another generation", c.nextPath())
		}
		var page chainPage
		if err := canonical.DecodeFormat(data[n:], maxPageBytes, "voter changes", 1, &page); err != nil {
			return chain, err
		}
		for _, p := range page.Links {
			link, err := decodeProof(p)
			if err != nil {
				return chain[:c.links], err
			}
			chain = append(chain, link)
		}
	}
}

// save writes the complete pages of l's chain that are not stored yet.
func (c *chainPages) save(l *order.Ledger) error {
	for chain := l.Chain(); c.links+pageLinks <= len(chain); c.links += pageLinks {
		if c.links == 0 {
			if err := os.MkdirAll(c.dir.Path("chain"), 0o700); err != nil {
				return err
			}
			if err := durable.SyncDir(string(c.dir)); err != nil {
				return err
			}
		}
		body := canonical.Encode(chainPage{Format: 1, Links: EncodeProofs(chain[c.links : c.links+pageLinks]...)})
		if err := durable.WriteVital(c.nextPath(), append(checksum(l, body), body...), 0o600); err != nil {
			return err
		}
	}
	return nil
}

// clear removes all pages.
func (c *chainPages) clear() error {
	c.links = 0
	return os.RemoveAll(c.dir.Path("chain"))
}
