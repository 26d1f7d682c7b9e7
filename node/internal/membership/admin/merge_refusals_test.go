package admin

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

func TestARefusedReleaseThatTheOrderUsesIsRolledBack(t *testing.T) {
	fallback, previous, active, offered := clustertest.Ref("0.9", 1), clustertest.Ref("1.0", 2), clustertest.Ref("1.1", 3), clustertest.Ref("1.2", 4)
	stored := func(manifest.Digest) *manifest.Release {
		return &manifest.Release{Fallbacks: []manifest.Ref{previous, fallback}}
	}
	for name, c := range map[string]struct {
		refused  []manifest.Ref
		status   order.Status
		from, to manifest.Ref
	}{
		"none":                     {},
		"active":                   {[]manifest.Ref{active}, order.Running, active, previous},
		"active, with no way back": {refused: []manifest.Ref{active, previous, fallback}, from: active},
		"active and previous":      {refused: []manifest.Ref{active, previous}, from: active, to: fallback},
		"in a rollout":             {[]manifest.Ref{offered}, order.Held, offered, active},
		"on some robots":           {[]manifest.Ref{offered}, order.Finished, offered, active},
		"already rolling back":     {refused: []manifest.Ref{offered}, status: order.RollingOff},
		"only the previous":        {refused: []manifest.Ref{previous}},
	} {
		o := &order.Order{
			Components: []order.Component{{Name: "app", Active: active, Previous: previous}},
			Rollout:    &order.Rollout{Component: "app", Release: offered, Status: c.status},
		}
		w := leaveRefused(o, func(_ string, r manifest.Ref) string {
			if slices.Contains(c.refused, r) {
				return "refused"
			}
			return ""
		}, stored)
		if c.from.IsZero() {
			require.Nil(t, w, name)
		} else {
			require.Equal(t, []manifest.Ref{c.from, c.to}, append(w.Releases, w.To), name)
		}
	}
}

func TestABlockIsRepeatedForAReleaseThatOnlyRobotsRun(t *testing.T) {
	release := &manifest.Release{Format: 1, Component: "app", Version: "1.2", Counter: 3}
	ref, older, newer := release.Ref(), clustertest.Ref("1.1", 2), clustertest.Ref("1.3", 4)
	overridden := func(id uint64) *rollout.State {
		return &rollout.State{Reinstated: []rollout.Reinstated{{Digest: ref.Digest, Rollout: id}}}
	}
	for name, c := range map[string]struct {
		active manifest.Ref
		state  *rollout.State
		want   bool
	}{
		"from a partial rollout":      {older, &rollout.State{}, true},
		"overridden before the block": {older, overridden(5), true},
		"overridden after the block":  {older, overridden(6), false},
		"without the state":           {older, nil, false},
		"active":                      {ref, &rollout.State{}, false},
		"replaced by a catch-up":      {newer, &rollout.State{}, false},
	} {
		o := &order.Order{Rollouts: 7, Components: []order.Component{{Name: "app", Active: c.active}}}
		w := repeatBlock(o, c.state, release, 5)
		require.Equal(t, c.want, w != nil, name)
		if c.want {
			require.Equal(t, []manifest.Ref{ref, c.active}, append(w.Releases, w.To), name)
		}
	}
}

func TestAnOverrideIsRepeatedForAMemberThatHasMissedIt(t *testing.T) {
	release := clustertest.Ref("1.1", 2)
	v := &verified.View{Split: verified.Split{Discarded: []verified.Discarded{{Kind: verified.RollbackDecision, Component: "app", Release: release, Rollouts: 5}}}}
	overridden := func(d manifest.Digest, id uint64) *rollout.State {
		return &rollout.State{Reinstated: []rollout.Reinstated{{Digest: d, Rollout: id}}}
	}
	want := &rollout.Withdrawal{Component: "app", Releases: []manifest.Ref{release}, Rollouts: 6, Reinstate: true}
	require.Equal(t, want, repeatReinstatement(v, overridden(release.Digest, 6)))
	require.Nil(t, repeatReinstatement(v, overridden(release.Digest, 5)), "the block came later")
	require.Nil(t, repeatReinstatement(v, overridden(manifest.Digest{1}, 6)))
	require.Nil(t, repeatReinstatement(v, nil))
}
