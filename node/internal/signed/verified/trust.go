package verified

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/join"
)

// ErrOvertaken is returned when a locally signed change is based on trust metadata or a roster that
// another laptop has replaced. Sign the change again, so that it is based on the current version.
// Released commands match its text in an agent's responses, so the text must not change.
var ErrOvertaken = cause.New(cause.Overtaken, legacy.OvertakenText)

// CheckTrustFormat refuses to publish trust metadata that some members may be unable to read.
func (v *View) CheckTrustFormat(data []byte) error {
	if v.Order == nil || v.Order.Level >= feature.NewTrustFormats {
		return nil
	}
	if b, err := trust.DecodeBundle(data); err == nil && b.Format >= trust.ShortenedFormat { // acceptTrust reports any error
		why := "the chain of root versions is full, and shortening it"
		if b.Format == trust.DigestFormat {
			why = "an external key has signed a digest, which"
		}
		return fmt.Errorf("%w: %s requires feature level %d; update Starling on all members, then run: starling swarm upgrade",
			trust.ErrInvalid, why, feature.NewTrustFormats)
	}
	return nil
}

// storedBase is the content of the file "trust-base". It records that the metadata with digest
// Undecided was accepted before any order referred to it, and which metadata was decided at that
// time. It is ignored if the file "trust" holds different metadata.
type storedBase struct {
	Format    uint            `cbor:"0,keyasint"`
	Undecided manifest.Digest `cbor:"1,keyasint"`
	Base      []byte          `cbor:"2,keyasint"` // encoded bundle; empty if none had been decided
}

// acceptTrust accepts trust metadata that the newest order refers to or that was created locally.
// Before the first order it accepts any valid metadata.
//
// Publishing is a compare-and-swap. If two operators publish at once, the order refers to only one
// of their versions. On the node of the operator who lost, the winning version replaces the local
// version.
func (k *Keeper) acceptTrust(r *join.MetaReply, keep bool) error {
	if len(r.Trust) == 0 || (k.bundle != nil && manifest.Sum(r.Trust) == k.bundle.Digest()) {
		return nil
	}
	b, err := trust.DecodeBundle(r.Trust)
	if err != nil {
		return err
	}
	if k.bundle != nil && k.ledger != nil {
		switch {
		case k.ledger.Newest().Order.Trust.Digest == b.Digest():
			return k.acceptDecidedTrust(b, keep)
		case !k.own:
			// No order refers to it yet. Store it so that a voter can check it.
			if _, err := trust.Open(k.state.Root, b, nil, k.state.TimeFloor()); err != nil {
				return fmt.Errorf("trust metadata rejected: %w", err)
			}
			_, err := k.docs.Put(join.TrustDocument, r.Trust)
			return err
		}
	}
	open := trust.CatchUp // a node without an order cannot know how many changes it has missed
	if k.own {
		open = trust.Open
	}
	s, err := open(k.state.Root, b, k.bundle, k.state.TimeFloor())
	if err != nil {
		return fmt.Errorf("trust metadata rejected: %w", err)
	}
	if !keep { // loaded from disk; loadBase has determined whether it is decided
		k.bundle, k.state.Trust = b, s
		return nil
	}
	if k.own && k.ledger != nil { // the voters would refuse it, and the next local signature would adopt it
		if err := k.state.Trust.CheckNext(s); err != nil {
			return fmt.Errorf("trust metadata rejected: %w", err)
		}
	}
	base := k.base
	if k.bundle != nil && !k.undecided {
		base = k.bundle
	}
	if err := k.saveBase(b, base); err != nil {
		return err
	}
	if err := k.saveTrust(b); err != nil {
		return err
	}
	k.bundle, k.state.Trust, k.undecided, k.base = b, s, true, base
	return nil
}

// acceptDecidedTrust accepts b, the trust metadata that the newest order refers to. b must extend or
// supersede the last metadata that the swarm decided on. It need not extend local metadata that is still
// undecided. Such local metadata is kept if it extends b, and is discarded otherwise.
func (k *Keeper) acceptDecidedTrust(b *trust.Bundle, keep bool) error {
	if k.undecided && k.base != nil && k.base.Digest() == b.Digest() {
		return nil // the local metadata is based on b and awaits a decision
	}
	if o := k.split.Ordered; o != nil && o.Ref().Digest == b.Digest() && !k.supersedes(o) {
		return nil
	}
	s, err := k.openSuccessor(b)
	if err != nil {
		if s != nil {
			err = errors.Join(err, k.split.keepTrust(s, k.decidedTrust(), k.docs.Preference(k.newestOrder())))
		}
		return fmt.Errorf("trust metadata rejected: %w", err)
	}
	if !k.undecided || k.base != nil {
		if err := k.split.keepTrust(k.decidedTrust(), s, k.docs.Preference(k.newestOrder())); err != nil {
			return err
		}
	}
	ours, base := k.state.Trust, k.baseSet()
	if k.undecided && Extends(s, ours, base) {
		if keep {
			if err := k.saveBase(k.bundle, b); err != nil {
				return err
			}
			if _, err := k.docs.Put(join.TrustDocument, b.Encode()); err != nil {
				return err
			}
		}
		k.base = b
		return nil
	}
	if keep {
		if err := k.saveTrust(b); err != nil {
			return err
		}
	}
	lost := k.undecided && !Extends(ours, s, base)
	k.bundle, k.state.Trust = b, s
	if lost && k.OnSuperseded != nil {
		k.OnSuperseded(k.state.ID, LostTrust(ours, s, base))
	}
	return k.markDecided()
}

