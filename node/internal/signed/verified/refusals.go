package verified

import (
	"context"
	"slices"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/internal/signed/refusal"
	"github.com/starling-swarm/starling/node/join"
)

const refusalsFile = "refusals"

// A refusalTable is the Keeper's state for the releases that it refuses on its own evidence; see
// ../DESIGN.md#refusals.
type refusalTable struct {
	set, saved *refusal.Set
	path       string
	selections rollout.Selections // see OfferSelections
}

// load reads the table. Without the file, it takes the blocks that older builds kept among the
// discarded decisions.
func (t *refusalTable) load(discarded []Discarded, genesis []byte) error {
	t.set = refusal.New()
	t.saved = t.set
	data, err := statedir.ReadOptional(t.path)
	if err != nil {
		return err
	}
	if data == nil {
		for _, d := range discarded {
			if d.Enforced {
				t.set = t.set.WithBlock(refusal.Block{Release: d.Release.Digest, Rollouts: d.Rollouts, Signer: genesisSigner(genesis)})
			}
		}
		return nil
	}
	stored, err := refusal.Decode(data)
	if err == nil {
		t.set, t.saved = stored, stored
	}
	return err
}

// save writes the table if it has changed. The table takes effect even if that fails.
func (t *refusalTable) save() error {
	if t.saved == t.set {
		return nil
	}
	err := durable.WriteVital(t.path, t.set.Encode(), 0o600)
	if err == nil {
		t.saved = t.set
	}
	return err
}

// genesisSigner returns the key that has authorized a genesis, or zero. A key rotation also signs with the
// key that it removes.
func genesisSigner(sealed []byte) envelope.Key {
	var g order.Genesis
	e, err := envelope.Decode(sealed, envelope.Genesis)
	if err != nil || e.Open(order.GenesisFormat, &g) != nil {
		return envelope.Key{}
	}
	return signerAmong(e, g.Roles.Genesis.Keys)
}

// signerAmong returns the first of the keys that has signed e, or zero.
func signerAmong(e *envelope.Envelope, keys []envelope.Key) envelope.Key {
	for _, k := range keys {
		if e.Verify(e.Scope, envelope.Only(k)) == nil {
			return k
		}
	}
	return envelope.Key{}
}

// keepBlocks records the blocks of the order was that its successor does not list. Both belong to the
// current genesis, unless next is the order of the following one.
func (k *Keeper) keepBlocks(was, next *order.Order, sameGeneration bool) {
	// The voters lift a block only for an operator. A full list may also have lost it for lack of space.
	overridden := sameGeneration && len(next.Quarantine) < order.MaxQuarantine
	for _, d := range was.Quarantine {
		switch {
		case d.IsZero() || next.Quarantined(d):
		case overridden:
			k.refusals.set = k.refusals.set.WithoutBlocks(func(b refusal.Block) bool { return b.Release == d })
		default:
			k.keepBlock(d, was.Rollouts)
		}
	}
}

// keepBlock records a block that the voters of the current generation have made. During an alarm, their
// orders prove nothing, so the block rests on no key.
func (k *Keeper) keepBlock(release manifest.Digest, rollouts uint64) {
	b := refusal.Block{Release: release, Rollouts: rollouts, Genesis: k.ledger.GenesisDigest()}
	if k.state.Alarm == "" {
		b.Signer = genesisSigner(k.state.SealedGenesis)
	}
	k.refusals.set = k.refusals.set.WithBlock(b)
}

// keepRollback records the blocks of a signed rollback that the voters can no longer record, because its key
// is not among the signers any more.
func (k *Keeper) keepRollback(w SignedRollback, formerSigners []envelope.Key) {
	e, err := envelope.Decode(w.Sealed, envelope.Withdrawal)
	if err != nil { // unreachable: it has been verified before
		return
	}
	for _, r := range slices.Concat(w.Releases, w.Settings) {
		k.refusals.set = k.refusals.set.WithBlock(refusal.Block{Release: r.Digest, Rollouts: w.Rollouts, Signer: signerAmong(e, formerSigners)})
	}
}

// carryBlocks prepares the blocks for the generation of g. Rollout IDs of two histories are not comparable,
// so any override of a block after g counts as later than the block.
func (k *Keeper) carryBlocks(g *order.Genesis) error {
	k.keepBlocks(k.newestOrder(), &g.Order, false)
	k.refusals.set = k.refusals.set.WithRollouts(func(b refusal.Block) uint64 {
		return min(b.Rollouts, max(g.Order.Rollouts, k.rollbacks.reinstatedAt(b.Release)))
	})
	return k.refusals.save()
}

// OfferBlock records that the voters have blocked a release, although the order of v has no space for it.
// The caller must have verified that. If the node has a newer order by now, the error is ErrOvertaken.
func (k *Keeper) OfferBlock(ctx context.Context, v *View, release manifest.Digest) error {
	return k.put(ctx, offer{reply: &join.MetaReply{}, blocked: release, blockedAt: v.Proven.Order})
}

// OfferSelections passes the partial rollouts that are still in force, which no order shows. The node
// reports its blocks of their releases.
func (k *Keeper) OfferSelections(ctx context.Context, all rollout.Selections) error {
	return k.put(ctx, offer{reply: &join.MetaReply{}, selections: &all})
}

