package terms

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

func TestParse(t *testing.T) {
	for p := range member.Phase(member.Phases) {
		require.Equal(t, p, Parse[member.Phase](p.String()))
	}
	require.Equal(t, order.Superseded, Parse[order.Status]("superseded"))
	require.Greater(t, Parse[order.Status](""), order.Superseded)
	require.Greater(t, Parse[member.Role]("drone"), member.Base)
	require.Greater(t, Parse[member.Result](""), member.Failed)
}

func TestUnknownValuesAreDisplayedUnchanged(t *testing.T) {
	require.Equal(t, "rolled back", Status("reverted"))
	require.Equal(t, "parked", Status("parked"))
	require.Equal(t, "wave 2", Stage("wave", 2))
	require.Equal(t, "wave", Stage("wave", 0))
}
