package node

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/health/reports"
)

// A robot that sends false or replayed reports cannot make a voter forward more reports than an
// honest robot can.
func TestVoterForwardsOnlyNewReports(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	s := newSwarm(t, 4, "1.0.0")
	s.wait("1.0.0", s.all("1.0.0"))
	liar, voter := s.robots[0], s.robots[1]
	said := &reports.Message{Format: reports.Format}
	for i := range reports.MaxTogether {
		h := member.Health{Format: member.HealthFormat, Robot: liar.cluster.ReadyView().Self, Sequence: 1<<60 + uint64(i), Component: fmt.Sprintf("part%d", i)}
		said.Sealed = append(said.Sealed, h.Seal(liar.cluster.ReadyView().Swarm).Sign(liar.cluster.PrivateKey).Encode())
	}
	_, err := voter.rpc.Dispatch(s.ctx, liar.cluster.Key(), reports.BatchProtocol, said.Encode())
	require.NoError(t, err)
	passed := 0
	for _, r := range voter.reports.Relay.Take() {
		passed += len(r.Sealed)
	}
	require.Less(t, passed, member.MaxComponents, "one is app")
	_, err = voter.rpc.Dispatch(s.ctx, liar.cluster.Key(), reports.BatchProtocol, said.Encode())
	require.NoError(t, err)
	require.Empty(t, voter.reports.Relay.Take(), "all that was said before")
	_, err = voter.rpc.Dispatch(s.ctx, s.robots[2].cluster.Key(), reports.BatchProtocol, said.Encode())
	require.NoError(t, err)
	require.Empty(t, voter.reports.Relay.Take(), "and by another")

	h := member.Health{Format: member.HealthFormat, Robot: 77, Sequence: 1, Component: "app"}
	said.Sealed = [][]byte{h.Seal(liar.cluster.ReadyView().Swarm).Sign(liar.cluster.PrivateKey).Encode()}
	_, err = voter.rpc.Dispatch(s.ctx, liar.cluster.Key(), reports.BatchProtocol, said.Encode())
	require.ErrorContains(t, err, "unknown member 77")
	h.Robot = s.robots[2].cluster.ReadyView().Self
	said.Sealed = [][]byte{h.Seal(liar.cluster.ReadyView().Swarm).Sign(liar.cluster.PrivateKey).Encode()}
	_, err = voter.rpc.Dispatch(s.ctx, liar.cluster.Key(), reports.BatchProtocol, said.Encode())
	require.Error(t, err, "nobody speaks for another")
}
