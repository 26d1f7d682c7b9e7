package artifacts

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/schedule"
)

func TestSendSlotIsHeldUntilThePieceIsAcknowledged(t *testing.T) {
	v := server{x: &Exchange{}}
	ended := map[uint32]int{}
	await := func(piece uint32) { v.awaitAck(unackedPiece{piece: piece, end: func() { ended[piece]++ }}) }
	await(3)
	await(7)
	require.Empty(t, ended)
	v.ackPieces([]uint32{5, 7})
	require.Equal(t, map[uint32]int{7: 1}, ended)
	await(8)
	v.ackPieces([]uint32{7}) // acknowledged twice
	require.Equal(t, map[uint32]int{7: 1}, ended)
	v.releaseSlots()
	require.Equal(t, map[uint32]int{3: 1, 7: 1, 8: 1}, ended)
}

func TestPeerThatNeverAcknowledgesHoldsFewSendSlots(t *testing.T) {
	v := server{x: &Exchange{}}
	ended := 0
	for piece := range uint32(10) {
		v.awaitAck(unackedPiece{piece: piece, end: func() { ended++ }})
	}
	require.Equal(t, 10-schedule.PerPeer, ended)
	v.ackPieces([]uint32{0})
	v.awaitAck(unackedPiece{piece: 10, end: func() { t.Error("it has said so by now") }})
}
