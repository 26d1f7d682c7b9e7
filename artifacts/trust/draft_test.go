package trust

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/theupdateframework/go-tuf/v2/metadata"

	"github.com/starling-swarm/starling/artifacts/envelope"
)

// twoOfThree returns metadata with the owners a, b and c, and a draft by a that replaces c with d
// and adds a release.
func twoOfThree(t *testing.T) (base *Set, c Change, draft *Bundle) {
	now := time.Date(2027, 3, 1, 0, 0, 0, 0, time.UTC)
	b, err := Init(pubs("a", "b", "c"), 2, pubs("op"), Signers{Owner: privs("a", "b"), Operator: privs("op")}, now)
	require.NoError(t, err)
	base = open(t, b, nil)
	c = Change{Keyring: base.Keyring(), Releases: []Listed{Listing(release("app", "1.0", 1))}}
	c.Owner.Keys, c.Holders = sorted(pubs("a", "b", "d")), map[envelope.Key]string{pubs("op")[0]: "lee"}
	draft, err = Draft(b, c, now)
	require.NoError(t, err)
	draft, err = CoSign(draft, Signers{Owner: privs("a")}, now)
	require.NoError(t, err)
	return base, c, draft
}

func TestDraftCollectsSignaturesInTurn(t *testing.T) {
	base, want, draft := twoOfThree(t)
	got, needs, err := ChangeOf(base, draft)
	require.NoError(t, err)
	require.Equal(t, want, got)
	require.Len(t, needs, 3, "the root by the old owners and the new, and the targets")
	operator := Signers{Operator: privs("op")}
	_, err = Finish(base, draft, operator, time.Time{})
	require.ErrorIs(t, err, ErrUnsigned)

	draft, err = CoSign(draft, Signers{Owner: privs("d")}, time.Time{})
	require.NoError(t, err)
	_, err = Finish(base, draft, operator, time.Time{})
	require.ErrorIs(t, err, ErrUnsigned, "a new owner does not vouch for himself")

	draft, err = CoSign(draft, Signers{Owner: privs("c")}, time.Time{})
	require.NoError(t, err)
	renewed, err := Renew(base.Bundle(), operator, time.Time{})
	require.NoError(t, err)
	done, err := Finish(open(t, renewed, nil), draft, operator, time.Time{})
	require.NoError(t, err)
	set := open(t, done, renewed)
	require.Equal(t, want.Keyring, set.Keyring())
	require.Equal(t, "lee", set.Publisher())

	_, _, err = ChangeOf(set, draft)
	require.ErrorIs(t, err, ErrDraft, "it is used up")
	later, err := RotateRoot(done, RootChange{}, Signers{Owner: privs("a", "b"), Operator: privs("op")}, time.Time{})
	require.NoError(t, err)
	require.Equal(t, "lee", open(t, later, done).Holder(pubs("op")[0]), "names are handed on")
}

// TestDraftWithHiddenChangesIsRejected checks that a draft with changes that a Change cannot express
// is rejected, even if it is valid metadata.
func TestDraftWithHiddenChangesIsRejected(t *testing.T) {
	for name, hide := range map[string]func(p *parts){
		"one owner makes the next root": func(p *parts) { p.root().Signed.Roles[metadata.ROOT].Threshold = 1 },
		"owners sign snapshots":         func(p *parts) { p.root().Signed.Roles[metadata.SNAPSHOT] = p.root().Signed.Roles[metadata.ROOT] },
		"versions leap":                 func(p *parts) { p.targets.Signed.Version += 9000 },
		"it never expires":              func(p *parts) { p.targets.Signed.Expires = p.targets.Signed.Expires.AddDate(50, 0, 0) },
	} {
		base, _, draft := twoOfThree(t)
		p, err := parseBundle(draft, true)
		require.NoError(t, err)
		hide(p)
		draft, err = p.bundle()
		require.NoError(t, err)
		_, _, err = ChangeOf(base, draft)
		require.ErrorIs(t, err, ErrDraft, name)
	}
}

func TestASignerSeesThatADraftFreesVersionNames(t *testing.T) {
	base := withJob(t)
	frees := func(base *Set, remove []Listed, forget bool) bool {
		draft, err := Draft(base.Bundle(), Change{Keyring: base.Keyring(), Remove: remove, ForgetVersions: forget}, tomorrow)
		require.NoError(t, err)
		c, _, err := ChangeOf(base, draft)
		require.NoError(t, err)
		return c.ForgetVersions
	}
	last := base.Releases()[1:]
	require.True(t, frees(base, last, true))
	require.False(t, frees(base, last, false))
	require.False(t, frees(base, nil, false))
	require.True(t, frees(amended(t, base, Change{Keyring: base.Keyring(), Remove: last}, ownerAndPerson, today), nil, true))
}