// isReinstated reports whether an operator has overridden the block of a release after the given rollout.
// Below feature.SignedRollbacks, operators may sign no document for that, and only the rollout shows it.
func (v *View) isReinstated(release manifest.Digest, rollouts uint64) bool {
	if r := v.Order.Rollout; v.Order.Level < feature.SignedRollbacks && r != nil && r.Release.Digest == release && r.ID > rollouts {
		return true
	}
	return v.SignedRollbacks.reinstatedAt(release) > rollouts
}

// settleBlocks drops the blocks that are lifted, or that the stored order lists. It returns a report of each
// block whose release the order uses.
func (k *Keeper) settleBlocks(v *View) (reports []Discarded) {
	stored, inUse := k.storedOrder(), k.docs.Preference(v.Order).InUse
	k.refusals.set = k.refusals.set.WithoutBlocks(func(b refusal.Block) bool {
		overridden := b.Genesis == k.ledger.GenesisDigest() && slices.Contains(inUse, b.Release) && !v.Order.Quarantined(b.Release)
		if overridden || v.isReinstated(b.Release, b.Rollouts) || stored != nil && stored.Quarantined(b.Release) {
			return true
		}
		void := b.Signer.IsZero() || v.Trust.Stolen(b.Signer)
		if component, release := usedRelease(v.Order, k.refusals.selections, b.Release); !release.IsZero() {
			reports = append(reports, Discarded{
				Kind: RollbackDecision, Component: component, Release: release, Members: []member.ID{v.name()}, Rollouts: b.Rollouts, Enforced: !void,
			})
		}
		return void
	})
	return reports
}

// usedRelease returns the release with digest d if o or a selection leads robots to it, and otherwise zero.
func usedRelease(o *order.Order, selections rollout.Selections, d manifest.Digest) (component string, release manifest.Ref) {
	if o.Quarantined(d) {
		return "", release
	}
	for _, c := range o.Components {
		if c.Active.Digest == d {
			return c.Name, c.Active
		}
	}
	if r := o.Rollout; r != nil && r.Release.Digest == d && r.Status != order.RollingOff && r.Status <= order.Finished {
		return r.Component, r.Release
	}
	for _, s := range selections {
		if c := o.Component(s.Component); s.Release.Digest == d && c != nil && c.Active.Counter < s.Release.Counter {
			return s.Component, s.Release
		}
	}
	return "", release
}

// settleThefts disowns the stored releases that the owners do not know, once for each theft of a signing
// key. The thief may have removed them from its own list again, so that list is no guide.
func (k *Keeper) settleThefts(v *View) {
	t := &k.refusals
	if stolen := v.Trust.StolenSigners(); !slices.Equal(stolen, t.set.Thefts) {
		var unknown []refusal.Disowned
		disowns := v.Disowner(k.docs.Preference(k.newestOrder()))
		for _, r := range NewReleases(k.docs).catalog().all {
			if disowns(r.Component, r.Ref) {
				unknown = append(unknown, refusal.Disowned{Component: r.Component, Release: r.Ref})
			}
		}
		t.set = t.set.WithThefts(stolen, unknown)
	}
	t.set = t.set.WithoutDisowned(func(d refusal.Disowned) bool {
		_, listed := v.Trust.ReleaseByDigest(d.Release.Digest)
		return listed
	})
}

// Disowner returns a function that reports whether a thief may have signed a release: a signing key was
// stolen, and neither the trust metadata nor a pending merge accounts for the release.
func (v *View) Disowner(p trust.Preference) func(component string, release manifest.Ref) bool {
	theft := len(v.Trust.StolenSigners()) > 0
	var merge trust.Change
	if theft {
		merge, _ = v.Trust.Merge(v.Split.Trusts, p)
	}
	return func(component string, release manifest.Ref) bool {
		_, listed := v.Trust.ReleaseByDigest(release.Digest)
		known := listed || v.Trust.Removed(component, release.Version) || v.Trust.Withdrawn(release.Digest) ||
			slices.ContainsFunc(merge.Releases, func(l trust.Listed) bool { return l.Ref == release })
		return theft && !release.IsZero() && !known
	}
}

// enforceRefusals makes the order of v block all releases that this node refuses. Robots leave older withdrawn
// releases in an ordinary update, which respects upgrade paths, windows and pins. That also applies to a
// disowned release that is so old that the owners may just have forgotten it.
func enforceRefusals(v *View, set *refusal.Set) {
	if v.Refusals = set; v.Order == nil {
		return
	}
	behind := func(component string, release manifest.Ref) uint64 {
		if c := v.Order.Component(component); c != nil && c.Active.Counter > release.Counter {
			return c.Active.Counter - release.Counter
		}
		return 0
	}
	var blocked []manifest.Digest
	for _, s := range append([]*trust.Set{v.Trust}, v.Split.Trusts...) {
		for _, l := range s.WithdrawnReleases() {
			if behind(l.Component, l.Ref) == 0 {
				blocked = append(blocked, l.Ref.Digest)
			}
		}
	}
	for _, d := range set.Disowned {
		if behind(d.Component, d.Release) < trust.RecentReleases {
			blocked = append(blocked, d.Release.Digest)
		}
	}
	for _, b := range set.Blocks {
		blocked = append(blocked, b.Release)
	}
	if len(blocked) > 0 {
		v.Order = v.Order.WithBlocked(blocked)
	}
}
