package netsim

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/netsim/scenario"
)

func TestAShipWhoseAnswerWasLostKnowsItsRollout(t *testing.T) {
	showing := func(plan byte) *order.Order {
		return &order.Order{Rollout: &order.Rollout{Plan: manifest.Digest{plan}}}
	}
	var u unansweredStarts
	first, second := &scenario.Ship{}, &scenario.Ship{}
	u.note(first, manifest.Digest{1}, &order.Order{})
	u.note(first, manifest.Digest{2}, &order.Order{})
	require.False(t, u.began(first, nil))
	require.True(t, u.began(first, showing(1)), "of any try")
	require.False(t, u.began(first, showing(3)), "somebody else's")
	u.note(second, manifest.Digest{1}, showing(1))
	require.False(t, u.began(second, showing(1)), "it ran before this step")
}
