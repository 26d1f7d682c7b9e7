package node

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/slowtest"
)

// A voter behind a firewall still responds through its relays, and is replaced nevertheless.
func TestARelayedVoterIsReplaced(t *testing.T) {
	slowtest.Skip(t)
	if testing.Short() {
		t.Skip("waits for the timeout of voters")
	}
	t.Parallel()
	s := newSteadySwarm(t, 5, "1.0.0")
	s.wait("all on 1.0.0", s.all("1.0.0"))
	lte := s.reconfigure(slices.Index(s.robots, s.voter(false)), func(c *Config) { c.Network = closedFirewall() })
	s.wait("the voter is relayed", s.relayedEverywhere(lte, true))
	s.replaced(string(lte.cluster.ID()))
	s.wait("it responds, but is not ready to vote", func() bool {
		a, err := s.op.voter.Probe(s.ctx, lte.cluster.Key())
		return err == nil && !a.Ready
	})
	require.NotContains(t, s.voters(), "op")
}
