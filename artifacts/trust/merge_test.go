package trust

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// These dates are later than those of withJob.
var today, tomorrow, nextWeek = day0.AddDate(20, 0, 0), day0.AddDate(20, 0, 1), day0.AddDate(20, 0, 7)

// withKeys returns base after an owner's change of keys.
func withKeys(t *testing.T, base *Set, by Signers, now time.Time, edit func(*Keyring)) *Set {
	c := Change{Keyring: base.Keyring(), RenewRoot: true}
	edit(&c.Keyring)
	return amended(t, base, c, by, now)
}

// merged signs the merge, and checks that the holders of both sides accept it as complete.
func merged(t *testing.T, current, branch *Set, p Preference) *Set {
	t.Helper()
	c, needed := current.Merge([]*Set{branch}, p)
	require.True(t, needed)
	out := amended(t, current, c, ownerAndPerson, nextWeek.Add(time.Hour))
	for _, side := range []*Set{current, branch} {
		require.True(t, out.Supersedes(side, p))
		require.False(t, side.Supersedes(out, p))
		_, needed = out.Merge([]*Set{side}, p)
		require.False(t, needed)
	}
	return out
}

func versionsOf(s *Set) (all []string) {
	for _, l := range s.Releases() {
		all = append(all, l.Ref.Version)
	}
	return all
}

func TestAncestorsNeitherWinNorNeedAMerge(t *testing.T) {
	history := []*Set{withJob(t)}
	for _, next := range []func(*Set) *Set{
		func(s *Set) *Set {
			return shipped(t, s, ciSecrets, tomorrow, release("app", "1.2", 3), release("app", "9", 1<<40))
		},
		func(s *Set) *Set {
			return amended(t, s, Change{Keyring: s.Keyring(), Remove: s.Releases()[:1]}, ownerAndPerson, tomorrow)
		},
		func(s *Set) *Set {
			return amended(t, s, s.Withdrawal(s.Releases()[2:], true), ownerAndPerson, tomorrow)
		},
		func(s *Set) *Set {
			return withKeys(t, s, ownerAndPerson, tomorrow, func(k *Keyring) { k.Release = nil })
		},
		func(s *Set) *Set {
			return withKeys(t, s, ownerAndPerson, tomorrow, func(k *Keyring) { k.Release = pubs("ci") })
		},
	} {
		s := next(history[len(history)-1])
		for _, old := range history {
			p := Preference{Named: old.Ref().Digest}
			require.True(t, s.Supersedes(old, p))
			require.False(t, old.Supersedes(s, p))
			_, needed := s.Merge([]*Set{old}, p)
			require.False(t, needed)
		}
		history = append(history, s)
	}
}

func TestTheOrderDecidesBetweenEqualVersions(t *testing.T) {
	base := withJob(t)
	used := release("app", "1.2", 3)
	ours, theirs := shipped(t, base, ownerAndPerson, tomorrow, used), shipped(t, base, ownerAndPerson, tomorrow, release("app", "1.3", 3))
	p := Preference{InUse: []manifest.Digest{used.Digest()}}
	require.True(t, ours.Supersedes(theirs, p))
	require.False(t, theirs.Supersedes(ours, p))
	_, needed := ours.Merge([]*Set{theirs}, p)
	require.False(t, needed, "the other release has the same counter")

	renewed, err := RenewAbove(ours.Bundle(), theirs.Ref().Timestamp+5, ownerAndPerson, nextWeek)
	require.NoError(t, err)
	require.Equal(t, theirs.Ref().Timestamp+6, open(t, renewed, theirs.Bundle()).Ref().Timestamp, "older builds accept it")

	theirs = shipped(t, theirs, ownerAndPerson, tomorrow, release("app", "1.4", 4))
	require.True(t, theirs.Supersedes(ours, p), "the targets never go back")
	require.Equal(t, []string{"1.0", "1.1", "1.2", "1.4"}, versionsOf(merged(t, theirs, ours, p)))

	for other, want := range map[*manifest.Release]bool{release("app", "1.1", 2): true, release("app", "1.3", 3): false} {
		_, needed = theirs.Merge([]*Set{ours}, Preference{InUse: []manifest.Digest{used.Digest(), other.Digest()}})
		require.Equal(t, want, needed, "%s is in use too", other.Version)
	}
}

