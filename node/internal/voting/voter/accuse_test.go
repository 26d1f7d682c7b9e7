package voter

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

func TestAVoterThatSignedTwiceIsShown(t *testing.T) {
	liar, stranger := clustertest.Key(1), clustertest.Key(2)
	say := func(swarm string, index uint64, text string) order.Statement {
		return order.Statement{Swarm: swarm, Generation: 1, Index: index, Order: manifest.Sum([]byte(text))}
	}
	word := func(s order.Statement, as int) []byte {
		k := liar
		if as == 2 {
			k = stranger
		}
		return consensus.SignedStatement{Statement: s, Signature: s.Sign(k)}.Encode()
	}
	forged := func(s order.Statement) []byte {
		sig := s.Sign(stranger)
		sig.Key = envelope.KeyOf(liar)
		return consensus.SignedStatement{Statement: s, Signature: sig}.Encode()
	}
	a, b := say("orchard", 7, "this"), say("orchard", 7, "that")
	later := b
	later.Generation++ // a generation has its own log

	n := newVoter(t).accusations
	v := verified.View{Swarm: "orchard", Roster: &member.Roster{Members: []member.Member{{Index: 0, ID: "op"}, {Index: 1, ID: "r01", Key: envelope.KeyOf(liar)}}}}
	n.Cluster.Keeper.SetView(v)
	accuse := func(a, b []byte) error {
		_, err := n.handleAccusation(context.Background(), envelope.Key{}, canonical.Encode(accusation{Format: accuseFormat, A: a, B: b}))
		return err
	}
	for name, pair := range map[string][2][]byte{
		"the same twice":       {word(a, 1), word(a, 1)},
		"two indexes":          {word(a, 1), word(say("orchard", 8, "that"), 1)},
		"another swarm":        {word(say("south", 7, "this"), 1), word(say("south", 7, "that"), 1)},
		"two generations":      {word(a, 1), word(later, 1)},
		"two voters":           {word(a, 1), word(b, 2)},
		"a forged signature":   {word(a, 1), forged(b)},
		"the other one forged": {forged(a), word(b, 1)},
	} {
		require.ErrorIs(t, accuse(pair[0], pair[1]), errNoProof, name)
	}
	require.ErrorIs(t, accuse(word(a, 2), word(b, 2)), nodeerr.ErrStranger)
	require.Empty(t, n.History.All())
	require.Empty(t, n.proofs(&v))

	require.NoError(t, accuse(word(a, 1), word(b, 1)))
	require.NoError(t, accuse(word(a, 1), word(say("orchard", 7, "third"), 1)), "known")
	require.Len(t, n.History.Since(0), 1)
	require.Equal(t, "r01 signed two conflicting swarm states with index 7: it is compromised, its disk has lost data, or two machines share its key ("+v.Roster.ByID("r01").Key.Short()+")", n.History.All()[0].Text)
	require.Len(t, n.proofs(&v), 1)
	require.LessOrEqual(t, len(n.proofs(&v)[0]), maxAccuseBytes)

	v.Roster.Members[1].Revoked = true
	require.Empty(t, n.proofs(&v), "it is out, and there is nothing left to do")
}
