package selfreport

import (
	"encoding/hex"
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/gossip/member"
)

func TestMeasurementsKeepTheirWireForm(t *testing.T) {
	m := &Measurements{Peers: []Measurement{{Peer: 1, RoundTripMicros: 2, Packets: 4, Retransmitted: 3, Up: 5, Down: 6}}, Omitted: 7}
	m.Bound()
	require.Equal(t, "a300010181860102040305060207", hex.EncodeToString(m.Encode()))
}

func TestMeasurementsKeepTheBusiestPeers(t *testing.T) {
	m := &Measurements{}
	for i := range member.MaxMembers {
		m.Peers = append(m.Peers, Measurement{Peer: member.Index(i), RoundTripMicros: math.MaxUint32,
			Packets: 1<<20 + uint32(i), Retransmitted: math.MaxUint32, Up: math.MaxUint64, Down: math.MaxUint64})
	}
	m.Bound()
	got, err := ParseMeasurements(m.Encode())
	require.NoError(t, err, "the largest response fits")
	require.Equal(t, m, got)
	require.Len(t, got.Peers, MaxMeasurements)
	require.EqualValues(t, member.MaxMembers-MaxMeasurements, got.Omitted)
	require.EqualValues(t, member.MaxMembers-1, got.Peers[0].Peer)
}

func FuzzParseMeasurements(f *testing.F) {
	f.Add((&Measurements{Format: format, Peers: []Measurement{{Packets: 1, Retransmitted: 9, Up: math.MaxUint64}}}).Encode())
	f.Add((&Measurements{Format: format, Peers: make([]Measurement, 2*MaxMeasurements), Omitted: math.MaxUint16}).Encode())
	f.Fuzz(func(t *testing.T, data []byte) {
		m, err := ParseMeasurements(data)
		if err != nil {
			return
		}
		require.LessOrEqual(t, len(m.Peers), MaxMeasurements)
		require.LessOrEqual(t, int(m.Omitted), member.MaxMembers)
		for _, p := range m.Peers {
			require.LessOrEqual(t, p.Retransmitted, p.Packets)
			require.LessOrEqual(t, max(p.Up, p.Down), uint64(maxCount))
		}
	})
}