func TestAMergeKeepsAWithdrawal(t *testing.T) {
	base := withJob(t)
	bad := base.Releases()[1]
	withdrew := amended(t, base, base.Withdrawal([]Listed{bad}, false), ownerAndPerson, tomorrow)
	unaware := shipped(t, shipped(t, base, ciSecrets, tomorrow, release("app", "1.2", 3)), ciSecrets, tomorrow, release("app", "1.3", 4))
	for _, out := range []*Set{merged(t, unaware, withdrew, Preference{}), merged(t, withdrew, unaware, Preference{})} {
		require.True(t, out.Withdrawn(bad.Ref.Digest))
		require.Equal(t, []string{"1.0", "1.2", "1.3"}, versionsOf(out))
	}
}

func TestARemovedReleaseKeyWinsNothing(t *testing.T) {
	base := withJob(t)
	removed := withKeys(t, base, ownerAndPerson, tomorrow, func(k *Keyring) { k.Release = nil })
	thief := shipped(t, shipped(t, base, ciSecrets, nextWeek, release("app", "6.6", 3)), ciSecrets, nextWeek, release("app", "6.7", 4))
	require.True(t, removed.Supersedes(thief, Preference{}))
	require.False(t, thief.Supersedes(removed, Preference{Named: thief.Ref().Digest}))
	_, needed := removed.Merge([]*Set{amended(t, thief, thief.Withdrawal(thief.Releases()[:1], false), ciSecrets, nextWeek)}, Preference{})
	require.False(t, needed)
	unaware := shipped(t, thief, ownerAndPerson, nextWeek, release("app", "1.2", 5))
	require.Equal(t, []string{"1.0", "1.1", "1.2"}, versionsOf(merged(t, removed, unaware, Preference{})))
}

func TestAReleaseKeyCannotBypassTheLeader(t *testing.T) {
	base := withJob(t)
	roles := Change{Keyring: base.Keyring()}
	roles.Roles.Roster.Keys = pubs("op", "job")
	for _, c := range []Change{roles, base.Withdrawal(base.Releases()[:1], false)} {
		require.False(t, amended(t, base, c, ciSecrets, tomorrow).Supersedes(base, Preference{}))
		require.True(t, amended(t, base, c, ownerAndPerson, tomorrow).Supersedes(base, Preference{}))
	}
}

func TestAReleaseKeyCannotMisattributeReleases(t *testing.T) {
	base := withJob(t)
	next := shipped(t, base, ciSecrets, tomorrow, release("app", "1.2", 3))
	for name, tt := range map[string]struct {
		change  func(signers map[string]any)
		adopted bool
	}{
		"unchanged":                      {func(map[string]any) {}, true},
		"an older job records no signer": {func(m map[string]any) { delete(m, "app/1.2") }, true},
		"new release":                    {func(m map[string]any) { m["app/1.2"] = byOwner }, false},
		"earlier release":                {func(m map[string]any) { m["app/1.1"] = byOwner }, false},
	} {
		b := forge(t, next.Bundle(), ciSecrets, func(p *parts) { tt.change(p.targets.Signed.UnrecognizedFields[signersField].(map[string]any)) })
		require.Equal(t, tt.adopted, open(t, b, nil).Supersedes(base, Preference{}), name)
	}
}

func TestOldTargetsDoNotWinUnderANewRoot(t *testing.T) {
	base := withJob(t)
	held := shipped(t, base, ownerAndPerson, tomorrow, release("app", "1.2", 3))
	mixed := withKeys(t, held, ownerAndPerson, nextWeek, func(*Keyring) {}).Bundle()
	mixed.Targets = base.Bundle().Targets
	mixed, err := Renew(mixed, Signers{Operator: privs("op")}, nextWeek)
	require.NoError(t, err)
	require.False(t, open(t, mixed, nil).Supersedes(held, Preference{}))
}

