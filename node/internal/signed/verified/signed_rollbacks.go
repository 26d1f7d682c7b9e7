package verified

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/join"
)

// maxSignedRollbacks bounds the stored documents. At the bound the oldest reinstatement is dropped. If
// there is none, new documents are refused.
const maxSignedRollbacks = 32

// MaxSignedRollbacksBytes bounds the result of SignedRollbacks.Encode.
var MaxSignedRollbacksBytes = 16 + maxSignedRollbacks*(envelope.MaxBytes(envelope.Withdrawal)+8)

// A SignedRollback is a verified rollout.Withdrawal with its signed encoding.
type SignedRollback struct {
	*rollout.Withdrawal
	Sealed []byte
}

// SignedRollbacks holds a node's rollbacks and reinstatements. A rollback is dropped when a certified
// order has settled it, so most swarms have none.
type SignedRollbacks struct {
	Pending []SignedRollback // the rollbacks, oldest first
	Digest  manifest.Digest  // of all documents; zero if there are none
	all     []SignedRollback
}

// rollbackList is the content of the file "withdrawals", and the message in which members exchange
// the documents.
type rollbackList struct {
	Format uint     `cbor:"0,keyasint"`
	Sealed [][]byte `cbor:"1,keyasint"`
}

// Of returns the pending rollback that lists a release, or nil.
func (ws *SignedRollbacks) Of(release manifest.Digest) *SignedRollback {
	return lists.FirstPointer(ws.Pending, func(w SignedRollback) bool { return w.Lists(release) })
}

// reinstatedAt returns the ID of the last rollout that an operator has allowed to override a release's block, or 0.
func (ws *SignedRollbacks) reinstatedAt(release manifest.Digest) (id uint64) {
	for _, w := range ws.all {
		if w.Reinstate && w.Lists(release) {
			id = max(id, w.Rollouts)
		}
	}
	return id
}

// Encode returns all documents, for OfferRollbacks on another member.
func (ws *SignedRollbacks) Encode() []byte {
	list := rollbackList{Format: 1}
	for _, w := range ws.all {
		list.Sealed = append(list.Sealed, w.Sealed)
	}
	return canonical.Encode(list)
}

func decodeRollbacks(data []byte) ([][]byte, error) {
	var list rollbackList
	if err := canonical.DecodeFormat(data, MaxSignedRollbacksBytes, "withdrawals", 1, &list); err != nil {
		return nil, err
	}
	if len(list.Sealed) > maxSignedRollbacks {
		return nil, fmt.Errorf("withdrawals: %w: %d documents", canonical.ErrMalformed, len(list.Sealed))
	}
	return list.Sealed, nil
}

// OfferRollbacks is like Offer, for the result of SignedRollbacks.Encode.
func (k *Keeper) OfferRollbacks(ctx context.Context, data []byte) error {
	sealed, err := decodeRollbacks(data)
	if err != nil || len(sealed) == 0 {
		return err
	}
	return k.put(ctx, offer{reply: &join.MetaReply{}, rollbacks: sealed})
}

// OfferRollback is like Offer, for one signed document.
func (k *Keeper) OfferRollback(ctx context.Context, sealed []byte) error {
	return k.put(ctx, offer{reply: &join.MetaReply{}, rollbacks: [][]byte{sealed}})
}

// rollbackTable is the Keeper's state for rollbacks.
type rollbackTable struct {
	SignedRollbacks
	keys  *trust.Set      // the trust metadata against which the documents were last checked
	saved manifest.Digest // the Digest on disk
}

func (k *Keeper) loadRollbacks() error {
	data, err := statedir.ReadOptional(k.dir.Path("withdrawals"))
	if err != nil || len(data) == 0 {
		return err
	}
	sealed, err := decodeRollbacks(data)
	if err != nil {
		return err
	}
	k.rollbacks.saved = manifest.Sum(data)
	return k.acceptRollbacks(sealed)
}

