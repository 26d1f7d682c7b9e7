package node

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/node/internal/inspect/diagnostics"
)

// Log requests must cope with a requester or a responder that behaves differently from this build.
func TestLogsBetweenMembers(t *testing.T) {
	t.Parallel()
	s := newSwarm(t, 1)
	robot := s.robots[0]
	s.wait("they hear each other", func() bool { return s.op.Status().Members.Alive == 2 && robot.Status().Members.Alive == 2 })
	laptop, r01 := robot.cluster.ReadyView().Member(s.op.cluster.Key()), s.op.cluster.ReadyView().Member(robot.cluster.Key())

	data, err := robot.rpc.CallBulk(s.ctx, laptop, diagnostics.LogsProtocol, canonical.Encode(LogsRequest{Format: 1, Lines: 5}), 1<<20)
	require.NoError(t, err)
	refusal, err := robot.rpc.Packer.Pack(canonical.Encode(Logs{Format: 1, Refusal: diagnostics.OperatorsOnly}))
	require.NoError(t, err)
	require.Equal(t, refusal, data)
	data, err = robot.rpc.CallBulk(s.ctx, laptop, diagnostics.PreserveProtocol, canonical.Encode(EvidenceRequest{Format: 1, ID: "12345678"}), 1<<20)
	require.NoError(t, err)
	require.Equal(t, canonical.Encode(EvidencePiece{Format: 1, Refusal: diagnostics.OperatorsOnly}), data)

	_, err = s.op.rpc.CallBulk(s.ctx, r01, "/starling/logs/999", nil, 1<<20)
	require.ErrorContains(t, err, "r01 runs an older version of Starling")

	page, err := s.op.Logs(s.ctx, &LogsRequest{Node: "r01"})
	require.NoError(t, err)
	require.Equal(t, "this node is embedded in an application; see that application's log", page.Logs[0].Unread)
}
