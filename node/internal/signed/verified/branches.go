package verified

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/internal/membership/rostermerge"
	"github.com/starling-swarm/starling/node/join"
)

const (
	branchesFile = "branches"
	// MaxBranches bounds the branches of each kind. At the bound, further ones are refused, and a node
	// keeps its own document instead of losing its facts.
	MaxBranches      = 8
	maxBranchesBytes = 16 << 20
)

var errTooManyBranches = errors.New("too many changes are waiting for a merge; start an operator's node, and run: starling status")

// A SignedRoster is a verified roster with its signed encoding.
type SignedRoster struct {
	*member.Roster
	Ref    order.RosterRef
	Sealed []byte
	// Retired is true for a branch whose key is retired. Roster then has only the revocations of Sealed.
	Retired bool
}

// A Split holds what remains of other histories of the swarm; see ../DESIGN.md. Its slices are never
// modified in place. It is zero in most swarms.
type Split struct {
	// Rosters and Trusts are the branches: documents with facts that the current ones lack.
	Rosters   []SignedRoster
	Trusts    []*trust.Set
	Discarded []Discarded
	Digest    manifest.Digest // of the fields above; zero if they are empty

	// Ordered is the trust metadata that the order names, if this node has refused or replaced it.
	Ordered *trust.Set
	// RivalVersion is the highest timestamp version of the trust metadata that this node has refused or
	// replaced since its start.
	RivalVersion uint64
	// Tied is the last generation for which this node has seen two geneses since its start.
	Tied uint32
	// RosterUnchecked is true while the node has not compared its roster with the one that the order names.
	RosterUnchecked bool
}

type storedSplit struct {
	Format    uint        `cbor:"0,keyasint"`
	Rosters   [][]byte    `cbor:"1,keyasint"`
	Trusts    [][]byte    `cbor:"2,keyasint"`
	Discarded []Discarded `cbor:"3,keyasint"`
}

// A splitTable is the Keeper's state for branches and discarded decisions.
type splitTable struct {
	Split
	path    string
	unsaved bool
	checked splitBasis // as of the last call of prune
}

// A splitBasis identifies the documents against which branches are compared.
type splitBasis struct {
	trust  *trust.Set
	roster *member.Roster
	order  *order.Order
}

// save writes the table if it has changed. A document that loses must be saved before it is replaced.
func (t *splitTable) save() (err error) {
	if !t.unsaved {
		return nil
	}
	s := storedSplit{Format: 1, Discarded: t.Discarded}
	for _, r := range t.Rosters {
		s.Rosters = append(s.Rosters, r.Sealed)
	}
	for _, b := range t.Trusts {
		s.Trusts = append(s.Trusts, b.Bundle().Encode())
	}
	if data := canonical.Encode(s); len(s.Rosters)+len(s.Trusts)+len(s.Discarded) > 0 {
		t.Digest, err = manifest.Sum(data), durable.WriteVital(t.path, data, 0o600)
	} else {
		t.Digest, err = manifest.Digest{}, statedir.Remove(t.path)
	}
	t.unsaved = err != nil
	return err
}

// load reads the table. The signatures of rosters are verified by prune.
func (t *splitTable) load(v *View) error {
	data, err := statedir.ReadOptional(t.path)
	if err != nil || data == nil {
		return err
	}
	var s storedSplit
	if err := canonical.DecodeFormat(data, maxBranchesBytes, "branches", 1, &s); err != nil {
		return err
	}
	t.Discarded, t.Digest = s.Discarded, manifest.Sum(data)
	var errs []error
	for _, sealed := range s.Rosters {
		r, err := decodeRoster(sealed)
		if errs = append(errs, err); err == nil {
			t.Rosters = append(t.Rosters, r)
		}
	}
	for _, encoded := range s.Trusts {
		set, err := v.OpenTrust(encoded)
		if errs = append(errs, err); err == nil {
			t.Trusts = append(t.Trusts, set)
		}
	}
	return errors.Join(errs...)
}

// addBranch adds b to a list of branches, unless one of them has all its facts. It drops those whose
// facts b has.
func addBranch[T any](t *splitTable, list *[]T, b T, includes func(a, b T) bool) error {
	if slices.ContainsFunc(*list, func(have T) bool { return includes(have, b) }) {
		return t.save()
	}
	rest := slices.DeleteFunc(slices.Clone(*list), func(have T) bool { return includes(b, have) })
	if len(rest) == MaxBranches {
		return errTooManyBranches
	}
	*list, t.unsaved = append(rest, b), true
	return t.save()
}

// drop removes entries from one of the table's lists.
func drop[T any](t *splitTable, list *[]T, obsolete func(T) bool) {
	if rest := slices.DeleteFunc(slices.Clone(*list), obsolete); len(rest) < len(*list) {
		*list, t.unsaved = rest, true
	}
}

// keepRoster keeps the losing roster r if it has facts that the winner lacks.
func (t *splitTable) keepRoster(r SignedRoster, winner *member.Roster) error {
	if !rostermerge.Lacks(winner, r.Roster) {
		return nil
	}
	return addBranch(t, &t.Rosters, r, func(a, b SignedRoster) bool {
		return !rostermerge.Lacks(rostermerge.Merge(winner, a.Roster, nil).Roster, b.Roster)
	})
}