// acceptRollbacks adds the valid documents in sealed. It drops the documents that are settled,
// cancelled, or signed by a key that was removed. The result takes effect even if it cannot be saved,
// because a full disk must not prevent a rollback.
func (k *Keeper) acceptRollbacks(sealed [][]byte) error {
	t := &k.rollbacks
	if len(sealed) == 0 && len(t.all) == 0 && t.saved.IsZero() {
		return nil
	}
	if k.state.Trust == nil {
		return errors.New("cannot verify a rollback: no trust metadata yet")
	}
	all, keys := slices.Clone(t.all), k.state.Trust.Roles().Plan
	if t.keys != k.state.Trust {
		signers := t.keys
		t.keys, all = k.state.Trust, slices.DeleteFunc(all, func(w SignedRollback) bool {
			_, err := rollout.OpenWithdrawal(w.Sealed, k.state.Swarm, keys)
			if err != nil && !w.Reinstate {
				k.log.Warn("a rollback that the voters have not recorded is cancelled, because its key was removed", "release", w.Releases[0].Version, "err", err)
				k.keepRollback(w, signers.Roles().Plan.Keys)
				k.split.discard(&k.state, w.discarded(RollbackDecision, &k.state))
			}
			return err != nil
		})
	}
	var errs []error
	for _, data := range sealed {
		if slices.ContainsFunc(all, func(w SignedRollback) bool { return bytes.Equal(w.Sealed, data) }) {
			continue
		}
		w, err := rollout.OpenWithdrawal(data, k.state.Swarm, keys)
		if err != nil {
			errs = append(errs, fmt.Errorf("rollback rejected: %w", err))
			continue
		}
		all = k.prune(append(all, SignedRollback{w, data}))
		if len(all) <= maxSignedRollbacks {
			continue
		}
		i := slices.IndexFunc(all, func(w SignedRollback) bool { return w.Reinstate })
		if i < 0 {
			i = slices.IndexFunc(all, func(x SignedRollback) bool { return x.Withdrawal == w })
			errs = append(errs, fmt.Errorf("rollback rejected: the voters must first record %d earlier rollbacks", maxSignedRollbacks))
		}
		all = slices.Delete(all, i, i+1)
	}
	all = k.prune(all)
	for _, w := range t.Pending {
		o := k.newestOrder()
		if o == nil || !w.Settled(o) || o.Quarantined(w.Releases[0].Digest) {
			continue
		}
		if c := o.Component(w.Component); c != nil && c.Active.Counter >= w.Releases[0].Counter {
			d := w.discarded(OutdatedRollback, &k.state)
			d.Active = c.Active.Counter
			k.split.discard(&k.state, d)
		}
	}
	t.SignedRollbacks = SignedRollbacks{all: all, Pending: slices.DeleteFunc(slices.Clone(all), func(w SignedRollback) bool {
		// A rollback from a history with more rollouts is recorded long before it counts as settled.
		o := k.newestOrder()
		return w.Reinstate || o != nil && o.Rollouts < w.Rollouts && o.Quarantined(w.Releases[0].Digest)
	})}
	data := t.Encode()
	if len(all) > 0 {
		t.Digest = manifest.Sum(data)
	}
	if t.saved != t.Digest {
		err := k.refusals.save() // it may have taken over the blocks of a dropped document
		if err == nil {
			err = k.saveRollbacks(data)
		}
		if errs = append(errs, err); err == nil { // otherwise retried with the next offer
			t.saved = t.Digest
		}
	}
	return errors.Join(errs...)
}

func (k *Keeper) saveRollbacks(data []byte) error {
	if len(k.rollbacks.all) == 0 {
		return statedir.Remove(k.dir.Path("withdrawals"))
	}
	return durable.WriteVital(k.dir.Path("withdrawals"), data, 0o600)
}

// prune sorts the documents from oldest to newest, and removes those without effect. Of two rollbacks
// that know the same rollouts, the rollback of the newer release came first.
func (k *Keeper) prune(all []SignedRollback) []SignedRollback {
	slices.SortFunc(all, func(a, b SignedRollback) int {
		return cmp.Or(cmp.Compare(a.Rollouts, b.Rollouts), cmp.Compare(b.Releases[0].Counter, a.Releases[0].Counter), bytes.Compare(a.Sealed, b.Sealed))
	})
	o := k.storedOrder() // only an order on disk may replace a rollback on disk
	return slices.DeleteFunc(slices.Clone(all), func(w SignedRollback) bool {
		return !w.Reinstate && o != nil && w.Settled(o) || slices.ContainsFunc(all, func(x SignedRollback) bool {
			return x.Reinstate && x.Releases[0].Digest == w.Releases[0].Digest && x.Rollouts > w.Rollouts
		})
	})
}

// amend returns the documents, and the certified order o with the effect of the pending rollbacks.
func (t *rollbackTable) amend(o *order.Order, docs Documents) (SignedRollbacks, *order.Order) {
	for _, w := range t.Pending {
		o = w.Amend(o, docs.activeRelease(o, w.Component))
	}
	return t.SignedRollbacks, o
}

// activeRelease returns the encoded active release of a component, or nil if it is not stored.
func (d Documents) activeRelease(o *order.Order, component string) []byte {
	if c := o.Component(component); c != nil {
		if data, err := d.Get(join.ReleaseDocument, c.Active.Digest); err == nil {
			return data
		}
	}
	return nil
}
