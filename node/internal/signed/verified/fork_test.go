package verified

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/join"
)

// Forked follows a roster's ancestors through the stored documents, and afterwards uses its cache.
func TestForkedFollowsTheRostersAncestors(t *testing.T) {
	dir := t.TempDir()
	d := NewDocuments(dir)
	line := func(swarm string, length int, after order.RosterRef) (all []order.RosterRef, last *member.Roster) {
		for range length {
			last = &member.Roster{Format: member.RosterFormat, Swarm: swarm, Epoch: after.Epoch + 1, Previous: after.Digest}
			e := envelope.New(envelope.Roster, member.RosterFormat, envelope.SwarmScope(swarm), last)
			_, err := d.Put(join.RosterDocument, e.Encode())
			require.NoError(t, err)
			after = order.RosterRef{Epoch: last.Epoch, Digest: e.Digest()}
			all = append(all, after)
		}
		return all, last
	}
	ours, last := line("orchard", 20, order.RosterRef{})
	others, _ := line("vineyard", 20, ours[4])
	for range 2 {
		require.False(t, d.Forked(last, ours[19], ours[3]))
		require.True(t, d.Forked(last, ours[19], others[0]))
		require.False(t, d.Forked(nil, others[19], ours[4]))
		require.True(t, d.Forked(nil, others[19], ours[5]))
		require.True(t, d.DescendsFrom(last, ours[19], ours[3]))
		require.False(t, d.DescendsFrom(last, ours[19], others[0]))
		require.False(t, d.DescendsFrom(last, ours[19], ours[19]))
		require.NoError(t, os.RemoveAll(dir)) // the second pass runs without the documents
	}
	require.False(t, NewDocuments(dir).Forked(last, ours[19], others[0]), "who does not know says nothing")
	require.False(t, NewDocuments(dir).DescendsFrom(last, ours[19], ours[3]), "nor this")
}
