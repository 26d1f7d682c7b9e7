// Package verified holds a machine's verified knowledge of its swarm: the members, the signed
// releases, the latest decision, and whether updates are frozen. All documents enter through a
// Keeper, whether they come from other members or from the local disk. Accepted documents survive a
// restart.
package verified

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/halt"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/join"
)

// Keeper owns this node's verified state: trust metadata, roster, genesis, the chain of orders and
// the halt token. It verifies each offered document, persists it and publishes a new View. Only the
// goroutine of Run modifies the state.
type Keeper struct {
	dir  statedir.Dir
	docs Documents
	log  *slog.Logger
	// OnSuperseded is called when a locally signed change is superseded and will not take effect. It is nil
	// on robots, and must be set before Run.
	OnSuperseded func(as member.ID, what string)
	// OnDiscarded is like OnSuperseded, for the decisions of a history that has lost.
	OnDiscarded func(Discarded)
	offers      chan offer // unbuffered; from any goroutine to Run
	view        atomic.Pointer[View]

	// The fields below are owned by Run, and by Open before that.
	state         View
	bundle        *trust.Bundle
	ledger        *order.Ledger
	halt          *halt.File
	rollbacks     rollbackTable
	split         splitTable
	refusals      refusalTable
	checkedRoster order.RosterRef // the last roster of an order that was compared with the current roster
	decided       bool            // the offer being processed came through OfferDecided
	own           bool            // the offer being processed was created locally
	// haltKeys is the trust metadata against which halt was last checked.
	haltKeys *trust.Set
	// undecided is true if no order refers to bundle yet. base is then the newest bundle that an
	// order has referred to, or nil.
	undecided bool
	base      *trust.Bundle
	rotation  keyRotation
	saved     order.Pointer // the newest order on disk
	pages     chainPages
}

type offer struct {
	reply *join.MetaReply
	own   bool       // created or imported locally, not received from a peer
	done  chan error // capacity 1
	// rollbacks are signed documents, which a MetaReply cannot carry.
	rollbacks [][]byte
	decided   bool // see OfferDecided
	discarded []Discarded
	// blocked is a release that the voters have blocked as of the order blockedAt; see OfferBlock.
	blocked    manifest.Digest
	blockedAt  *order.Order
	selections *rollout.Selections // see OfferSelections
}

// alarm is the content of the file "alarm": why this robot has suspended updates, and in which
// generation.
type alarm struct {
	Generation uint32 `json:"generation"`
	Text       string `json:"text"`
}

