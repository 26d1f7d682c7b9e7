package rollout

import (
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
)

const (
	// WithdrawalFormat is the format of a Withdrawal without Settings.
	WithdrawalFormat = 1
	// PairWithdrawalFormat adds Settings, which only swarms at IntermittentLevel need.
	PairWithdrawalFormat = 2
	// MaxWithdrawn bounds Withdrawal.Releases and Withdrawal.Settings.
	MaxWithdrawn = 8
	// maxReinstated bounds State.Reinstated. At the bound the oldest entry is dropped.
	maxReinstated = 32
)

// A Withdrawal is a rollback that needs no quorum, signed by the plan role. Members follow it at once
// (see Amend), and the voters record it later. Unlike an Intent, it names the releases, so it keeps
// its meaning whatever the voters decide in the meantime.
type Withdrawal struct {
	Format    uint   `cbor:"0,keyasint"`
	Swarm     string `cbor:"1,keyasint"`
	Component string `cbor:"2,keyasint"`
	// Releases are blocked. The first is the subject of the rollback. The others remain on some robots
	// from partial, replaced or expired rollouts.
	Releases []manifest.Ref `cbor:"3,keyasint"`
	// To becomes the active release if one of Releases is active.
	To manifest.Ref `cbor:"4,keyasint"`
	// Rollouts is the highest rollout ID that the operator knew. A later rollout that overrides the
	// block of the release is not affected.
	Rollouts uint64 `cbor:"5,keyasint"`
	Reason   string `cbor:"6,keyasint"`
	// Intent is the envelope of the same rollback as an Intent, for swarms below IntermittentLevel.
	Intent []byte `cbor:"7,keyasint"`
	// Reinstate reverses the meaning: the document cancels the withdrawals of the release that have a
	// lower value of Rollouts. The operator signs it before a rollout that overrides a block, because a
	// robot that was off may still hold such a withdrawal.
	Reinstate bool `cbor:"8,keyasint"`
	// Settings are the releases of the fleet configuration that were rolled out with Releases; see
	// Plan.Settings. They are rolled back in the same step. They require PairWithdrawalFormat.
	Settings []manifest.Ref `cbor:"9,keyasint,omitempty"`
}

// Reinstated is a release whose block was overridden by the rollout with the ID Rollout.
type Reinstated struct {
	_       struct{} `cbor:",toarray"`
	Digest  manifest.Digest
	Rollout uint64
}

// MinFormat returns the lowest format that can represent w. Format must have this value.
func (w *Withdrawal) MinFormat() uint {
	if len(w.Settings) > 0 {
		return PairWithdrawalFormat
	}
	return WithdrawalFormat
}

// Seal puts w into an unsigned envelope.
func (w *Withdrawal) Seal() *envelope.Envelope {
	return envelope.New(envelope.Withdrawal, w.MinFormat(), envelope.SwarmScope(w.Swarm), w)
}

// OpenWithdrawal verifies and parses a withdrawal.
func OpenWithdrawal(data []byte, swarm string, keys envelope.Keys) (*Withdrawal, error) {
	var w Withdrawal
	if _, err := open(data, envelope.Withdrawal, swarm, keys, PairWithdrawalFormat, &w); err != nil {
		return nil, err
	}
	if w.Format != w.MinFormat() || w.Swarm != swarm || !manifest.ValidName(w.Component) || len(w.Reason) > MaxIntentReason ||
		len(w.Releases) == 0 || len(w.Releases) > MaxWithdrawn || w.Lists(manifest.Digest{}) || w.Lists(w.To.Digest) ||
		len(w.Settings) > MaxWithdrawn || slices.ContainsFunc(w.Settings, manifest.Ref.IsZero) {
		return nil, fmt.Errorf("%w: invalid rollback (format %d, swarm %q, component %q, %d releases)", ErrDecision, w.Format, w.Swarm, w.Component, len(w.Releases))
	}
	return &w, nil
}

// Lists reports whether Releases has the release with digest d.
func (w *Withdrawal) Lists(d manifest.Digest) bool {
	return slices.ContainsFunc(w.Releases, func(r manifest.Ref) bool { return r.Digest == d })
}

// Settled reports whether a certified order makes w unnecessary, because the order blocks the
// release or no longer leads any robot to it, or because w is Overtaken.
func (w *Withdrawal) Settled(o *order.Order) bool {
	release, c, r := w.Releases[0], o.Component(w.Component), o.Rollout
	switch {
	case o.Rollouts < w.Rollouts:
		return false
	case c == nil || o.Quarantined(release.Digest) || w.Overtaken(o):
		return true
	case r != nil && r.Release.Digest == release.Digest: // a release that no robot received is not blocked
		return r.Status == order.RollingOff || r.Status == order.Reverted
	}
	return release.Counter < c.Active.Counter && (o.Level < withdrawsPrevious || c.Previous.Digest != release.Digest)
}

// Overtaken reports whether w has no effect, because a rollout that the operator did not know has made a
// newer release active. The withdrawn release is then the rollback target, and must not be blocked. The
// same holds once the swarm has rolled back to it, which leaves no previous release.
func (w *Withdrawal) Overtaken(o *order.Order) bool {
	release, c := w.Releases[0], o.Component(w.Component)
	switch {
	case c == nil || o.Rollouts <= w.Rollouts || c.Active == w.To || o.Quarantined(release.Digest):
		return false
	case w.Lists(c.Active.Digest):
		return c.Previous.IsZero() && !w.To.IsZero()
	}
	return c.Active.Counter > release.Counter
}

