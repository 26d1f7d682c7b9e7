package keychange

import (
	"context"
	"slices"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/keystore"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/operator"
)

// restoreRoles repairs the roles after the theft of a release key. From rollout.IntermittentLevel on,
// all voters refuse changes of roles by such a key. Below that level, the roles that this laptop has
// saved serve as the reference.
func (a *Change) restoreRoles() {
	v := a.Operator
	saved := keystore.PeopleOf(v.Trust, v.Roster)
	if set, err := a.Home.Trust(); err == nil && (v.Status.Order == nil || v.Status.Order.Level < feature.GuardedRoles) { // the directory may hold only keys
		saved = keystore.PeopleOf(set, v.Roster)
	}
	var jobs []string
	for _, m := range v.Roster.Members {
		if m.Labels[node.SpareLabel] == node.SpareCI && !m.Revoked {
			jobs = append(jobs, m.Labels[operator.PersonLabel])
		}
	}
	own, _ := keystore.PublicKey(a.Home.KeyFile(trust.RoleOperator)) // an unreadable key counts as missing
	a.people.RestoreRoles(saved, jobs, own)
}

// withdrawStolen adds to the change the withdrawal of the releases that key may have signed, except for
// the releases that after names and their predecessors.
func (a *Change) withdrawStolen(ctx context.Context, key envelope.Key, after []string) error {
	v, trusted := a.Operator, map[string]uint64{}
	for _, name := range after {
		component, version, err := cli.ParseRelease(name, manifest.DefaultComponent)
		if err != nil {
			return err
		}
		l, err := v.FindRelease(component, version)
		if err != nil {
			return err
		}
		trusted[component] = max(trusted[component], l.Ref.Counter)
	}
	isTrusted := func(l trust.Listed) bool { return l.Ref.Counter <= trusted[l.Component] }
	signed, unrecorded := v.Trust.SignedWith(key)
	unrecorded = slices.DeleteFunc(unrecorded, isTrusted)
	suspect := slices.Concat(unrecorded, signed)
	rolledOut, err := a.rolledOut(ctx, suspect)
	if err != nil {
		return err
	}
	// The metadata remembers only the last withdrawals, so the releases that robots may run come last.
	suspect = slices.DeleteFunc(suspect, func(l trust.Listed) bool {
		return slices.ContainsFunc(rolledOut, func(r trust.Listed) bool { return r.Ref == l.Ref })
	})
	a.releases = v.Trust.Withdrawal(slices.DeleteFunc(append(suspect, rolledOut...), isTrusted), true)
	if len(unrecorded) > 0 {
		a.c.Warn("%s without a recorded signer may have been signed with this key", human.Count(len(unrecorded), "release"))
	}
	if len(a.releases.Withdraw) > 0 && len(after) == 0 {
		a.c.Note("hint: to keep the releases from before the theft, name the last one of each component with --after COMPONENT/VERSION")
	}
	return nil
}

// rolledOut returns the suspect releases that have been rolled out, oldest first. It includes releases
// that the thief has removed from the list to hide them: those that are newer than all remaining ones.
func (a *Change) rolledOut(ctx context.Context, suspect []trust.Listed) ([]trust.Listed, error) {
	v := a.Operator
	history, err := v.Client.Rollouts(ctx)
	if err != nil {
		return nil, err
	}
	var all []trust.Listed
	for _, r := range slices.Backward(history.Rollouts) {
		all = append(all, trust.Listed{Component: r.Component, Ref: r.Release.Ref()})
	}
	for _, c := range v.Status.Components {
		all = append(all, trust.Listed{Component: c.Name, Ref: c.Previous.Ref()}, trust.Listed{Component: c.Name, Ref: c.Active.Ref()})
	}
	isSuspect, newest := lists.SetOf(suspect, func(l trust.Listed) manifest.Digest { return l.Ref.Digest }), map[string]uint64{}
	for _, l := range v.Trust.Releases() { // sorted by counter
		if !isSuspect[l.Ref.Digest] {
			newest[l.Component] = l.Ref.Counter
		}
	}
	return slices.DeleteFunc(all, func(l trust.Listed) bool {
		_, listed := v.Trust.ReleaseByDigest(l.Ref.Digest)
		return !isSuspect[l.Ref.Digest] && (listed || l.Ref.Counter <= newest[l.Component])
	}), nil
}
