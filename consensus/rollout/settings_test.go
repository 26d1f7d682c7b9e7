package rollout

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

// carrying makes a plan carry the settings with the given version; see startOf.
func (g *rig) carrying(version string) func(*Plan, *Extract) {
	return func(p *Plan, _ *Extract) {
		from := g.state.activeSettings()
		if r := g.state.replaced(p); r != nil && p.From == r.Plan.Release && !r.Plan.Settings.IsZero() {
			from = r.Plan.Settings
		}
		p.IncludeSettings(g.releases[version].Ref(), from)
	}
}

func (g *rig) settings(version string, counter uint64) manifest.Ref {
	return g.release(version, counter, func(r *manifest.Release) { r.Component = fleetconfig.Component }).Ref()
}

// startedPair returns a swarm with app 1.0 and the settings s1, whose canary may switch to 1.1 with s2.
func startedPair(t *testing.T) *rig {
	g := newIntermittentRig(t)
	g.installed("app", "1.0", 1)
	g.installed(fleetconfig.Component, "s1", 1)
	g.release("1.1", 2)
	g.settings("s2", 2)
	require.NoError(t, g.apply(g.startOf("1.1", g.carrying("s2"))))
	require.NoError(t, g.advance())
	return g
}

func TestWithdrawalRollsBackTheSettingsToo(t *testing.T) {
	for name, c := range map[string]struct {
		meanwhile func(*rig)
		active    string
		blocked   bool
	}{
		"open":           {func(*rig) {}, "s1", true},
		"completed":      {(*rig).finish, "s1", true},
		"later settings": {func(g *rig) { g.finish(); g.installed(fleetconfig.Component, "s3", 3) }, "s3", true},
		"later release":  {func(g *rig) { g.finish(); g.installed("app", "1.2", 3) }, "s2", false},
	} {
		t.Run(name, func(t *testing.T) {
			g := startedPair(t)
			w := g.withdrawal(g.releases["1.1"].Ref(), g.releases["1.0"].Ref())
			w.Format, w.Settings = PairWithdrawalFormat, []manifest.Ref{g.releases["s2"].Ref()}
			c.meanwhile(g)
			require.NoError(t, g.record(w, nil))
			require.Equal(t, c.active, g.state.activeSettings().Version)
			require.Equal(t, c.blocked, g.state.quarantined(w.Settings[0].Digest))
		})
	}
}

func TestARollbackKeepsTheSettingsOfReleasesThatStay(t *testing.T) {
	g := startedPair(t)
	g.finish()
	g.installed("app", "1.2", 3)
	g.command(VerbRollback)
	require.Equal(t, "1.1", g.state.component("app").Active.Version)
	require.Equal(t, "s2", g.state.activeSettings().Version, "the target came with them")

	g.installed("nav", "n1", 1)
	g.installed("nav", "n2", 2)
	g.command(VerbRollback)
	require.Equal(t, "s2", g.state.activeSettings().Version, "another component came with them")
}

func TestAWithdrawalMayNameSettingsInASwarmWithoutAny(t *testing.T) {
	g := newIntermittentRig(t)
	previous := g.installed("app", "1.0", 1)
	w := g.withdrawal(g.installed("app", "1.1", 2), previous)
	w.Format, w.Settings = PairWithdrawalFormat, []manifest.Ref{g.settings("s1", 1)}
	require.NoError(t, g.record(w, nil))
	require.Equal(t, previous, g.state.component("app").Active)
}

func TestWithdrawnSettingsEndTheRolloutThatCarriesThem(t *testing.T) {
	g := startedPair(t)
	w := g.withdrawal(g.releases["s2"].Ref(), g.releases["s1"].Ref())
	w.Component = fleetconfig.Component
	require.NoError(t, g.apply(&Decision{Kind: KindWithdraw, Withdrawal: w.Seal().Sign(g.operator()).Encode()}))
	require.Equal(t, order.RollingOff, g.state.Rollout.Status)
}

func TestAPlanWithOutdatedSettingsIsRefused(t *testing.T) {
	g := newIntermittentRig(t)
	g.installed(fleetconfig.Component, "s1", 1)
	g.release("1.0", 1)
	next := g.settings("s2", 2)
	err := g.apply(g.startOf("1.0", func(p *Plan, _ *Extract) { p.IncludeSettings(next, manifest.Ref{}) }))
	require.ErrorIs(t, err, ErrStale)
}

func TestTheLeaderLogsAFailureOfCarriedSettings(t *testing.T) {
	g := startedPair(t)
	canary := members(g.state.Rollout.Open)[0]
	sealed := g.health(canary, func(h *member.Health) {
		h.Component, h.Release, h.Phase, h.Result = fleetconfig.Component, g.releases["s2"].Digest(), member.Reverted, member.Failed
	})
	require.NoError(t, g.observe(g.commits(1, canary)...)) // the program's later report must not hide it
	h, _, err := member.OpenHealth(sealed, swarmID, g.state.robotKey)
	require.NoError(t, err)
	require.True(t, g.state.Lacks(h))

	leader, now := NewController(), time.Unix(g.now, 0)
	leader.Step(now, StateChanged{State: g.state.Clone()})
	leader.Step(now, Reported{Health: h, Sealed: sealed})
	require.NoError(t, g.observe(leader.inbox.selectReports(g.state, g.now)...))
	require.False(t, g.state.Lacks(h))
	require.Equal(t, order.RollingOff, g.state.Rollout.Status)
}

func TestStatusNamesTheCarriedSettings(t *testing.T) {
	s := startedPair(t).state
	require.Contains(t, ExplainPlanned(s.Order(), nil, &s.Rollout.Plan), "(app 1.1 with settings version s2)")
	require.Contains(t, ExplainPlanned(s.Order(), nil, &Plan{}), "(app 1.1)")
}