// Amend returns o as it will be once the voters have recorded w. It does not modify o. The argument
// active is the encoded active release of w's component, or nil; see retarget.
func (w *Withdrawal) Amend(o *order.Order, active []byte) *order.Order {
	out := *o
	out.Components, out.Quarantine = slices.Clone(o.Components), slices.Clone(o.Quarantine)
	for _, r := range w.Releases {
		if !out.Quarantined(r.Digest) {
			out.Quarantine = append(out.Quarantine, r.Digest)
		}
	}
	if c := out.Component(w.Component); c != nil {
		w.retarget(c, active, out.Quarantined(w.To.Digest))
		for _, settings := range w.settingsFor(c) {
			if config := out.Component(fleetconfig.Component); config != nil && leaveSettings(config, settings, out.Quarantined) && !out.Quarantined(settings.Digest) {
				out.Quarantine = append(out.Quarantine, settings.Digest)
			}
		}
	}
	for len(out.Quarantine) > order.MaxQuarantine { // a new generation may start from the result
		oldest := slices.IndexFunc(out.Quarantine, func(d manifest.Digest) bool { return !d.IsZero() })
		out.Quarantine = slices.Delete(out.Quarantine, oldest, oldest+1)
	}
	if r := o.Rollout; r != nil && w.Lists(r.Release.Digest) && r.Status != order.Reverted {
		back := *r
		back.Status, back.Open, back.Reason = order.Reverted, nil, storedText(withDetail(because(cause.RolloutRollbackUnrecorded, nil), w.Reason))
		out.Rollout = &back
	}
	return &out
}

// retarget makes w.To the active release of c if the active release is withdrawn, and reports whether
// it did. The argument active is the encoded active release, which lists the fallbacks. If the target is
// not permitted, the active release stays, although it is blocked, and robots keep the release that they run.
func (w *Withdrawal) retarget(c *order.Component, active []byte, blocked bool) bool {
	if !w.Lists(c.Active.Digest) {
		return false
	}
	var fallbacks []manifest.Ref
	if rel, err := decodeAs(active, c.Active, c.Name); err == nil { // the previous release needs no document
		fallbacks = rel.Fallbacks
	}
	if CheckRollbackTarget(c, w.To, fallbacks, blocked) != TargetPermitted {
		return false
	}
	c.Active, c.Previous = w.To, manifest.Ref{}
	return true
}

// settingsFor returns the settings to roll back, given w's component after retarget. The settings stay
// if the robots do not return to an older release.
func (w *Withdrawal) settingsFor(c *order.Component) []manifest.Ref {
	if c.Active.Counter >= w.Releases[0].Counter {
		return nil
	}
	return w.Settings
}

// withdraw records a withdrawal. Robots have followed it already, so a dependency that has appeared
// since the operator signed it is no reason to refuse it.
func (s *State) withdraw(data, active []byte) error {
	w, err := OpenWithdrawal(data, s.Swarm, s.Roles.Plan)
	if err != nil {
		return err
	}
	return s.recordWithdrawal(w, active)
}

func (s *State) recordWithdrawal(w *Withdrawal, active []byte) error {
	release, c := w.Releases[0], s.component(w.Component)
	switch {
	case w.Reinstate || c == nil:
		return fmt.Errorf("%w: the document does not roll back a component of this swarm", ErrDecision)
	case s.Inheritance != nil: // the Carry would overwrite the result
		return fmt.Errorf("%w: the voters have not received the previous generation's state yet", ErrBusy)
	case slices.ContainsFunc(s.Reinstated, func(r Reinstated) bool { return r.Digest == release.Digest && r.Rollout > w.Rollouts }):
		return fmt.Errorf("%w: %s was rolled out again after this rollback", ErrReplay, release)
	case s.quarantined(release.Digest):
		return fmt.Errorf("%w: %s is blocked: %w", ErrReplay, release, ErrSeen)
	case s.Level >= rejectsOvertaken && w.Overtaken(s.Order()):
		return fmt.Errorf("%w: a later rollout has replaced %s", ErrStale, release)
	}
	earlier, why := s.Clone(), legacy.CommandReason(cause.RolloutRolledBack, w.Reason)
	for _, r := range w.Releases {
		s.quarantine(c.Name, r)
	}
	if w.retarget(c, active, s.quarantined(w.To.Digest)) {
		s.setFallbacks(c.Name, nil)
		s.rollBackCarried(c)
	}
	for _, settings := range w.settingsFor(c) {
		s.withdrawSettings(settings)
	}
	if r := s.unfinishedOf(c.Name); r != nil && w.Lists(r.Plan.Release.Digest) && r.Status != order.RollingOff {
		s.display(r)
		s.startRollback(why)
	} else if r := s.Rollout; r != nil && r.ended() && w.Lists(r.Plan.Release.Digest) {
		r.Status = order.Reverted
		s.setReason(why)
	}
	s.blockAbandoned(c.Name)
	if r := s.settingsRollout(); r != nil && s.carriesBlocked(r) {
		s.display(r)
		s.startRollback(why)
	}
	s.blockStranded(earlier)
	return nil
}

// reinstate records that s.Rollout overrides the block of its release.
func (s *State) reinstate() {
	r := s.Rollout
	if s.Level < recordsReinstatement || !r.Plan.DespiteQuarantine {
		return
	}
	all := slices.DeleteFunc(slices.Clone(s.Reinstated), func(x Reinstated) bool { return x.Digest == r.Plan.Release.Digest })
	all = append(all, Reinstated{Digest: r.Plan.Release.Digest, Rollout: r.ID})
	s.Reinstated = all[max(0, len(all)-maxReinstated):]
}