// openSuccessor verifies that b may replace the last decided metadata. If b is valid but may not, it
// returns both the set and an error.
func (k *Keeper) openSuccessor(b *trust.Bundle) (*trust.Set, error) {
	before := k.bundle
	if k.undecided {
		before = k.base
	}
	s, refusal := trust.CatchUp(k.state.Root, b, before, k.state.TimeFloor())
	if refusal == nil {
		return s, nil
	}
	s, err := trust.Open(k.state.Root, b, nil, k.state.TimeFloor())
	if err != nil || k.supersedes(s) {
		return s, err
	}
	return s, refusal
}

func (k *Keeper) supersedes(s *trust.Set) bool {
	return s.Supersedes(k.decidedTrust(), k.docs.Preference(k.newestOrder()))
}

// decidedTrust returns the last metadata that voters have decided on, or else the current metadata.
func (k *Keeper) decidedTrust() *trust.Set { return cmp.Or(k.baseSet(), k.state.Trust) }

// acceptRivalTrust examines metadata that other voters may have decided on. If it wins, but invalidates
// this node's genesis or roster, it must arrive as a succession.
func (k *Keeper) acceptRivalTrust(r *join.MetaReply, keep bool) error {
	if !k.decided || len(r.Trust) == 0 || k.ledger == nil || len(r.Chain) == order.MaxChain { // further orders may name it
		return nil
	}
	if d := manifest.Sum(r.Trust); d == k.state.Trust.Ref().Digest || d == k.newestOrder().Trust.Digest || k.base != nil && d == k.base.Digest() {
		return nil
	}
	s, err := k.state.OpenTrust(r.Trust)
	if err != nil {
		return nil // acceptTrust has reported it
	}
	_, _, badGenesis := order.OpenGenesis(k.state.SealedGenesis, k.state.Swarm, s.Roles().Genesis)
	_, _, badRoster := member.OpenRoster(k.state.SealedRoster, k.state.Swarm, s.Roles().Roster)
	if badGenesis == nil && badRoster == nil && k.supersedes(s) {
		return k.acceptDecidedTrust(s.Bundle(), keep)
	}
	return k.split.keepTrust(s, k.decidedTrust(), k.docs.Preference(k.newestOrder()))
}

// OpenTrust verifies an encoded bundle against the swarm's root, without comparing it with the stored
// versions.
func (v *View) OpenTrust(bundle []byte) (*trust.Set, error) {
	b, err := trust.DecodeBundle(bundle)
	if err != nil {
		return nil, err
	}
	return trust.Open(v.Root, b, nil, v.TimeFloor())
}

// TrustIsDecided reports whether voters of any history have decided on the current trust metadata.
func (v *View) TrustIsDecided() bool { return !v.undecided }

// DecidedBundle returns the encoded trust metadata if it is decided, and otherwise nil.
func (v *View) DecidedBundle() []byte {
	if v.undecided {
		return nil
	}
	return v.Trust.Bundle().Encode()
}

// settleTrust marks the current metadata as decided once an order refers to it.
func (k *Keeper) settleTrust(*join.MetaReply, bool) error {
	if !k.undecided || k.ledger == nil || k.ledger.Newest().Order.Trust.Digest != k.bundle.Digest() {
		return nil
	}
	return k.markDecided()
}

// markDecided records that the current metadata is decided.
func (k *Keeper) markDecided() error {
	k.undecided, k.base = false, nil
	return statedir.Remove(k.dir.Path("trust-base"))
}

func (k *Keeper) saveTrust(b *trust.Bundle) error {
	if _, err := k.docs.Put(join.TrustDocument, b.Encode()); err != nil {
		return err
	}
	return durable.WriteFile(k.dir.Path("trust"), b.Encode(), 0o600)
}

