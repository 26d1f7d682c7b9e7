package reports

import (
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/inspect/history"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
)

// The final report of a clone makes the swarm list the original as shut down.
func TestFinalReportOfACloneIsReplacedImmediately(t *testing.T) {
	const own = 7
	for _, tt := range []struct {
		name           string
		sequence       uint64
		leaving, sends bool
	}{
		{"higher sequence number", own + 1, true, true},
		{"equal sequence number", own, true, true},
		{"already replaced", own - 1, true, false},
		{"the clone is still running", own + 1, false, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			v, key, log := clustertest.View(2, nil), clustertest.Key(1), slog.New(slog.DiscardHandler)
			v.Roster.Members[v.Self].Key = envelope.KeyOf(key)
			rs := New(Config{Cluster: clustertest.State(t, v), History: history.New(log), Log: log})
			rs.Sequence.Store(own)
			h := &member.Health{Format: member.HealthFormat, Robot: v.Self, Component: "app", Sequence: tt.sequence, Leaving: tt.leaving}
			_, err := rs.handleNewerReport(t.Context(), envelope.Key{}, h.Seal(v.Swarm).Sign(key).Encode())
			require.NoError(t, err)
			require.Equal(t, tt.sends, len(rs.sendNow) == 1)
			require.GreaterOrEqual(t, max(own, rs.newerReport.Load()), tt.sequence)
		})
	}
}
