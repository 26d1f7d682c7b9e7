package trust

import (
	"crypto"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
)

// rotations appends n roots to b. It skips the verification that RotateRoot does for each of them.
func rotations(t *testing.T, b *Bundle, n int, owner string, operators func(i int) []envelope.Key) *Bundle {
	p, err := parseBundle(b, false)
	require.NoError(t, err)
	b = b.clone()
	for i := range n {
		require.NoError(t, p.renewRoot(b, day1))
		require.NoError(t, setRootRoles(p.root(), pubs(owner), 1, nil, operators(i)))
		_, err = p.signOwner([]crypto.Signer{key("own"), key(owner)})
		require.NoError(t, err)
		data, err := p.root().ToBytes(false)
		require.NoError(t, err)
		b.Roots = append(b.Roots, data)
	}
	p.renewTargets(day1)
	b, err = p.signAndFinish(Signers{Owner: privs(owner), Operator: privs("op")}, day1)
	require.NoError(t, err)
	return b
}

func TestAFullRootChainOmitsOldRoots(t *testing.T) {
	first := initSolo(t)
	fixed := func(names ...string) func(int) []envelope.Key {
		return func(int) []envelope.Key { return pubs(names...) }
	}
	early := rotations(t, first, 4, "heir", fixed("op")) // root 2 replaces the owner
	full := rotations(t, early, MaxRoots-5, "heir", func(i int) []envelope.Key { return pubs("op", "job", fmt.Sprint("temp", i)) })
	require.EqualValues(t, Format, full.Format, "older builds read the chain until it is full")
	require.Equal(t, MaxRoots, open(t, full, nil).RootCapacity())

	heir := Signers{Owner: privs("heir"), Operator: privs("op")}
	base := open(t, full, nil)
	c := Change{Keyring: base.Keyring()}
	c.Operator = pubs("op", "job")
	draft, err := Draft(full, c, day2)
	require.NoError(t, err)
	draft, err = CoSign(draft, Signers{Owner: heir.Owner}, day2)
	require.NoError(t, err)
	b, err := Finish(base, draft, heir, day2)
	require.NoError(t, err)

	b, err = DecodeBundle(rotations(t, b, 20, "heir", fixed("op", "job")).Encode())
	require.NoError(t, err)
	require.EqualValues(t, ShortenedFormat, b.Format)
	for _, stored := range []*Bundle{first, early, full} { // robots that have been off since
		require.EqualValues(t, MaxRoots+21, open(t, b, stored).Ref().Root)
	}
	require.Empty(t, b.Roots[3])
	require.NotEmpty(t, b.Roots[1], "the change of owners")
	require.Equal(t, early.Roots[4], b.Roots[4], "the root that the job's credential names")

	erased := b.clone()
	erased.Roots[4] = []byte{}
	_, err = Open(pin(b), erased, nil, day0)
	require.ErrorIs(t, err, ErrMalformed, "only owners may omit roots")

	// The former owner omits its own removal.
	p, err := parseBundle(first, false)
	require.NoError(t, err)
	for range 7 {
		require.NoError(t, p.renewRoot(first, day1))
		p.root().Signed.Version = int64(len(p.roots))
	}
	p.roots = append(p.roots[:1], p.roots[6:]...)
	p.root().Signed.UnrecognizedFields[omittedField] = p.omissions()
	resign(t, p.roots[1], p.roots[0], "root", privs("own"))
	p.renewTargets(day1)
	coup, err := p.signAndFinish(soloKeys, day1)
	require.NoError(t, err)
	_, err = Open(pin(b), coup, early, day0)
	require.ErrorIs(t, err, ErrFork)
}

func TestSeveralOwnersRenewTheRoot(t *testing.T) {
	base, _, _ := twoOfThree(t)
	late := base.OwnerExpires()
	draft, err := Draft(base.Bundle(), Change{Keyring: base.Keyring(), RenewRoot: true}, late)
	require.NoError(t, err)
	c, _, err := ChangeOf(base, draft)
	require.NoError(t, err)
	require.True(t, c.RenewRoot)
	draft, err = CoSign(draft, Signers{Owner: privs("a", "c")}, late)
	require.NoError(t, err)
	b, err := Finish(base, draft, Signers{Operator: privs("op")}, late)
	require.NoError(t, err)
	require.Equal(t, late.Add(ownerLifetime), open(t, b, base.Bundle()).OwnerExpires())
}