// saveBase writes the file "trust-base". The file records that no order refers to the first
// argument yet, and that the second argument is the last trust metadata that the swarm decided on.
// saveBase must be called before saveTrust. After a power cut between the two calls, the file
// refers to metadata that was not stored, and is ignored.
func (k *Keeper) saveBase(undecided, base *trust.Bundle) error {
	s := storedBase{Format: 1, Undecided: undecided.Digest(), Base: []byte{}}
	if base != nil {
		s.Base = base.Encode()
	}
	return durable.WriteFile(k.dir.Path("trust-base"), canonical.Encode(s), 0o600)
}

// loadBase reads the file that saveBase wrote, to find out whether the swarm has decided on the
// given trust metadata. If the file is unreadable, the metadata counts as decided, which best
// protects against rollback attacks.
func (k *Keeper) loadBase(stored []byte) {
	data, err := statedir.ReadOptional(k.dir.Path("trust-base"))
	if err == nil && len(data) == 0 {
		return
	}
	var s storedBase
	if err == nil {
		err = canonical.DecodeFormat(data, trust.MaxBundleBytes+1<<10, "trust base", 1, &s)
	}
	var base *trust.Bundle
	if err == nil && len(s.Base) > 0 {
		base, err = trust.DecodeBundle(s.Base)
	}
	if err == nil && base != nil {
		_, err = trust.Open(k.state.Root, base, nil, k.state.TimeFloor())
	}
	if err != nil {
		k.log.Error("cannot read trust-base; treating locally signed trust metadata as published", "err", err)
		return
	}
	if s.Undecided == manifest.Sum(stored) {
		k.undecided, k.base = true, base
	}
}

// baseSet returns k.base as a verified set, or nil.
func (k *Keeper) baseSet() *trust.Set {
	if k.base == nil {
		return nil
	}
	s, err := trust.Open(k.state.Root, k.base, nil, k.state.TimeFloor())
	if err != nil {
		k.log.Error("cannot open the previous trust metadata", "err", err)
		return nil
	}
	return s
}

// Extends reports whether next is a successor of prev that keeps all of prev's changes. Three
// conditions must hold. The version numbers in next must follow those in prev. Every release that
// prev has added must be listed in next or removed by it, and next must list none that prev has removed.
// If prev changed the roles, next must have the same roles as prev.
//
// base is the earlier trust metadata that prev was derived from, and shows what prev has changed. If
// base is nil, all releases and roles of prev count as changes.
func Extends(prev, next, base *trust.Set) bool {
	_, err := trust.CatchUp(prev.Root(), next.Bundle(), prev.Bundle(), prev.SignedAt())
	return err == nil && len(unlisted(prev, next, base)) == 0 && len(stillListed(prev, next, base)) == 0 &&
		(sameRoles(prev, next) || (base != nil && sameRoles(prev, base)))
}

func sameRoles(a, b *trust.Set) bool {
	return slices.Equal(canonical.Encode(a.Roles()), canonical.Encode(b.Roles()))
}

// unlisted returns the releases that the first set has added to base, and that the second set neither
// lists nor has removed. The second set need not remember that it has removed a release of base, which
// may be nil.
func unlisted(in, from, base *trust.Set) []trust.Listed {
	return slices.DeleteFunc(in.Releases(), func(l trust.Listed) bool {
		return isListed(from, l) || isListed(base, l) || from.MayHaveRemoved(l)
	})
}

// stillListed returns the releases that the first set has removed or withdrawn, and that the second set
// lists. base, which may be nil, reveals the removals that the first set has forgotten.
func stillListed(removedBy, in, base *trust.Set) []trust.Listed {
	return slices.DeleteFunc(in.Releases(), func(l trust.Listed) bool {
		gone := removedBy.Removed(l.Component, l.Ref.Version) || removedBy.Withdrawn(l.Ref.Digest) || isListed(base, l)
		return !gone || isListed(removedBy, l)
	})
}

// isListed reports whether s, which may be nil, lists l.
func isListed(s *trust.Set, l trust.Listed) bool {
	if s == nil {
		return false
	}
	there, _ := s.Release(l.Component, l.Ref.Version)
	return there == l
}

// LostTrust describes the local changes that the swarm's metadata lacks, and how to publish them.
// base is as in Extends.
func LostTrust(ours, swarms, base *trust.Set) string {
	names := lists.Map(unlisted(ours, swarms, base), func(l trust.Listed) string { return l.Component + " " + l.Ref.Version })
	const more = 4 // keep the message to one line
	switch n := len(names); {
	case n == 0 && !sameRoles(ours, swarms):
		names = []string{"a change of roles"}
	case n == 0:
		names = []string{"the trust metadata signed on this laptop"}
	case n > more:
		names = append(names[:more], fmt.Sprintf("%d more", n-more))
	}
	was := " was"
	if len(names) > 1 {
		was = " were"
	}
	return strings.Join(names, ", ") + was + " not published: " + cmp.Or(swarms.Publisher(), "another laptop") + " published another change first; run the command again"
}