// keepTrust is like keepRoster, for trust metadata.
func (t *splitTable) keepTrust(s, winner *trust.Set, p trust.Preference) error {
	if s.Ref().Digest == p.Named {
		t.Ordered = s
	}
	if a, b := s.Ref(), winner.Ref(); a.Root <= b.Root && a.Targets <= b.Targets && a.Timestamp < b.Timestamp+trust.MaxLeap {
		t.RivalVersion = max(t.RivalVersion, a.Timestamp)
	}
	merged := func(branches ...*trust.Set) []byte {
		c, needed := winner.Merge(branches, p)
		if !needed {
			return nil
		}
		return canonical.Encode([]any{c.Owner, c.Release, c.Operator, c.Roles, c.Releases, c.Withdraw, len(c.Retired)})
	}
	if slices.ContainsFunc(t.Trusts, func(have *trust.Set) bool { return have.Ref() == s.Ref() }) { // every pull offers it again
		return t.save()
	}
	if merged(s) == nil {
		return nil
	}
	return addBranch(t, &t.Trusts, s, func(a, b *trust.Set) bool { return bytes.Equal(merged(a), merged(a, b)) })
}

// prune drops the branches that are merged, or whose key was stolen.
func (t *splitTable) prune(v *View, o *order.Order, docs Documents) {
	if t.Ordered != nil && (o == nil || t.Ordered.Ref() != o.Trust || v.Trust.Ref() == o.Trust) {
		t.Ordered = nil
	}
	now := splitBasis{v.Trust, v.Roster, o}
	if t.checked == now {
		return
	}
	t.checked = now
	t.Rosters = slices.Clone(t.Rosters)
	for i, r := range t.Rosters {
		if _, err := v.OpenRoster(r.Sealed); err != nil {
			t.Rosters[i] = t.lastingFacts(v, r, v.Roster)
		}
	}
	drop(t, &t.Rosters, func(r SignedRoster) bool { return !rostermerge.Lacks(v.Roster, r.Roster) })
	if v.undecided {
		return // a merge that is signed here may still lose
	}
	drop(t, &t.Trusts, func(s *trust.Set) bool {
		_, needed := v.Trust.Merge([]*trust.Set{s}, docs.Preference(o))
		return !needed
	})
}

// enforce adds the branches to v, with their revocations.
func (t *splitTable) enforce(v *View) {
	v.Split, v.signedRoster = t.Split, v.Roster
	for _, b := range t.Rosters {
		if v.Roster != nil {
			v.Roster = rostermerge.WithRevocations(v.Roster, b.Roster)
		}
	}
}

// Preference returns the preference of the order o, which may be nil.
func (d Documents) Preference(o *order.Order) (p trust.Preference) {
	if o == nil {
		return p
	}
	p.Named = o.Trust.Digest
	for _, c := range o.Components {
		p.InUse = append(p.InUse, c.Active.Digest, c.Previous.Digest)
	}
	if r := o.Rollout; r != nil && !o.Quarantined(r.Release.Digest) {
		p.InUse = append(p.InUse, r.Release.Digest)
		var plan rollout.Plan // the order names it by digest, so its signature need not be checked
		if data, err := d.read(join.PlanDocument, r.Plan); err == nil {
			if e, err := envelope.Decode(data, envelope.Plan); err == nil && e.Open(rollout.ComputersPlanFormat, &plan) == nil {
				p.InUse = append(p.InUse, plan.Settings.Digest)
			}
		}
	}
	return p
}

// OfferDecided is like Offer, for documents from a member that holds only trust metadata which voters have
// decided on. The node adopts that metadata if it wins, even if its own order does not name it.
func (k *Keeper) OfferDecided(ctx context.Context, r *join.MetaReply) error {
	return k.put(ctx, offer{reply: r, decided: true})
}

// recoverBranches examines the rosters that older builds have left in the document store. Those builds
// replace a roster without keeping it as a branch.
func (k *Keeper) recoverBranches() error {
	if k.state.Trust == nil || k.state.Roster == nil || k.ledger == nil || k.ledger.Genesis().Order.Generation == 1 {
		return nil
	}
	all, err := k.docs.Rosters()
	for _, r := range all {
		if !rostermerge.IsStamped(r.Roster) && rostermerge.Lacks(k.state.Roster, r.Roster) {
			if _, invalid := k.state.OpenRoster(r.Sealed); invalid == nil {
				err = errors.Join(err, k.acceptRoster(&join.MetaReply{Roster: r.Sealed}, true))
			}
		}
	}
	return err
}

// settleSplit brings the table up to date at the end of an offer.
func (k *Keeper) settleSplit() error {
	if k.state.Trust == nil || k.state.Roster == nil {
		return nil
	}
	err := k.checkOrderedRoster()
	v := k.state
	v.undecided = k.undecided
	k.split.prune(&v, k.newestOrder(), k.docs)
	v.Split = k.split.Split
	k.settleThefts(&v)
	if k.ledger != nil && len(k.split.Discarded)+len(k.refusals.set.Blocks) > 0 {
		v.SignedRollbacks, v.Order = k.rollbacks.amend(k.newestOrder(), k.docs)
		for _, d := range k.split.reviewDiscarded(&v, k.settleBlocks(&v)) {
			k.log.Warn("a decision was discarded, because the swarm follows another history", "kind", d.Kind, "release", d.Release.Version)
			if k.OnDiscarded != nil {
				k.OnDiscarded(d)
			}
		}
	}
	if err := errors.Join(err, k.refusals.save(), k.split.save()); err != nil {
		return fmt.Errorf("store the changes of another history: %w", err)
	}
	return nil
}

// newestOrder returns the newest certified order, or nil.
func (k *Keeper) newestOrder() *order.Order {
	if k.ledger == nil {
		return nil
	}
	return k.ledger.Newest().Order
}

// storedOrder returns the newest certified order if it is on disk, and otherwise nil.
func (k *Keeper) storedOrder() *order.Order {
	if k.ledger == nil {
		return nil
	}
	if newest := k.ledger.Newest(); newest.Certificate == nil || k.saved == newest.Order.Pointer() {
		return newest.Order
	}
	return nil
}