// Open loads the stored documents and verifies them again.
func Open(d statedir.Dir, m statedir.Membership, key envelope.Key, log *slog.Logger) (*Keeper, error) {
	k := &Keeper{dir: d, docs: NewDocuments(d.Path("docs")), log: log, offers: make(chan offer), halt: halt.Load(d.Path("halt")), pages: chainPages{dir: d}}
	k.state = View{Swarm: m.Swarm, Root: m.Root, Self: m.Index, ID: m.ID, Key: key, GossipKeys: m.GossipKeys, GossipKey: m.GossipKey, Learnt: time.Now()}
	if err := k.halt.Err(); err != nil {
		log.Error("cannot read the freeze state; treating updates as frozen", "err", err)
	}
	reply := &join.MetaReply{}
	var orders []byte
	for _, f := range []struct {
		name string
		into *[]byte
	}{{"trust", &reply.Trust}, {"roster", &reply.Roster}, {"orders", &orders}} {
		data, err := statedir.ReadOptional(d.Path(f.name))
		if err != nil {
			log.Error("cannot read a swarm document; requesting it from other members", "err", err)
		}
		*f.into = data
	}
	var err error
	if reply.Genesis, err = d.Genesis(); err != nil {
		log.Error("cannot save a second copy of the bootstrap document", "err", err)
	}
	if len(orders) > 0 {
		var s storedOrders
		if err := canonical.DecodeFormat(orders, 64<<20, "orders", 1, &s); err != nil {
			log.Error("cannot read the swarm state; requesting it from other members", "err", err)
		}
		reply.Chain, reply.Order = s.Chain, s.Order
	}
	a, _, err := statedir.Load[alarm](d.Path("alarm"))
	if err != nil {
		a.Text = err.Error() // an unreadable alarm file also suspends updates
	}
	k.state.Alarm = a.Text
	k.loadBase(reply.Trust)
	k.split.path = d.Path(branchesFile)
	if err := k.split.load(&k.state); err != nil {
		log.Error("cannot read the changes that are waiting for a merge; waiting for other members to send them", "err", err)
	}
	k.refusals.path = d.Path(refusalsFile)
	if err := k.refusals.load(k.split.Discarded, reply.Genesis); err != nil {
		log.Error("cannot read the refused releases; only the blocks of the current swarm state apply", "err", err)
	}
	if err := k.Apply(reply, false); err != nil {
		log.Error("the stored documents are invalid; requesting them from other members", "err", err)
	}
	if err := k.resumeSuccession(); err != nil {
		log.Error("the stored documents are invalid; requesting them from other members", "err", err)
	}
	if k.state.Trust == nil || k.state.Roster == nil {
		if err := k.recoverFromStore(reply); err != nil {
			log.Warn("the previous documents are invalid too", "err", err)
		}
	}
	k.dropUnprovenKey()
	if k.ledger != nil && err == nil && a.Text != "" && k.ledger.Genesis().Order.Generation > a.Generation {
		k.state.Alarm = "" // power was lost before the file was removed
		if err := statedir.Remove(d.Path("alarm")); err != nil {
			log.Warn("cannot remove a resolved alarm from the disk", "err", err)
		}
	}
	if err := k.loadRollbacks(); err != nil {
		log.Error("the stored rollbacks are invalid; waiting for other members to send them", "err", err)
	}
	if err := errors.Join(k.recoverBranches(), k.settleSplit()); err != nil {
		log.Error("cannot check the stored member lists for lost changes", "err", err)
	}
	k.publish()
	return k, nil
}

// Run processes offers and gossip key rotations until ctx ends.
func (k *Keeper) Run(ctx context.Context) error {
	k.rotation.useNewest(time.Now(), k.state.GossipKeys)
	for {
		var due <-chan time.Time
		if at := k.rotation.due; !at.IsZero() {
			due = time.After(time.Until(at))
		}
		select {
		case <-ctx.Done():
			return nil
		case <-due:
			k.rotateKeys()
			k.publish()
		case o := <-k.offers:
			o.done <- k.process(o)
		}
	}
}

func (k *Keeper) process(o offer) error {
	defer k.publish()
	k.own, k.decided = o.own, o.decided
	k.split.discard(&k.state, o.discarded...)
	if o.selections != nil {
		k.refusals.selections = *o.selections
	}
	if o.blockedAt != nil {
		if o.blockedAt != k.newestOrder() {
			return ErrOvertaken
		}
		k.keepBlock(o.blocked, o.blockedAt.Rollouts)
	}
	err := errors.Join(k.Apply(o.reply, true), k.acceptRollbacks(o.rollbacks))
	k.own = false
	return errors.Join(err, k.settleSplit())
}

// Offer verifies and stores the new documents in r. The error describes the rejected documents.
// Valid documents are stored even if others are rejected.
func (k *Keeper) Offer(ctx context.Context, r *join.MetaReply) error {
	return k.put(ctx, offer{reply: r})
}

// OfferLocal is like Offer, for documents that this node's operator has created. They are accepted
// before the swarm has decided on them.
func (k *Keeper) OfferLocal(ctx context.Context, r *join.MetaReply) error {
	if err := k.View().CheckTrustFormat(r.Trust); err != nil {
		return err
	}
	return k.put(ctx, offer{reply: r, own: true})
}

