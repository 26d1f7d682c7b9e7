package trust

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

var (
	ownerAndPerson = Signers{Owner: privs("a"), Operator: privs("op")}
	ciSecrets      = Signers{Owner: privs("ci"), Operator: privs("job")}
)

// amended applies c through a draft, which a co-signer must be able to review.
func amended(t *testing.T, base *Set, c Change, by Signers, now time.Time) *Set {
	draft, err := Draft(base.Bundle(), c, now)
	require.NoError(t, err)
	draft, err = CoSign(draft, Signers{Owner: by.Owner}, now)
	require.NoError(t, err)
	b, err := Finish(base, draft, by, now)
	require.NoError(t, err)
	return open(t, b, base.Bundle())
}

func shipped(t *testing.T, base *Set, by Signers, now time.Time, releases ...*manifest.Release) *Set {
	b, err := Publish(base.Bundle(), releases, by, now)
	require.NoError(t, err)
	return open(t, b, base.Bundle())
}

// withJob returns metadata with a CI job, the owner's release 1.0 and the job's release 1.1.
func withJob(t *testing.T) *Set {
	base := withReleaseKey(t)
	c := Change{Keyring: base.Keyring()}
	c.Operator, c.Roles.Plan.Keys = pubs("op", "job"), pubs("op", "job")
	base = shipped(t, amended(t, base, c, ownerAndPerson, time.Time{}), ownerAndPerson, time.Time{}, release("app", "1.0", 1))
	return shipped(t, base, ciSecrets, time.Time{}, release("app", "1.1", 2))
}

func TestAReleaseKeyOnlyShips(t *testing.T) {
	base := withJob(t)
	base = amended(t, base, base.Withdrawal(base.Releases()[1:], false), ownerAndPerson, time.Time{})
	next := shipped(t, base, ciSecrets, time.Time{}, release("app", "1.2", 3))
	require.NoError(t, base.CheckNext(next))
	require.NoError(t, base.CheckNext(shipped(t, next, ciSecrets, time.Time{}, release("app", "1.3", 4))), "two releases at once")
	require.NoError(t, next.CheckNext(amended(t, next, Change{Keyring: next.Keyring(), Remove: next.Releases()[:1]}, ciSecrets, time.Time{})))
	older := forge(t, next.Bundle(), ciSecrets, func(p *parts) {
		delete(p.targets.Signed.UnrecognizedFields[signersField].(map[string]any), "app/1.2")
	})
	require.NoError(t, base.CheckNext(open(t, older, nil)), "an older job records no signer")

	for name, change := range map[string]func(*targetsMeta){
		"roles":       func(m *targetsMeta) { require.NoError(t, setDelegated(m, operatorRoles(pubs("job")))) },
		"holders":     func(m *targetsMeta) { setHolders(m, map[envelope.Key]string{pubs("job")[0]: "lee"}) },
		"withdrawals": func(m *targetsMeta) { delete(m.Signed.UnrecognizedFields, withdrawnField) },
		"counters":    func(m *targetsMeta) { delete(m.Signed.UnrecognizedFields, removedField) },
		"signer":      func(m *targetsMeta) { m.Signed.UnrecognizedFields[signersField].(map[string]any)["app/1.2"] = byOwner },
		"padding":     func(m *targetsMeta) { m.Signed.UnrecognizedFields["x"] = "padding" },
		"withdrawn release": func(m *targetsMeta) {
			m.Signed.Targets["app/1.1"], _ = targetOf(release("app", "1.1", 2))
		},
	} {
		edit := func(p *parts) { change(p.targets) }
		require.ErrorIs(t, base.CheckNext(open(t, forge(t, next.Bundle(), ciSecrets, edit), nil)), ErrForbidden, name)
		require.NoError(t, base.CheckNext(open(t, forge(t, next.Bundle(), ownerAndPerson, edit), nil)), name)
	}
	full := forge(t, next.Bundle(), ciSecrets, func(p *parts) {
		p.timestamp.Signed.UnrecognizedFields["x"] = strings.Repeat("x", MaxBundleBytes-ownerReserve)
	})
	require.ErrorContains(t, next.CheckNext(open(t, full, nil)), "reserved for the owners")
}

func TestCIJobCannotAdvanceTheSigningDate(t *testing.T) {
	base := withJob(t)
	today := base.SignedAt().Add(time.Hour)
	future := shipped(t, base, ciSecrets, today.AddDate(50, 0, 0), release("app", "1.2", 3))
	require.False(t, future.SignedAt().After(today))
	renewed, err := Renew(future.Bundle(), ownerAndPerson, today)
	require.NoError(t, err)
	require.Equal(t, today, open(t, renewed, nil).SignedAt(), "a person does not adopt the job's date")

	// Older voters let the job make itself a person.
	robbed := amended(t, base, Change{Keyring: Keyring{Owner: base.owner, Release: base.releaseKeys, Operator: base.operator.Keys, Roles: operatorRoles(pubs("job"))}}, ciSecrets, today.AddDate(50, 0, 0))
	require.True(t, robbed.SignedAt().After(today))
	require.Equal(t, today, amended(t, robbed, Change{Keyring: base.Keyring(), Redate: true}, ownerAndPerson, today).SignedAt())
}

func TestRecoveryFreesCountersAndVersions(t *testing.T) {
	base := withJob(t)
	var many []*manifest.Release
	for i := range maxWithdrawn {
		many = append(many, release("app", fmt.Sprint("2.", i), uint64(3+i)))
	}
	last := release("app", "1.2", math.MaxInt64)
	set := shipped(t, base, ciSecrets, time.Time{}, append(many, last, release("maps", "1", math.MaxInt64))...)
	hidden, _ := set.Release("maps", "1")
	set = amended(t, set, Change{Keyring: set.Keyring(), Remove: []Listed{hidden}}, ciSecrets, time.Time{})
	signed, unrecorded := set.SignedWith(pubs("ci")[0])
	require.Empty(t, unrecorded)
	require.Len(t, signed, maxWithdrawn+2)

	set = amended(t, set, set.Withdrawal(signed[1:], true), ownerAndPerson, time.Time{})
	require.Equal(t, base.Releases(), set.Releases())
	require.Len(t, set.WithdrawnReleases(), maxWithdrawn)
	_, err := set.VerifyRelease(last.Encode())
	require.ErrorIs(t, err, ErrWithdrawn)
	_, err = Publish(set.Bundle(), []*manifest.Release{last}, ownerAndPerson, time.Time{})
	require.ErrorIs(t, err, ErrWithdrawn)
	require.EqualValues(t, maxWithdrawn+2, set.Counter("app"), "ordinary counters are not reused")
	shipped(t, set, ownerAndPerson, time.Time{}, release("app", "1.2", maxWithdrawn+3), release("maps", "1", 1))
}

func TestAPromotedReleaseKeyIsRefused(t *testing.T) {
	base := withJob(t)
	c := Change{Keyring: base.Keyring()}
	c.Owner.Keys, c.Release = pubs("a", "b", "ci"), nil // as commit 7392e4a writes it
	promoted := amended(t, base, c, ownerAndPerson, time.Time{})
	require.ErrorIs(t, base.CheckNext(promoted), ErrForbidden)
	require.NoError(t, promoted.CheckNext(shipped(t, promoted, ownerAndPerson, time.Time{}, release("app", "1.2", 3))), "the swarm has that root already")
	c.Owner.Keys = pubs("a", "b")
	require.NoError(t, base.CheckNext(amended(t, promoted, c, ownerAndPerson, time.Time{})), "the owner has removed the key")
}
