package freeze

import (
	"crypto/ed25519"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node/internal/machine/statedir"
)

// Every former member knows the encryption key, so only the signature identifies the sender.
func TestAMessageNeedsItsSendersSignature(t *testing.T) {
	aead, err := cipherOf(statedir.Membership{Swarm: "orchard"})
	require.NoError(t, err)
	s := &Swarm{key: ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), aead: aead}
	plain, err := aead.Open(nil, nil, s.seal(message{Counter: 7}), nil)
	require.NoError(t, err)
	require.NotNil(t, s.unseal(aead.Seal(nil, nil, plain, nil)))
	require.Nil(t, s.unseal(plain), "not encrypted")
	require.Nil(t, s.unseal(aead.Seal(nil, nil, plain[:10], nil)), "truncated")
	plain[0]++
	require.Nil(t, s.unseal(aead.Seal(nil, nil, plain, nil)), "wrong signature")
}
