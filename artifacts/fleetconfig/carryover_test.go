package fleetconfig

import (
	"crypto/ed25519"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/gossip/member"
)

func TestSealCarriesOverASecretThatItCannotRead(t *testing.T) {
	key := func(n byte) ed25519.PrivateKey { return ed25519.NewKeyFromSeed(append(make([]byte, 31), n)) }
	north := map[string]string{"site": "north"}
	robots := []member.Member{{ID: "r1", Key: envelope.KeyOf(key(1)), Labels: north}, {ID: "r2", Key: envelope.KeyOf(key(2))}}
	secret, err := NewSecret("hunter2", []envelope.Key{envelope.KeyOf(key(0))})
	require.NoError(t, err)
	document := func(s *Secret, robots ...member.Member) *Document {
		d, err := New([]Entry{{Name: "KEY", Secret: s, Labels: north}}, robots)
		require.NoError(t, err)
		return d
	}
	as := func(n byte) func(*Secret) (string, error) {
		return func(s *Secret) (string, error) { return s.Open(key(n)) }
	}
	first := document(secret, robots...)
	require.NoError(t, first.Seal(as(0)))

	next := document(secret, append(robots, member.Member{ID: "r3", Key: envelope.KeyOf(key(3)), Labels: north})...)
	require.ErrorIs(t, next.Seal(as(9), first), ErrNotRecipient)
	require.Equal(t, []string{"r3"}, next.OmitUnsealable(func(*Secret) bool { return false }, nil, first))
	require.NoError(t, next.Seal(as(9), nil, first))
	value, err := next.Entries[0].Secret.Open(key(1))
	require.NoError(t, err)
	require.Equal(t, "hunter2", value)

	forged, err := NewSecret("other", []envelope.Key{envelope.KeyOf(key(0))})
	require.NoError(t, err)
	forged.ID = secret.ID
	require.ErrorIs(t, document(forged, robots...).Seal(as(9), first), ErrNotRecipient)
	robots[1].Labels = north
	require.ErrorIs(t, document(secret, robots...).Seal(as(9), first), ErrNotRecipient, "r2 cannot decrypt the earlier ciphertext")
}
