package diagnostics

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/node/audit"
	"github.com/starling-swarm/starling/node/internal/inspect/logs"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/model"
)

// The Records have no sources here, so the requests must be refused before anything is read.
func TestLogsEvidenceAndAuditRecordsAreOnlyForPersons(t *testing.T) {
	rd := &Records{Cluster: clustertest.Mixed(t), RPC: &rpc.Client{}}
	for _, peer := range []envelope.Key{clustertest.Job, clustertest.Base, clustertest.Robot, clustertest.Revoked} {
		packed, err := rd.handleLogs(t.Context(), peer, nil)
		require.NoError(t, err)
		data, err := rd.RPC.Packer.Unpack(packed, logs.MaxResponseBytes)
		require.NoError(t, err)
		require.Equal(t, canonical.Encode(&model.Logs{Format: logs.Format, Refusal: OperatorsOnly}), data)

		piece, err := rd.handleEvidence(t.Context(), peer, &model.EvidenceRequest{})
		require.NoError(t, err)
		require.Equal(t, OperatorsOnly, piece.Refusal)

		page, err := rd.handleAudit(t.Context(), peer, &audit.Request{})
		require.NoError(t, err)
		require.Contains(t, page.Refusal, "only an operator's node")
	}
}

func TestOnlyOperatorsMayInspectTheFileSystem(t *testing.T) {
	p := &Packages{ip: &Inspector{}}
	p.ip.Cluster = clustertest.Mixed(t)
	clustertest.RequireOnly(t, func(peer envelope.Key) bool {
		_, err := p.handle(t.Context(), peer, &packagesRequest{Record: []byte("invalid")})
		return !errors.Is(err, nodeerr.ErrStranger)
	}, clustertest.Person, clustertest.Job)
}
