// Package verified is what a machine knows of its swarm, and has checked: who its members are,
// which releases the owner has signed, what was decided last, whether updates are frozen. A
// Keeper is the only way in, for documents of members and of this machine's own disk alike;
// what it has taken is there after a restart.
package verified

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/planted"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/halt"
	"github.com/starling-swarm/starling/node/internal/statedir"
	"github.com/starling-swarm/starling/node/join"
)

// Keeper owns what this node has verified: trust metadata, roster, genesis, the
// chain of orders, the halt token. Whatever arrives, from whomever, is offered
// to it; it verifies, writes down, and publishes a new View. Run is the
// only goroutine that changes anything.
type Keeper struct {
	dir  statedir.Dir
	docs Documents
	log  *slog.Logger
	// Lost is told what was signed here and will not be the swarm's; nil on robots. It is
	// set before Run.
	Lost   func(as member.ID, what string)
	offers chan offer // unbuffered; from any goroutine to run
	view   atomic.Pointer[View]

	// The fields below belong to Run (and to Open, before it).
	now    View
	bundle *trust.Bundle
	ledger *order.Ledger
	halt   *halt.File
	own    bool // what is taken was made here
	// haltKeys are those that halt was last held against.
	haltKeys *trust.Set
	// undecided says that no order has named bundle yet; base is then the newest
	// that one has named, or nil.
	undecided bool
	base      *trust.Bundle
	ownRoster bool // the roster was made here since the start
	turn      keyTurn
	saved     order.Pointer // of the newest order that is on disk
}

type offer struct {
	reply *join.MetaReply
	own   bool       // made or imported here, not heard from a peer
	done  chan error // of depth 1
}

// alarm is the file "alarm": why this robot holds still, and since which generation.
type alarm struct {
	Generation uint32 `json:"generation"`
	Text       string `json:"text"`
}

// Open reads back what was verified before, and verifies it again.
func Open(d statedir.Dir, m statedir.Membership, key envelope.Key, log *slog.Logger) (*Keeper, error) {
	k := &Keeper{dir: d, docs: DocumentsIn(d.Path("docs")), log: log, offers: make(chan offer), halt: halt.Load(d.Path("halt"))}
	k.now = View{Swarm: m.Swarm, Root: m.Root, Self: m.Index, ID: m.ID, Key: key, GossipKeys: m.GossipKeys, GossipKey: m.GossipKey, Learnt: time.Now()}
	if err := k.halt.Err(); err != nil {
		log.Error("halted", "err", err)
	}
	reply := &join.MetaReply{}
	var orders []byte
	for _, f := range []struct {
		name string
		into *[]byte
	}{{"trust", &reply.Trust}, {"roster", &reply.Roster}, {"orders", &orders}} {
		data, err := statedir.ReadOptional(d.Path(f.name))
		if err != nil {
			log.Error("a document of the swarm cannot be read, asking other members", "err", err)
		}
		*f.into = data
	}
	var err error
	if reply.Genesis, err = d.Genesis(); err != nil {
		log.Error("how this generation began is not kept twice", "err", err)
	}
	if len(orders) > 0 && !planted.Is("forget-orders") {
		var s storedOrders
		if err := canonical.DecodeFormat(orders, 64<<20, "orders", 1, &s); err != nil {
			log.Error("orders unreadable, asking other members", "err", err)
		}
		reply.Chain, reply.Order = s.Chain, s.Order
	}
	a, _, err := statedir.Load[alarm](d.Path("alarm"))
	if err != nil {
		a.Text = err.Error() // what cannot be read holds still
	}
	k.now.Alarm = a.Text
	k.loadBase(reply.Trust)
	if err := k.Take(reply, false); err != nil {
		log.Error("stored documents refused, asking other members", "err", err)
	}
	if err := k.resumeSuccession(); err != nil {
		log.Error("stored documents refused, asking other members", "err", err)
	}
	if k.now.Trust == nil || k.now.Roster == nil {
		if err := k.recall(reply); err != nil {
			log.Warn("documents of before are not taken either", "err", err)
		}
	}
	k.unproven()
	if k.ledger != nil && err == nil && a.Text != "" && k.ledger.Genesis().Order.Generation > a.Generation {
		k.now.Alarm = "" // power was lost before the file was removed
		if err := statedir.Remove(d.Path("alarm")); err != nil {
			log.Warn("an alarm that is over is still on the disk", "err", err)
		}
	}
	k.publish()
	return k, nil
}

// Run takes offers until ctx ends.
func (k *Keeper) Run(ctx context.Context) error {
	k.turn.begin(time.Now(), k.now.GossipKeys)
	for {
		var due <-chan time.Time
		if at := k.turn.due; !at.IsZero() {
			due = time.After(time.Until(at))
		}
		select {
		case <-ctx.Done():
			return nil
		case <-due:
			k.turnKeys()
			k.publish()
		case o := <-k.offers:
			k.own = o.own
			err := k.Take(o.reply, true)
			k.publish()
			o.done <- err
		}
	}
}

