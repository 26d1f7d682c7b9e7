package operator

import (
	"context"
	"crypto/ed25519"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/halt"
)

func TestFreezeNeedsNoLocalNode(t *testing.T) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	var sent []byte
	v := &Operator{Keys: StaticKey(key)}
	_, err := v.Freeze(t.Context(), FreezeRequest{Reason: "smoke", Swarm: "s", Send: func(_ context.Context, token []byte) (*node.Halting, error) {
		sent = token
		return &node.Halting{}, nil
	}})
	require.NoError(t, err)

	token, err := halt.Open(sent, "s", order.Roles{Estop: envelope.Only(envelope.KeyOf(key))})
	require.NoError(t, err)
	require.True(t, token.Halted)
	require.Equal(t, "smoke", token.Reason)
}

func TestFreezeRejectsALongReason(t *testing.T) {
	v := &Operator{Keys: StaticKey(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)))}
	freeze := func(n int) error {
		_, err := v.Freeze(t.Context(), FreezeRequest{Reason: strings.Repeat("x", n), Swarm: "s", Send: func(context.Context, []byte) (*node.Halting, error) {
			return &node.Halting{}, nil
		}})
		return err
	}
	require.ErrorContains(t, freeze(2000), "the reason has 2000 bytes, the limit is 100")
	require.ErrorContains(t, freeze(101), "the reason has 101 bytes")
	require.NoError(t, freeze(100))
}