func (k *Keeper) put(ctx context.Context, o offer) error {
	o.done = make(chan error, 1)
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

// View returns the latest view.
func (k *Keeper) View() *View { return k.view.Load() }

// Views yields the latest view, and again whenever that is superseded, until ctx ends.
func (k *Keeper) Views(ctx context.Context) iter.Seq[*View] {
	return func(yield func(*View) bool) {
		for v := k.View(); yield(v) && v.Await(ctx, nil); {
			v = k.View()
		}
	}
}

// publish stores a new view if the state has changed.
func (k *Keeper) publish() {
	v := k.state
	v.ID = v.name()
	v.Halted, v.HaltReason = k.halt.Halted()
	v.SealedHalt, v.HaltCounter = k.halt.Sealed(), k.halt.Counter()
	if v.undecided = k.undecided; k.base != nil {
		v.base = k.base.Digest()
	}
	if k.ledger != nil {
		v.Proven, v.Chain = k.ledger.Newest(), k.ledger.Chain()
		v.Order, v.Electorate = v.Proven.Order, k.ledger.Electorate()
		v.Genesis, v.GenesisRef = k.ledger.Genesis(), k.ledger.GenesisDigest()
		v.SignedRollbacks, v.Order = k.rollbacks.amend(v.Order, k.docs)
	}
	k.split.enforce(&v)
	enforceRefusals(&v, k.refusals.set)
	v.KeysInUse, v.ownSideKeys = k.rotation.ring(v.GossipKeys), k.rotation.ownSide
	old := k.view.Load()
	if old != nil && old.same(&v) {
		return
	}
	if v.Learnt = time.Now(); old != nil && v.TimeFloor().Equal(old.TimeFloor()) {
		v.Learnt = old.Learnt // otherwise View.Now would go backwards
	}
	k.SetView(v)
}

// SetView makes v the latest view and closes the previous view's Superseded channel.
func (k *Keeper) SetView(v View) {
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

// same reports whether two views are equal in all fields that subscribers react to.
func (v *View) same(w *View) bool {
	return v.Trust == w.Trust && v.undecided == w.undecided && v.base == w.base && v.RosterRef == w.RosterRef && v.GenesisRef == w.GenesisRef && v.Pointer() == w.Pointer() &&
		v.Split.Digest == w.Split.Digest && v.Split.Ordered == w.Split.Ordered && v.Split.RivalVersion == w.Split.RivalVersion &&
		v.Split.RosterUnchecked == w.Split.RosterUnchecked && v.Split.Tied == w.Split.Tied && v.Refusals == w.Refusals &&
		v.SignedRollbacks.Digest == w.SignedRollbacks.Digest && v.Halted == w.Halted && v.HaltCounter == w.HaltCounter && v.Alarm == w.Alarm && v.GossipKey == w.GossipKey && slices.EqualFunc(v.KeysInUse, w.KeysInUse, bytes.Equal) && len(v.Chain) == len(w.Chain)
}

// Apply verifies and applies the documents in r, each after the documents that authenticate it. It
// processes the trust metadata a second time after the orders, because a newer order may refer to
// that metadata. If keep is true, new documents are written to disk before they take effect.
func (k *Keeper) Apply(r *join.MetaReply, keep bool) error {
	if !keep {
		return k.acceptParts(r, false)
	}
	if err := k.checkBootstrapOwners(r); err != nil {
		return err
	}
	if b := k.successionTrust(r); b != nil || k.own && len(r.Genesis) > 0 && len(r.Roster) > 0 || k.replacesOrders(r) {
		return k.acceptAtomically(r, b)
	}
	return k.acceptParts(r, true)
}

func (k *Keeper) acceptParts(r *join.MetaReply, keep bool) error {
	var errs []error
	for _, part := range []func(*join.MetaReply, bool) error{
		k.acceptTrust, k.acceptGenesis, k.acceptOrders, k.settleTrust, k.acceptTrust, k.acceptRivalTrust, k.acceptRoster, k.acceptRosterKey, k.clampHalt, k.acceptHalt,
	} {
		errs = append(errs, part(r, keep))
	}
	err := errors.Join(errs...)
	if errors.Is(err, order.ErrFork) && k.state.Alarm == "" {
		k.state.Alarm = err.Error()
		k.log.Error("conflicting certified swarm states: updates are suspended until the operator re-bootstraps the swarm", "err", err)
		a := alarm{Text: err.Error()}
		if k.ledger != nil {
			a.Generation = k.ledger.Genesis().Order.Generation
		}
		err = errors.Join(err, statedir.SaveVital(k.dir.Path("alarm"), a))
	}
	return err
}

func (k *Keeper) acceptHalt(r *join.MetaReply, _ bool) error {
	if len(r.Halt) == 0 || k.state.Trust == nil {
		return nil
	}
	t, err := halt.Open(r.Halt, k.state.Swarm, k.state.Trust.Roles())
	if err != nil {
		return fmt.Errorf("freeze token rejected: %w", err)
	}
	if !k.own && k.halt.Stale(t) {
		return nil // the stored token was lost, so only a token issued since then may lift the freeze
	}
	if err := k.halt.Accept(t, r.Halt); err != nil && !errors.Is(err, halt.ErrOld) {
		return err
	}
	return nil
}

// Read verifies the documents in r against each other and the initial root, and stores nothing. The
// returned view has trust metadata and a roster. If r has a genesis, the view also has orders. The
// freeze token and the gossip keys are not verified.
func Read(swarm string, root manifest.Digest, r *join.MetaReply) (*View, error) {
	v := &View{Swarm: swarm, Root: root, SealedRoster: r.Roster, SealedHalt: r.Halt, GossipKeys: r.GossipKeys, KeysInUse: r.GossipKeys, GossipKey: r.GossipKey}
	b, err := trust.DecodeBundle(r.Trust)
	if err != nil {
		return nil, err
	}
	if v.Trust, err = trust.Open(root, b, nil, time.Time{}); err != nil {
		return nil, fmt.Errorf("trust metadata rejected: %w", err)
	}
	roster, e, err := member.OpenRoster(r.Roster, swarm, v.Roles().Roster)
	if err != nil {
		return nil, fmt.Errorf("member list rejected: %w", err)
	}
	v.Roster, v.RosterRef = roster, order.RosterRef{Epoch: roster.Epoch, Digest: e.Digest()}
	if len(r.Genesis) == 0 {
		return v, nil
	}
	if v.Genesis, e, err = order.OpenGenesis(r.Genesis, swarm, v.Roles().Genesis); err != nil {
		return nil, fmt.Errorf("bootstrap document rejected: %w", err)
	}
	v.SealedGenesis = r.Genesis
	k := Keeper{ledger: order.NewLedger(v.Genesis, e)}
	if err := k.acceptProofs(append(append([]join.Proof(nil), r.Chain...), r.Order...)); err != nil {
		return nil, err
	}
	v.Proven = k.ledger.Newest()
	v.Order, v.Electorate = v.Proven.Order, k.ledger.Electorate()
	return v, nil
}

// recoverFromStore restores lost trust metadata and a lost roster from the document store. This is
// needed because there may be no other member to provide them, for example on a laptop before the
// first robot joins. r holds the other stored documents.
func (k *Keeper) recoverFromStore(r *join.MetaReply) error {
	if k.state.Trust == nil {
		r.Trust = newestOf(k.docs, join.TrustDocument, func(data []byte) uint64 {
			if s, err := k.state.OpenTrust(data); err == nil {
				return s.Ref().Timestamp
			}
			return 0
		})
		if err := k.Apply(r, false); err != nil || k.state.Trust == nil {
			return err
		}
	}
	if k.state.Roster == nil {
		r.Roster = newestOf(k.docs, join.RosterDocument, func(data []byte) uint64 {
			roster, _, err := member.OpenRoster(data, k.state.Swarm, k.state.Trust.Roles().Roster)
			if err != nil {
				return 0
			}
			return roster.Epoch
		})
		return k.Apply(r, false)
	}
	return nil
}

// newestOf returns the stored document of the given kind that has the highest version. The given
// function extracts a document's version, and returns 0 for an invalid document.
func newestOf(d Documents, kind join.DocumentKind, version func([]byte) uint64) (best []byte) {
	all, err := d.All(kind)
	if err != nil {
		return nil // the node then requests the document from other members
	}
	var newest uint64
	for _, g := range all {
		if data, err := d.Get(kind, g); err == nil {
			if n := version(data); n > newest {
				best, newest = data, n
			}
		}
	}
	return best
}
