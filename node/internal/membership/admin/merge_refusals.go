package admin

import (
	"context"
	"slices"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

const blockedApart = "the release was rolled back while the operators were apart"

// A refusalMerger brings the releases that this node refuses into the swarm's current history; see
// ../../signed/DESIGN.md#refusals.
type refusalMerger struct{ ad *Service }

// run signs the next document that is due.
func (rm refusalMerger) run(ctx context.Context, v *verified.View) error {
	if v.Order == nil || v.Order.Level < feature.SignedRollbacks {
		return nil
	}
	var state *rollout.State
	if s := rm.ad.StateCopy.State(); s != nil && len(v.Split.Discarded) > 0 {
		state = s.Follow(v.Certified())
	}
	w := repeatReinstatement(v, state)
	if w == nil {
		w = leaveRefused(v.Order, rm.refusals(v, state != nil), rm.ad.Cluster.Releases.Get)
	}
	if w == nil {
		w = rm.leaveInstalled(v)
	}
	if w == nil {
		return nil
	}
	w.Format, w.Swarm = rollout.WithdrawalFormat, v.Swarm
	return rm.ad.Cluster.Keeper.OfferRollback(ctx, w.Seal().Sign(rm.ad.Signer()).Encode())
}

// refusals returns a function that gives the reason to refuse a release, or "". A block counts only if the
// replicated state has shown that no operator has overridden it.
func (rm refusalMerger) refusals(v *verified.View, blocksHold bool) func(string, manifest.Ref) string {
	disowns := v.Disowner(rm.ad.Cluster.Docs.Preference(v.Order))
	return func(component string, r manifest.Ref) string {
		switch _, blocked := v.Refusals.BlockOf(r.Digest); {
		case v.WithdrawnByName(r.Digest):
			return "the owners have withdrawn the release"
		case disowns(component, r) && isCurrent(v):
			return "only a stolen key has signed the release"
		case blocked && blocksHold:
			return blockedApart
		}
		return ""
	}
}

// leaveInstalled returns the rollback of a release that a robot runs or is selected for, although another history
// has blocked it, or nil. The order does not name such a release: it came from a partial rollout or a manual rollback.
func (rm refusalMerger) leaveInstalled(v *verified.View) *rollout.Withdrawal {
	if v.Refusals == nil || len(v.Refusals.Blocks) == 0 {
		return nil
	}
	used := lists.Map(rm.ad.StateCopy.Selections(), func(s rollout.Selection) manifest.Digest { return s.Release.Digest })
	for _, r := range rm.ad.Reports() {
		used = append(used, r.Running)
	}
	for _, digest := range used {
		b, blocked := v.Refusals.BlockOf(digest)
		if !blocked || b.Genesis == v.GenesisRef || slices.Contains(v.Order.Quarantine, b.Release) {
			continue
		}
		release, state := rm.ad.Cluster.Releases.Get(b.Release), rm.ad.StateCopy.State()
		if release == nil || state == nil {
			continue
		}
		if w := repeatBlock(v.Proven.Order, state.Follow(v.Certified()), release, b.Rollouts); w != nil {
			return w
		}
	}
	return nil
}

// repeatBlock returns the rollback that adds a block to the history of o. The block held at the given rollout.
// The result is nil if the release is active, or if state does not show that no operator has overridden the block.
func repeatBlock(o *order.Order, state *rollout.State, release *manifest.Release, rollouts uint64) *rollout.Withdrawal {
	c, ref := o.Component(release.Component), release.Ref()
	overrides := func(r rollout.Reinstated) bool { return r.Digest == ref.Digest && r.Rollout > rollouts }
	if c == nil || c.Active == ref || state == nil || slices.ContainsFunc(state.Reinstated, overrides) {
		return nil
	}
	w := &rollout.Withdrawal{Component: c.Name, Releases: []manifest.Ref{ref}, To: c.Active, Rollouts: o.Rollouts, Reason: blockedApart}
	if w.Settled(o) {
		return nil
	}
	return w
}

// repeatReinstatement returns the document that lifts a block for a member that has missed its override, or
// nil. The first such document is gone if its key was removed. state may be nil.
func repeatReinstatement(v *verified.View, state *rollout.State) *rollout.Withdrawal {
	if state == nil {
		return nil
	}
	for _, d := range v.Split.Discarded {
		for _, r := range state.Reinstated {
			if d.Kind == verified.RollbackDecision && r.Digest == d.Release.Digest && r.Rollout > d.Rollouts {
				return &rollout.Withdrawal{Component: d.Component, Releases: []manifest.Ref{d.Release}, Rollouts: r.Rollout, Reinstate: true}
			}
		}
	}
	return nil
}

// leaveRefused returns the rollback of a refused release that o uses, or nil. If no rollback target
// is left, the rollback only blocks the release.
func leaveRefused(o *order.Order, why func(component string, r manifest.Ref) string, stored func(manifest.Digest) *manifest.Release) *rollout.Withdrawal {
	for _, c := range o.Components {
		targets := []manifest.Ref{c.Previous}
		if active := stored(c.Active.Digest); active != nil {
			targets = append(targets, active.Fallbacks...)
		}
		from, to := c.Active, lists.First(targets, func(t manifest.Ref) bool {
			return why(c.Name, t) == "" && rollout.CheckRollbackTarget(&c, t, targets, o.Quarantined(t.Digest)) == rollout.TargetPermitted
		})
		r := o.Rollout
		offered := r != nil && r.Component == c.Name && r.Release != c.Active && r.Status != order.RollingOff && r.Status <= order.Finished
		if offered && why(c.Name, r.Release) != "" {
			from, to = r.Release, c.Active
		}
		if reason := why(c.Name, from); reason != "" && !slices.Contains(o.Quarantine, from.Digest) {
			return &rollout.Withdrawal{Component: c.Name, Releases: []manifest.Ref{from}, To: to, Rollouts: o.Rollouts, Reason: reason}
		}
	}
	return nil
}
