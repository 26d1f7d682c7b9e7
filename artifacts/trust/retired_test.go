package trust

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// withoutReleaseKey returns base after the removal of the job's release key.
func withoutReleaseKey(t *testing.T, base *Set, stolen bool) *Set {
	return withKeys(t, base, ownerAndPerson, tomorrow, func(k *Keyring) {
		k.Holders[k.Release[0]], k.Release = "ci", nil
		k.RecordRemovals(base.Keyring(), stolen)
	})
}

func TestARemovedKeyIsStolenUnlessItIsRetired(t *testing.T) {
	base := withJob(t)
	key := base.ReleaseKeys()[0]
	require.False(t, base.Stolen(key))
	retired := withoutReleaseKey(t, base, false)
	require.False(t, retired.Stolen(key))
	require.Empty(t, retired.StolenSigners())
	require.Empty(t, retired.RetiredOperators(), "it could never revoke a member")
	for name, s := range map[string]*Set{
		"stolen":         withoutReleaseKey(t, base, true),
		"an older build": withKeys(t, base, ownerAndPerson, tomorrow, func(k *Keyring) { k.Release = nil }),
		"noticed later":  withKeys(t, retired, ownerAndPerson, nextWeek, func(k *Keyring) { require.True(t, k.Distrust("ci")) }),
	} {
		require.True(t, s.Stolen(key), name)
		require.Equal(t, base.ReleaseKeys(), s.StolenSigners(), name)
	}
}

// An older build reads and writes all entries as holders, and compares a draft with its own result.
func TestAnOlderBuildKeepsARetirement(t *testing.T) {
	base := withJob(t)
	retired := withoutReleaseKey(t, base, false)
	next := withKeys(t, retired, ownerAndPerson, nextWeek, func(k *Keyring) { k.Holders, k.Retired = holdersOf(retired.parts().targets), nil })
	require.Equal(t, retired.Keyring(), next.Keyring())
}

func TestATheftPrevailsInAMerge(t *testing.T) {
	base := withJob(t)
	key := base.ReleaseKeys()[0]
	unaware := withKeys(t, base, ownerAndPerson, nextWeek, func(*Keyring) {})
	retired, stolen := withoutReleaseKey(t, base, false), withoutReleaseKey(t, unaware, true)
	require.False(t, merged(t, unaware, retired, Preference{}).Stolen(key))
	require.True(t, merged(t, retired, stolen, Preference{}).Stolen(key))
	c, _ := stolen.Merge([]*Set{retired}, Preference{})
	require.Empty(t, c.Retired)
}

func TestARetiredOwnersRefusalsAreMergedButNotHerGrants(t *testing.T) {
	base := withKeys(t, withJob(t), ownerAndPerson, today, func(k *Keyring) { k.Owner.Keys = pubs("a", "former") })
	former := Signers{Owner: privs("former"), Operator: privs("op")}
	without := func(stolen bool) *Set {
		return withKeys(t, base, ownerAndPerson, nextWeek, func(k *Keyring) {
			k.Owner.Keys = pubs("a")
			k.RecordRemovals(base.Keyring(), stolen)
		})
	}
	bad := base.Releases()[1]
	withdrawn := shipped(t, amended(t, base, base.Withdrawal([]Listed{bad}, false), former, tomorrow), former, tomorrow, release("app", "1.2", 3))
	fork := withKeys(t, withdrawn, former, tomorrow, func(k *Keyring) { k.Release, k.Operator = nil, pubs("op", "job", "friend") })
	retired := without(false)
	require.True(t, retired.Supersedes(withdrawn, Preference{}))
	require.False(t, retired.Supersedes(fork, Preference{}), "it would revive the release key")
	require.False(t, fork.Supersedes(retired, Preference{}))
	for branch, releaseKeys := range map[*Set]int{withdrawn: 1, fork: 0} {
		out := merged(t, retired, branch, Preference{})
		require.True(t, out.Withdrawn(bad.Ref.Digest))
		require.Len(t, out.ReleaseKeys(), releaseKeys)
		require.Equal(t, []string{"1.0"}, versionsOf(out))
		require.ElementsMatch(t, pubs("op", "job"), out.Operator().Keys)
		_, needed := without(true).Merge([]*Set{branch}, Preference{})
		require.False(t, needed, "a thief's refusals do not count")
	}

	takeover := withKeys(t, withdrawn, former, tomorrow, func(k *Keyring) { k.Owner.Keys = pubs("former") })
	_, needed := retired.Merge([]*Set{takeover}, Preference{})
	require.False(t, needed)
}
