package statecopy

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
)

func TestOnlyACertifiedStateIsAccepted(t *testing.T) {
	g := &order.Genesis{Order: order.Order{
		Swarm: "s", Generation: 1, Level: rollout.IntermittentLevel,
		Electorate: order.Electorate{Version: 1, Voters: []order.Voter{{Key: envelope.Key{1}, Server: "r0"}}},
	}}
	s := rollout.NewState(g, manifest.Digest{1}, manifest.Digest{2})
	cert := &order.Certificate{Statement: s.Statement()}
	send := func(state []byte) *response { return &response{Format: format, State: state} }

	got, _, err := openResponse(send(s.Encode()), cert, false)
	require.NoError(t, err)
	require.Equal(t, s.Digest(), got.Digest())

	s.Selections = rollout.Selections{{Component: "app", Release: manifest.Ref{Version: "2", Counter: 2}, Robots: member.Set{1}}}
	_, _, err = openResponse(send(s.Encode()), cert, true)
	require.ErrorIs(t, err, errForged, "a voter has added a selection")
	_, _, err = openResponse(send(nil), cert, false)
	require.ErrorIs(t, err, errForged)
}
