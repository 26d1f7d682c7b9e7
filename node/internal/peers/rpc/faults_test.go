package rpc

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/model"
)

// A repeated fault of a peer is counted each time but becomes an event only once a minute. The
// table is bounded.
func TestFaultsAreCounted(t *testing.T) {
	var f Faults
	at := time.Unix(1000, 0)
	add := func(who, kind string, after time.Duration, out bool) bool {
		return f.Add(model.PeerFaults{Member: who, Kind: kind, Last: at.Add(after), Out: out})
	}
	require.True(t, add("r01", "protocol", 0, false))
	require.False(t, add("r01", "protocol", time.Second, false))
	require.True(t, add("r01", "protocol", 2*time.Second, true), "that it is left out is news")
	require.True(t, add("r01", "stalled", 2*time.Second, false))
	require.True(t, add("r02", "protocol", 2*time.Second, false))
	require.True(t, add("r01", "protocol", 70*time.Second, true))
	require.EqualValues(t, 4, f.List()[0].Count)
	for i := range 2 * maxFaults {
		add(strconv.Itoa(i), "flood", 0, false)
	}
	require.Len(t, f.List(), maxFaults)
}

func TestAFloodIsAttributedToTheMemberIfItsKeyIsKnown(t *testing.T) {
	f := Faults{Cluster: clustertest.Mixed(t), History: clustertest.History(t)}
	f.LimitReached(clustertest.Robot, "192.0.2.1", "too many streams")
	f.LimitReached(envelope.Key{}, "192.0.2.1", "too many connections")
	require.Equal(t, []string{"robot", "192.0.2.1"}, lists.Map(f.List(), func(p model.PeerFaults) string { return p.Member }))
}
