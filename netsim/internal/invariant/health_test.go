package invariant

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node"
)

func TestWarnsOfARobotByItsWholeName(t *testing.T) {
	s := &node.Status{Warnings: []node.Warning{{Text: "cart-1 is only in the text", About: &node.Subject{Robots: []string{"cart-12", "cart-3"}}}}}
	require.True(t, warnsOf(s, "cart-12"))
	require.True(t, warnsOf(s, "cart-3"))
	require.False(t, warnsOf(s, "cart-1"))
	require.False(t, warnsOf(s, "cart"))
}

func TestHoldRollbackAndBlockCountAsReactions(t *testing.T) {
	for status, acted := range map[order.Status]bool{order.Running: false, order.Finished: false, order.Held: true, order.RollingOff: true, order.Reverted: true} {
		o := &order.Order{Rollout: &order.Rollout{Release: fresh, Status: status}}
		require.Equal(t, acted, actedOn(o, fresh), status)
		require.False(t, actedOn(o, old), "another release")
	}
	require.True(t, actedOn(&order.Order{Quarantine: []manifest.Digest{old.Digest}}, old))
}