func TestAMergeWithdrawsTheReleasesOfAKeyThatTheBranchReportsStolen(t *testing.T) {
	base := withJob(t)
	removed := withKeys(t, base, ownerAndPerson, tomorrow, func(k *Keyring) { k.Release = nil })
	unaware := withKeys(t, base, ownerAndPerson, tomorrow, func(k *Keyring) { k.Operator = pubs("op", "job", "ana") })
	unaware = shipped(t, shipped(t, unaware, ciSecrets, nextWeek, release("app", "6.6", 3)), ownerAndPerson, nextWeek, release("app", "1.2", 4))
	stolen, _ := unaware.Release("app", "6.6")
	out := merged(t, unaware, removed, Preference{})
	require.True(t, out.Withdrawn(stolen.Ref.Digest))
	require.Equal(t, []string{"1.0", "1.1", "1.2"}, versionsOf(out))
}

func TestForkedRootsKeepEveryRemoval(t *testing.T) {
	base := withKeys(t, withJob(t), ownerAndPerson, today, func(k *Keyring) { k.Operator = pubs("op", "job", "ana") })
	first := withKeys(t, base, ownerAndPerson, tomorrow, func(k *Keyring) { k.Operator = pubs("op", "job", "ana-2") })
	second := withKeys(t, base, ownerAndPerson, nextWeek, func(k *Keyring) { k.Release = nil })
	require.False(t, second.Supersedes(first, Preference{}), "it has the old key of ana")
	require.False(t, first.Supersedes(second, Preference{}))
	for _, out := range []*Set{merged(t, first, second, Preference{}), merged(t, second, first, Preference{})} {
		require.ElementsMatch(t, pubs("op", "job", "ana-2"), out.Operator().Keys)
		require.Empty(t, out.ReleaseKeys())
	}
	renewed := withKeys(t, base, ownerAndPerson, tomorrow, func(*Keyring) {})
	require.True(t, second.Supersedes(renewed, Preference{}))
	require.False(t, renewed.Supersedes(second, Preference{}))
}

func TestARemovedOwnerCannotForkTheRoot(t *testing.T) {
	base := withKeys(t, withJob(t), ownerAndPerson, today, func(k *Keyring) { k.Owner.Keys = pubs("a", "former") })
	removed := withKeys(t, base, ownerAndPerson, tomorrow, func(k *Keyring) { k.Owner.Keys = pubs("a") })
	former := Signers{Owner: privs("former", "new"), Operator: privs("op")}
	for _, from := range []*Set{base, withKeys(t, base, ownerAndPerson, tomorrow, func(*Keyring) {})} {
		fork := withKeys(t, from, former, nextWeek, func(k *Keyring) { k.Owner.Keys = pubs("a", "new") })
		fork = withKeys(t, fork, former, nextWeek, func(*Keyring) {})
		require.False(t, fork.Supersedes(removed, Preference{Named: fork.Ref().Digest}))
		require.True(t, removed.Supersedes(fork, Preference{}))
		_, needed := removed.Merge([]*Set{fork}, Preference{})
		require.False(t, needed)
	}
}

func TestAKeyOfSeveralBranchesIsMergedOnce(t *testing.T) {
	base := withJob(t)
	current := withKeys(t, base, ownerAndPerson, tomorrow, func(k *Keyring) { k.Release = nil })
	branch := withKeys(t, base, ownerAndPerson, nextWeek, func(k *Keyring) { k.Operator = pubs("op", "job", "ana") })
	later := shipped(t, branch, ownerAndPerson, nextWeek, release("app", "1.2", 3))
	c, _ := current.Merge([]*Set{branch, later}, Preference{})
	require.ElementsMatch(t, pubs("op", "job", "ana"), c.Operator)
}
