package trust

import (
	"bytes"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/slowtest"
)

// Metadata signed by a clock set to 2060 is re-signed with the correct time. Robots that have the
// misdated metadata accept the new one.
func TestRedateCorrectsMetadataFromTheFuture(t *testing.T) {
	y2060 := time.Date(2060, 1, 1, 0, 0, 0, 0, time.UTC)
	wrongRoot, err := Init(pubs("own"), 1, pubs("op"), soloKeys, y2060)
	require.NoError(t, err)
	for name, c := range map[string]struct {
		b     *Bundle
		roots int
	}{
		"a release": {publish(t, initSolo(t), y2060, release("app", "1.0", 1)), 1},
		"the root":  {publish(t, wrongRoot, y2060, release("app", "1.0", 1)), 2},
	} {
		t.Run(name, func(t *testing.T) {
			wrong := open(t, c.b, nil)
			require.Equal(t, y2060, wrong.SignedAt())
			_, err := Redate(c.b, Signers{Operator: soloKeys.Operator}, day1)
			require.ErrorIs(t, err, ErrSigner, "the owner's key is needed")

			b, err := Redate(c.b, soloKeys, day1)
			require.NoError(t, err)
			require.Len(t, b.Roots, c.roots)
			s := open(t, b, c.b)
			require.Equal(t, day1, s.SignedAt())
			require.Equal(t, wrong.Releases(), s.Releases())
			require.Equal(t, wrong.Roles(), s.Roles())
			require.False(t, s.Expired(day2))
			next := open(t, publish(t, b, day2, release("app", "1.1", 2)), b)
			require.Equal(t, day2, next.SignedAt(), "and time goes on from there")

			again, err := Redate(b, soloKeys, day2)
			require.NoError(t, err)
			require.Equal(t, b, again, "nothing is from the future any more")
		})
	}
}

// The operator key renews for a month. The parts that the owner signs have their own expiry.
func TestOwnerExpires(t *testing.T) {
	b := initSolo(t)
	s := open(t, b, nil)
	require.Equal(t, day0.Add(operatorLifetime), s.Expires())
	require.Equal(t, day0.Add(ownerLifetime), s.OwnerExpires())
	late := day0.Add(ownerLifetime - time.Hour)
	b, err := Renew(b, soloKeys, late)
	require.NoError(t, err)
	require.Equal(t, day0.Add(ownerLifetime), open(t, b, nil).Expires())
	b, err = RotateRoot(b, RootChange{}, soloKeys, late)
	require.NoError(t, err)
	require.Equal(t, late.Add(ownerLifetime), open(t, b, nil).OwnerExpires())
}

func TestBackupFile(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	secret := []byte("orchard.abc and two keys")
	file, err := SealBackup(secret, []byte("battery staple"))
	require.NoError(t, err)
	require.True(t, IsBackup(file))
	require.NotContains(t, string(file), "orchard")
	got, err := OpenBackup(file, []byte("battery staple"))
	require.NoError(t, err)
	require.Equal(t, secret, got)
	_, err = OpenBackup(file, []byte("correct horse"))
	require.ErrorIs(t, err, ErrPassphrase)
	_, err = OpenBackup(file[:len(file)/2], []byte("battery staple"))
	require.ErrorIs(t, err, ErrBackup)
	_, err = OpenBackup(bytes.Replace(file, []byte(`"format":1`), []byte(`"format":2`), 1), []byte("battery staple"))
	require.ErrorIs(t, err, canonical.ErrFuture)
	_, err = SealBackup(secret, nil)
	require.ErrorIs(t, err, ErrPassphrase)
	key, err := SealKey(key("own"), RoleOwner, []byte("battery staple"))
	require.NoError(t, err)
	require.False(t, IsBackup(key))
}
