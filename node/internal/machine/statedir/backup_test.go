package statedir

import (
	"math"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
)

func member3(t *testing.T) (Dir, Membership) {
	d := Dir(t.TempDir())
	m := Membership{Format: 1, Swarm: "orchard-3", Index: 3, ID: "r03"}
	require.NoError(t, d.SaveMembership(m))
	_, err := d.Key()
	require.NoError(t, err)
	return d, m
}

// A damaged identity file is restored from its backup.
func TestDamagedIdentityIsRestoredFromItsBackup(t *testing.T) {
	for _, name := range []string{"key", "membership", "key.copy", "membership.copy"} {
		for damage, do := range map[string]func(string) error{
			"rotten": func(path string) error { return os.WriteFile(path, []byte("rotten"), 0o600) },
			"empty":  func(path string) error { return os.Truncate(path, 0) },
			"gone":   os.Remove,
		} {
			t.Run(name+" "+damage, func(t *testing.T) {
				d, m := member3(t)
				key, err := d.Key()
				require.NoError(t, err)
				require.NoError(t, do(d.Path(name)))
				for range 2 {
					got, err := d.Membership()
					require.NoError(t, err)
					require.Equal(t, m, got)
					same, err := d.Key()
					require.NoError(t, err)
					require.Equal(t, key, same)
					_, err = d.Repair()
					require.NoError(t, err)
					require.True(t, d.matchesBackup("key") && d.matchesBackup("membership"))
				}
			})
		}
	}
}

func TestIdentityWithoutAValidCopyIsLost(t *testing.T) {
	d, _ := member3(t)
	for _, name := range []string{"key", "key.copy"} {
		require.NoError(t, os.WriteFile(d.Path(name), []byte("rotten"), 0o600))
	}
	_, err := d.Key()
	require.ErrorIs(t, err, ErrDamaged)

	// If a user has deleted the identity, no backup restores it, including those of an earlier
	// identity.
	d, _ = member3(t)
	require.NoError(t, os.Remove(d.Path("key")))
	require.NoError(t, os.Remove(d.Path("membership")))
	_, err = d.Membership()
	require.ErrorIs(t, err, ErrNotJoined)
	fresh, err := os.ReadFile(d.Path("key.copy"))
	require.NoError(t, err)
	other, _ := member3(t)
	data, err := os.ReadFile(other.Path("key"))
	require.NoError(t, err)
	require.NotEqual(t, fresh, data)
	require.NoError(t, os.WriteFile(d.Path("key"), data, 0o600))
	_, err = d.Membership()
	require.ErrorIs(t, err, ErrNotJoined)
}

// A temporarily wrong clock cannot exhaust the remaining boot numbers.
func TestBootNumberIncreasesDespiteAWrongClock(t *testing.T) {
	d := Dir(t.TempDir())
	now := time.Date(2026, 12, 21, 0, 0, 0, 0, time.UTC)
	last := uint64(0)
	for _, at := range []time.Time{now, now, time.Date(2106, 2, 8, 0, 0, 0, 0, time.UTC), now, time.Date(2060, 1, 1, 0, 0, 0, 0, time.UTC), now, time.Date(1970, 1, 1, 0, 0, 0, 0, time.UTC), time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC), now} {
		n, err := d.NextBoot(at)
		require.NoError(t, err)
		require.Greater(t, n, last)
		require.Less(t, n, uint64(maxBootFromClock+100), "%s", at)
		last = n
	}
	// A value written by an earlier version does not overflow.
	require.NoError(t, Save(d.Path("boots"), uint64(math.MaxUint32)+7))
	n, err := d.NextBoot(now)
	require.NoError(t, err)
	require.Equal(t, uint64(math.MaxUint32), n)
}

func TestReadKeyReportsAMissingKey(t *testing.T) {
	_, err := Dir(t.TempDir()).ReadKey()
	require.ErrorIs(t, err, os.ErrNotExist)
}

func TestDamagedGenesisIsRestoredFromItsBackup(t *testing.T) {
	d := Dir(t.TempDir())
	got, err := d.Genesis()
	require.NoError(t, err)
	require.Nil(t, got)

	genesis := envelope.New(envelope.Genesis, 1, "orchard-3", 1).Encode()
	require.NoError(t, d.SaveGenesis(genesis))
	rot := func(name string) { require.NoError(t, os.WriteFile(d.Path(name), []byte("rotten"), 0o600)) }
	remove := func(name string) { require.NoError(t, os.Remove(d.Path(name))) }
	for _, damage := range []func(string){rot, remove} {
		for _, name := range []string{"genesis", "genesis.copy", "genesis"} {
			damage(name)
			got, err := d.Genesis()
			require.NoError(t, err)
			require.Equal(t, genesis, got)
		}
	}
	rot("genesis")
	rot("genesis.copy")
	_, err = d.Genesis()
	require.Error(t, err)
}
