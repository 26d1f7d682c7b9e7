package statecopy

import (
	"context"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// The copy may be the only record of the open rollouts, until the new voters have received them.
func TestOnlyACompleteStateReplacesTheCopy(t *testing.T) {
	c := &Copy{Cluster: clustertest.State(t, &verified.View{}), Log: clustertest.Log}
	first := rollout.NewState(&order.Genesis{Order: order.Order{
		Swarm: "s", Generation: 1, Level: rollout.IntermittentLevel,
		Electorate: order.Electorate{Version: 1, Voters: []order.Voter{{Key: envelope.Key{1}, Server: "r0"}}},
	}}, manifest.Digest{1}, manifest.Digest{2})
	require.NoError(t, c.store(first, nil))

	waiting := first.Clone()
	waiting.Generation, waiting.Inheritance = 2, &rollout.Inheritance{}
	require.NoError(t, c.store(waiting, nil))
	require.ErrorIs(t, c.store(nil, errMissing), errMissing)
	require.Same(t, first, c.State())
	stored, err := os.ReadFile(c.Cluster.Dir.Path(file))
	require.NoError(t, err)
	require.Equal(t, first.Encode(), stored)

	require.NoError(t, c.store(nil, nil))
	require.NoFileExists(t, c.Cluster.Dir.Path(file))
}

// A history without rollouts sends no state that would replace the copy.
func TestTheSelectionsOfADiscardedHistoryAreDropped(t *testing.T) {
	v := clustertest.View(7, clustertest.InStage(order.Held, order.Canary, ""))
	v.Order.Rollout = nil
	changes := 0
	c := &Copy{Cluster: clustertest.State(t, v), Log: clustertest.Log, OnSelections: func() { changes++ }}
	c.state.Store(&rollout.State{Selections: rollout.Selections{{Component: "app", Release: manifest.Ref{Counter: 2}}}})

	ctx, cancel := context.WithCancel(t.Context())
	cancel() // Run returns after one pass
	require.NoError(t, c.Run(ctx))
	require.Empty(t, c.Selections())
	require.Equal(t, 1, changes, "the robot decides again")
}

func TestWhenARobotKeepsTheStateForATakeover(t *testing.T) {
	for name, change := range map[string]func(*Copy, *verified.View){
		"few voters":     func(*Copy, *verified.View) {},
		"many voters":    func(_ *Copy, v *verified.View) { v.Electorate.Voters = make([]order.Voter, fewVoters+1) },
		"no rollout":     func(_ *Copy, v *verified.View) { v.Order.Rollout = nil },
		"no member list": func(_ *Copy, v *verified.View) { v.Roster = nil },
		"large swarm":    func(c *Copy, v *verified.View) { c.Cluster.LargeFrom = len(v.Roster.Members) },
		"metered link":   func(c *Copy, _ *verified.View) { c.Cluster.Metered.Store(true) },
	} {
		v := clustertest.View(7, clustertest.InStage(order.Held, order.Canary, ""))
		c := &Copy{Cluster: clustertest.State(t, v)}
		change(c, v)
		require.Equal(t, name == "few voters", c.keepsForTakeover(v), name)
	}
}
