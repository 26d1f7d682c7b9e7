package verified

import (
	"crypto/ed25519"
	"errors"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/join"
)

// succession returns the documents after the given number of rotations of the operator's key,
// signed by the last key only.
func (l *laptop) succession(rotations int) *join.MetaReply {
	b, key := l.start, l.key
	for range rotations {
		key = makeKey(l.t)
		var err error
		b, err = trust.RotateRoot(b, trust.RootChange{Operator: []envelope.Key{envelope.KeyOf(key)}},
			trust.Signers{Owner: l.signers().Owner, Operator: []ed25519.PrivateKey{key}}, time.Now())
		require.NoError(l.t, err)
	}
	v := *l.View()
	roster := *v.Roster
	roster.Epoch += uint64(rotations)
	e := envelope.New(envelope.Roster, member.RosterFormat, envelope.SwarmScope(v.Swarm), &roster).Sign(key)
	var err error
	v.Trust, err = trust.Open(v.Root, b, nil, time.Time{})
	require.NoError(l.t, err)
	v.RosterRef = order.RosterRef{Epoch: roster.Epoch, Digest: e.Digest()}
	g := v.NextGenesis(v.Electorate.Voters, "keys")
	return &join.MetaReply{Format: join.MetaFormat, Trust: b.Encode(), Roster: e.Encode(), Genesis: g.Seal().Sign(key).Encode()}
}

func (l *laptop) goesBy(r *join.MetaReply) {
	l.t.Helper()
	v := l.View()
	require.Equal(l.t, [][]byte{r.Trust, r.Roster, r.Genesis}, [][]byte{v.Trust.Bundle().Encode(), v.SealedRoster, v.SealedGenesis})
	require.NoFileExists(l.t, l.dir.Path(successionFile))
}

func TestOfflineNodeFollowsSeveralKeyRotations(t *testing.T) {
	l := newLaptop(t)
	before := &join.MetaReply{Trust: l.start.Encode(), Roster: l.View().SealedRoster, Genesis: l.View().SealedGenesis}
	thief := begin(l.View(), l.key, 9, "mine").Sealed.Encode()
	r := l.succession(3)
	l.hears(r)
	l.goesBy(r)
	for _, old := range []*join.MetaReply{before, {Genesis: thief}} {
		require.Error(t, l.Apply(old, true), "the old key counts no more")
		l.open(l.dir)
		l.goesBy(r)
	}
}

func TestKeyRotationNeedsRootRosterAndGenesis(t *testing.T) {
	l := newLaptop(t)
	r, other := l.succession(1), l.succession(1)
	for _, part := range []*join.MetaReply{
		{Trust: r.Trust},
		{Trust: r.Trust, Roster: r.Roster},
		{Trust: r.Trust, Genesis: r.Genesis},
		{Trust: r.Trust, Roster: r.Roster, Genesis: other.Genesis},
	} {
		l.own = false
		_ = l.Apply(part, true) // some parts are rejected, and others are only ignored
		l.publish()
		l.has(l.start)
	}
}

// Power is lost after the new trust metadata is stored, but before its roster and genesis are.
func TestKeyRotationSurvivesAPowerCut(t *testing.T) {
	for _, written := range []bool{false, true} {
		l := newLaptop(t)
		r := l.succession(1)
		require.NoError(t, os.WriteFile(l.dir.Path(successionFile), canonical.Encode(r), 0o600))
		if written {
			require.NoError(t, os.WriteFile(l.dir.Path("trust"), r.Trust, 0o600))
		}
		l.open(l.dir)
		l.goesBy(r)
		l.open(l.dir)
		l.goesBy(r)
	}
}

// No key changes, and only this node has the roster that the genesis refers to.
func TestGenesisAndItsRosterAreStoredAtomically(t *testing.T) {
	l := newLaptop(t)
	v := *l.View()
	_, e := l.relabelled(v.Roster, v.RosterRef.Digest, "moved")
	v.RosterRef = order.RosterRef{Epoch: v.RosterRef.Epoch + 1, Digest: e.Digest()}
	r := &join.MetaReply{Format: join.MetaFormat, Trust: l.start.Encode(), Roster: e.Encode(), Genesis: v.NextGenesis(v.Electorate.Voters, "moved").Seal().Sign(l.key).Encode()}

	rosters := l.dir.Path("docs", "roster")
	require.NoError(t, errors.Join(os.RemoveAll(rosters), os.MkdirAll(l.dir.Path("docs"), 0o700), os.WriteFile(rosters, nil, 0o600)))
	l.own = true
	require.Error(t, l.Apply(r, true), "the disk takes the genesis, and then nothing")
	require.NoError(t, os.Remove(rosters))
	l.open(l.dir)
	l.goesBy(r)
}
