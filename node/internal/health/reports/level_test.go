package reports

import (
	"math"
	"math/bits"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
)

func TestReportsThat32BitVotersCannotDecodeAreRejected(t *testing.T) {
	if bits.UintSize == 32 {
		t.Skip("a 32-bit build cannot create such a report")
	}
	v, key := clustertest.View(2, nil), clustertest.Key(1)
	v.Roster.Members[1].Key = envelope.KeyOf(key)
	rs := New(Config{Cluster: clustertest.State(t, v), Health: NewTable()})
	h := &member.Health{Format: member.HealthFormat, Robot: 1, Component: "app", Level: math.MaxUint32}
	_, err := openReport(v, h.Seal(v.Swarm).Sign(key).Encode())
	require.NoError(t, err)

	h.Level++
	sealed := h.Seal(v.Swarm).Sign(key).Encode()
	_, err = rs.handleReport(t.Context(), envelope.KeyOf(key), sealed)
	require.ErrorIs(t, err, member.ErrInvalid)
	_, err = rs.handleReports(t.Context(), envelope.KeyOf(key), (&Message{Format: Format, Sealed: [][]byte{sealed}}).Encode())
	require.ErrorIs(t, err, member.ErrInvalid)
}
