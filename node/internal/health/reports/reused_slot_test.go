package reports

import (
	"crypto/ed25519"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/gossip/member"
)

// A robot without a clock starts with lower sequence numbers than the revoked member whose index it has.
func TestANewMemberInheritsNoReports(t *testing.T) {
	table := NewTable()
	merge := func(key ed25519.PrivateKey, boot uint64, result member.Result) bool {
		h := &member.Health{Format: member.HealthFormat, Robot: 3, Boot: boot, Sequence: boot << 32, Component: "app", Result: result}
		return table.Merge(h, h.Seal("orchard").Sign(key).Encode())
	}
	_, revoked, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	_, next, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)

	require.True(t, merge(revoked, 900, member.Failed))
	require.False(t, merge(revoked, 1, member.Good), "an earlier boot of the same member")
	require.True(t, merge(next, 1, member.Good))
	require.Len(t, table.All(), 1)
	_, failed := table.Failure(3, "app")
	require.False(t, failed)
}
