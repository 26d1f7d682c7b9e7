package invariant

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
)

func TestOffersAllowOnlyPairsThatWereRolledOut(t *testing.T) {
	ref := func(version string, counter uint64) manifest.Ref {
		return manifest.Ref{Version: version, Counter: counter, Digest: manifest.Sum([]byte(version))}
	}
	r1, r2, s1, s2 := ref("r1", 1), ref("r2", 2), ref("s1", 1), ref("s2", 2)
	c := New(Config{})
	open := func(component string, release, carried manifest.Ref, robot int) *order.Rollout {
		plan := manifest.Sum([]byte(release.Version + carried.Version))
		c.plans[plan] = &signedPlan{plan: &rollout.Plan{Settings: carried}}
		return &order.Rollout{Plan: plan, Component: component, Release: release, Status: order.Running, Opened: member.Set{}.With(robot)}
	}
	app, settings, joint := open("app", r2, manifest.Ref{}, 1), open(fleetconfig.Component, s2, manifest.Ref{}, 1), open("app", r2, s2, 1)
	for name, tc := range map[string]struct {
		rollouts []*order.Rollout
		blocked  []manifest.Digest
		want     []string
	}{
		"no rollout":            {want: []string{"r1 s1"}},
		"a release":             {rollouts: []*order.Rollout{app}, want: []string{"r1 s1", "r2 s1"}},
		"another robot's batch": {rollouts: []*order.Rollout{open("app", r2, s2, 2)}, want: []string{"r1 s1"}},
		"concurrent rollouts":   {rollouts: []*order.Rollout{app, settings}, want: []string{"r1 s1", "r1 s2", "r2 s1", "r2 s2"}},
		"a blocked release":     {rollouts: []*order.Rollout{app, settings}, blocked: []manifest.Digest{r2.Digest}, want: []string{"r1 s1", "r1 s2"}},
		"a joint rollout":       {rollouts: []*order.Rollout{joint}, want: []string{"r1 s1", "r2 s2"}},
		"another program's":     {rollouts: []*order.Rollout{open("nav", ref("n2", 2), s2, 1)}, want: []string{"r1 s1", "r1 s2"}},
	} {
		o := &order.Order{Components: []order.Component{{Name: "app", Active: r1}, {Name: fleetconfig.Component, Active: s1}}, Quarantine: tc.blocked}
		var got []string
		for _, r := range []manifest.Ref{r1, r2} {
			for _, s := range []manifest.Ref{s1, s2} {
				if c.offersOf(o, tc.rollouts, 1).allow("app", r, s) {
					got = append(got, r.Version+" "+s.Version)
				}
			}
		}
		require.Equal(t, tc.want, got, name)
	}
}
