package envelope_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
)

func TestSignWithEqualsSign(t *testing.T) {
	fresh := func() *envelope.Envelope {
		return envelope.New(envelope.Roster, 1, envelope.SwarmScope("orchard"), "body")
	}
	e := fresh()
	for _, n := range []byte{2, 1, 2} {
		require.NoError(t, e.SignWith(key(n)))
	}
	require.Equal(t, fresh().Sign(key(1)).Sign(key(2)).Encode(), e.Encode())

	other, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	require.ErrorContains(t, e.SignWith(other), "expected an Ed25519 key")
}