// Offer verifies and keeps what is new in r. An error says what was refused; the
// parts before it were kept.
func (k *Keeper) Offer(ctx context.Context, r *join.MetaReply) error {
	return k.put(ctx, offer{r, false, make(chan error, 1)})
}

// OfferOwn is offer for what this node's operator made, which comes before the
// swarm has decided on it.
func (k *Keeper) OfferOwn(ctx context.Context, r *join.MetaReply) error {
	return k.put(ctx, offer{r, true, make(chan error, 1)})
}

func (k *Keeper) put(ctx context.Context, o offer) error {
	select {
	case k.offers <- o:
	case <-ctx.Done():
		return ctx.Err()
	}
	select {
	case err := <-o.done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// View is the newest view.
func (k *Keeper) View() *View { return k.view.Load() }

// publish makes a new view if anything changed.
func (k *Keeper) publish() {
	v := k.now
	if v.Roster != nil { // an operator may have renamed it since it joined
		if m := v.Roster.At(v.Self); m != nil && m.Key == v.Key {
			v.ID = m.ID
		}
	}
	v.Halted, v.HaltReason = k.halt.Halted()
	v.SealedHalt, v.HaltCounter = k.halt.Sealed(), k.halt.Counter()
	if v.undecided = k.undecided; k.base != nil {
		v.base = k.base.Digest()
	}
	if k.ledger != nil {
		v.Proven, v.Chain = k.ledger.Newest(), k.ledger.Chain()
		v.Order, v.Electorate = v.Proven.Order, k.ledger.Electorate()
		v.Genesis, v.GenesisRef = k.ledger.Genesis(), k.ledger.GenesisDigest()
	}
	v.KeysInUse = k.turn.ring(v.GossipKeys)
	old := k.view.Load()
	if old != nil && old.same(&v) {
		return
	}
	if v.Learnt = time.Now(); old != nil && v.Floor().Equal(old.Floor()) {
		v.Learnt = old.Learnt // or now would go back
	}
	k.Show(v)
}

// Show makes v the newest view, and wakes those who wait for one after the last.
func (k *Keeper) Show(v View) {
	v.Superseded = make(chan struct{})
	if old := k.view.Load(); old != nil && old.Roster == v.Roster {
		v.byKey = old.byKey
	} else {
		v.byKey = indexKeys(v.Roster)
	}
	if old := k.view.Swap(&v); old != nil {
		close(old.Superseded)
	}
}

// same reports whether nothing that others wait for differs.
func (v *View) same(w *View) bool {
	return v.Trust == w.Trust && v.undecided == w.undecided && v.base == w.base && v.RosterRef == w.RosterRef && v.GenesisRef == w.GenesisRef && v.Pointer() == w.Pointer() &&
		v.Halted == w.Halted && v.HaltCounter == w.HaltCounter && v.Alarm == w.Alarm && v.GossipKey == w.GossipKey && slices.EqualFunc(v.KeysInUse, w.KeysInUse, bytes.Equal) && len(v.Chain) == len(w.Chain)
}

// Take goes through the parts in the order in which they vouch for each other;
// trust metadata twice, for a newer order may be what names it.
// keep writes what is new to disk before it counts.
func (k *Keeper) Take(r *join.MetaReply, keep bool) error {
	if !keep {
		return k.takeParts(r, false)
	}
	if b := k.succeeds(r); b != nil || k.own && len(r.Genesis) > 0 && len(r.Roster) > 0 {
		return k.takeWhole(r, b)
	}
	return k.takeParts(r, true)
}

func (k *Keeper) takeParts(r *join.MetaReply, keep bool) error {
	var errs []error
	for _, part := range []func(*join.MetaReply, bool) error{
		k.takeTrust, k.takeGenesis, k.takeOrders, k.settleTrust, k.takeTrust, k.takeRoster, k.takeNamedKeys, k.lowerHalt, k.takeHalt,
	} {
		errs = append(errs, part(r, keep))
	}
	err := errors.Join(errs...)
	if errors.Is(err, order.ErrFork) && k.now.Alarm == "" {
		k.now.Alarm = err.Error()
		k.log.Error("conflicting certified orders: updates are suspended until the operator starts a new generation", "err", err)
		a := alarm{Text: err.Error()}
		if k.ledger != nil {
			a.Generation = k.ledger.Genesis().Order.Generation
		}
		errs = append(errs, statedir.SaveVital(k.dir.Path("alarm"), a))
		err = errors.Join(errs...)
	}
	return err
}

func (k *Keeper) takeHalt(r *join.MetaReply, _ bool) error {
	if len(r.Halt) == 0 || k.now.Trust == nil {
		return nil
	}
	t, err := halt.Open(r.Halt, k.now.Swarm, k.now.Trust.Roles())
	if err != nil {
		return fmt.Errorf("halt token refused: %w", err)
	}
	if !k.own && k.halt.Stale(t) {
		return nil // nobody knows which halt was lost: who ends it must have done so since
	}
	if err := k.halt.Accept(t, r.Halt); err != nil && !errors.Is(err, halt.ErrOld) {
		return err
	}
	return nil
}
