package diagnostics

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/inspect/logs"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/model"
)

// olderMember supports only LogsProtocol, and responds with the request.
type olderMember struct{}

func (olderMember) CallBulk(_ context.Context, _ *member.Member, protocol string, request []byte, _ int) ([]byte, error) {
	if protocol != LogsProtocol {
		return nil, nodeerr.ErrNotSpoken
	}
	return request, nil
}

func TestOlderMemberGetsTheRequestWithoutTheRelease(t *testing.T) {
	got, err := requestLogs(t.Context(), olderMember{}, nil, model.LogsRequest{Component: "app", Release: manifest.Digest{1}})
	require.NoError(t, err)
	require.Equal(t, canonical.Encode(model.LogsRequest{Format: logs.Format, Component: "app"}), got)
}

func TestShortRequestForLogsIsRefused(t *testing.T) {
	_, err := new(Records).handleReleaseLogs(t.Context(), envelope.Key{}, make([]byte, manifest.DigestBytes-1))
	require.Error(t, err)
}
