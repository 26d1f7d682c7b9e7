package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// swarmAt is the status of a swarm at a feature level, with these rollouts open.
func swarmAt(level uint, open ...node.RolloutView) *node.Status {
	return &node.Status{Order: &node.OrderView{Level: level}, Beside: open}
}

func TestWishesNeedAFeatureLevel(t *testing.T) {
	for _, w := range []wishes{{only: "site=north"}, {together: "r01"}, {inUse: true}} {
		require.Equal(t, api.Refused, problemOf(w.readBy(swarmAt(2))).Code, "%+v", w)
		require.NoError(t, w.readBy(swarmAt(3)), "%+v", w)
		require.NoError(t, w.readBy(&node.Status{}), "%+v before the swarm has started", w)
	}
	require.NoError(t, (&wishes{replace: true}).readBy(swarmAt(2)))
}

func TestAnOpenRolloutStandsInTheWay(t *testing.T) {
	for name, c := range map[string]struct {
		level     uint
		status    string
		component string
		replace   bool
		next      string // empty where the new one may start
	}{
		"same component":                 {3, "running", "app", false, "or end it with the new one: --replace"},
		"same component, replaced":       {3, "running", "app", true, ""},
		"being taken back":               {3, "reverting", "app", true, "starling rollout wait 7"},
		"another component":              {3, "running", "maps", false, ""},
		"older: same component":          {2, "running", "app", false, "starling rollout wait 7"},
		"older: same component, held":    {2, "held", "app", true, ""},
		"older: being taken back":        {2, "reverting", "app", true, "starling rollout wait 7"},
		"older: another component":       {2, "running", "maps", false, "starling rollout wait 7"},
		"older: another one is replaced": {2, "running", "maps", true, "starling rollout wait 7"},
	} {
		t.Run(name, func(t *testing.T) {
			v := &view{status: swarmAt(c.level, node.RolloutView{ID: 7, Component: "app", Status: c.status})}
			err := v.mayStart(c.component, c.replace)
			if c.next == "" {
				require.NoError(t, err)
				return
			}
			require.Equal(t, api.Refused, problemOf(err).Code)
			require.Contains(t, problemOf(err).Next, c.next)
		})
	}
}

func TestTheHistoryDoesNotTellWhichWave(t *testing.T) {
	require.Equal(t, "wave 2", stageWords(&node.RolloutView{Stage: "wave", Wave: 2}))
	require.Equal(t, "wave", stageWords(&node.RolloutView{Stage: "wave"}))
}

func TestTheHistoryDoesNotTellWhatWasBefore(t *testing.T) {
	r := &node.RolloutView{Component: "arm", Release: node.ReleaseName{Version: "2.0"}}
	require.Equal(t, "arm 2.0", releaseWords(r))
	r.Counts = &node.RolloutCounts{}
	require.Equal(t, "arm 2.0, before it nothing", releaseWords(r))
}

func TestWishesAgree(t *testing.T) {
	r := &member.Roster{Members: []member.Member{{ID: "r00"}, {ID: "r01"}, {ID: "r02"}}}
	robots := func(all ...int) (s member.Set) {
		for _, i := range all {
			s = s.With(i)
		}
		return s
	}
	w := &wishes{only: "site=north", together: "site=south"}
	require.NoError(t, w.agree(&rollout.Choice{First: robots(1), Together: robots(2)}, r))
	require.NoError(t, w.agree(&rollout.Choice{First: robots(1), Only: robots(1, 2)}, r))
	require.ErrorContains(t, w.agree(&rollout.Choice{First: robots(1), Only: robots(2)}, r), "--canary names r01, and by --only site=north they do not take part")
	require.ErrorContains(t, w.agree(&rollout.Choice{Together: robots(0, 2), Only: robots(2)}, r), "--together names r00, and")
	require.ErrorContains(t, w.agree(&rollout.Choice{First: robots(1, 2), Together: robots(2)}, r), "r02 cannot go first (--canary) and together with the last")
}
