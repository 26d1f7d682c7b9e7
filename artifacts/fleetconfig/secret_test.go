package fleetconfig

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/gossip/member"
)

func secret(t *testing.T, value string, scope Scope) Entry {
	s, err := NewSecret(value, []envelope.Key{envelope.KeyOf(keyOf("co-owner")), envelope.KeyOf(keyOf("owner"))})
	require.NoError(t, err)
	return Entry{Name: "PASSWORD", Secret: s, Scope: scope}
}

func TestOnlyUsersAndOwnersCanOpenASecret(t *testing.T) {
	source := []Entry{secret(t, "hunter2-north", north), secret(t, "hunter2-r2", Scope{Robot: "r2"})}
	d := released(t, fleet(), nil, source...)
	for _, reader := range []string{"r1", "owner", "co-owner"} {
		value, err := d.Entries[0].Secret.Open(keyOf(reader))
		require.NoError(t, err)
		require.Equal(t, "hunter2-north", value)
	}
	for _, other := range []string{"r2", "r3"} { // r2 has the label, but a value of its own
		_, err := d.Entries[0].Secret.Open(keyOf(other))
		require.ErrorIs(t, err, ErrNotRecipient)
	}
	require.NotContains(t, string(d.Entries[0].Secret.ForRobots)+string(d.Entries[0].Secret.ForOwners), "hunter2")
	require.Empty(t, source[0].Secret.ForRobots, "sealing leaves the caller's entries alone")

	sealed := d.Entries[0].Secret.ForRobots
	sealed[len(sealed)-1] ^= 1
	_, err := d.Entries[0].Secret.Open(keyOf("r1"))
	require.ErrorContains(t, err, "damaged")
}

func TestSecretsThatCannotBeReleased(t *testing.T) {
	_, err := NewSecret("\xff", []envelope.Key{envelope.KeyOf(keyOf("owner"))})
	require.ErrorContains(t, err, "base64")

	d, err := New([]Entry{secret(t, "x", Scope{})}, fleet())
	require.NoError(t, err)
	_, err = d.Encode()
	require.ErrorContains(t, err, "not sealed")
	require.ErrorIs(t, d.Seal(func(s *Secret) (string, error) { return s.Open(keyOf("operator")) }), ErrNotRecipient)
}

func TestStaleSecrets(t *testing.T) {
	robots, password := fleet(), secret(t, "x", north)
	first := released(t, robots, nil, password)
	require.Empty(t, first.StaleSecrets(robots))

	// r1 is replaced, r3 moves to the site, and r4 joins elsewhere.
	robots[0].Key = envelope.KeyOf(keyOf("new r1"))
	robots[2].Labels["site"] = "north"
	robots = append(robots, robot(3, "r4", "south", "mk1"))
	require.Equal(t, []StaleSecret{{Entry: &first.Entries[0], Missing: []string{"r1", "r3"}, Exposed: []string{"r1"}}}, first.StaleSecrets(robots))

	resealed := released(t, robots, first, password)
	require.Equal(t, []string{"0 /PASSWORD ->secret", "2 /PASSWORD ->secret"}, describe(Changes(first, resealed, robots)))
	require.Equal(t, []StaleSecret{{Entry: &resealed.Entries[0], Exposed: []string{"r1"}}}, resealed.StaleSecrets(robots), "sealing does not undo the exposure")

	rotated := released(t, robots, resealed, secret(t, "y", north))
	require.Len(t, Changes(resealed, rotated, robots), 3)
	require.Empty(t, rotated.StaleSecrets(robots))
	require.Empty(t, rotated.StaleSecrets([]member.Member{robots[0], robots[1], robots[2]}), "r4 never had the secret")
}
