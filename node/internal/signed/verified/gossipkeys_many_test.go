package verified

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/join"
)

// deafFor simulates revocations on a LAN, on average apart seconds from each other, for a laptop
// and robots that pull from it independently. It returns the longest period in which a member lacks
// a key that another encrypts with, and how long after the last revocation that last happened. Both
// are in seconds.
func deafFor(t *testing.T, revocations uint32, apart int, r *rand.Rand) (longest, after int) {
	const pull = 30
	key := func(n uint32) []byte { return bytes.Repeat([]byte{byte(n)}, gossip.KeyBytes) }
	all, next := make([]*Keeper, 6), make([]int, 6) // next is the second at which each member revokes or pulls
	for i := range all {
		all[i] = &Keeper{state: View{GossipKeys: [][]byte{key(1)}, GossipKey: 1}}
		all[i].SetPullInterval(pull * time.Second)
		all[i].rotation.useNewest(time.Now(), all[i].state.GossipKeys)
	}
	laptop := &all[0].state
	for second, deaf, last := 0, 0, 0; second < int(revocations)*apart*3/2+12*pull; second++ {
		time.Sleep(time.Second)
		for i, k := range all {
			k.state.GossipKeys = k.rotation.step(time.Now(), k.state.GossipKeys)
			if n := laptop.GossipKey; second >= next[i] && (i > 0 || n <= revocations) {
				every, reply := apart, &join.MetaReply{GossipKeys: [][]byte{key(n + 1), key(n)}, GossipKey: n + 1}
				if i > 0 {
					every, reply = pull, &join.MetaReply{GossipKeys: laptop.KeysFor(k.state.GossipKey), GossipKey: n}
				} else {
					last, after = second, 0
				}
				require.NoError(t, k.acceptKeys(reply, &member.Roster{GossipKey: reply.GossipKey, GossipProof: manifest.Sum(reply.GossipKeys[0])}, false))
				next[i] = second + every/2 + r.IntN(every)
			}
			k.state.KeysInUse = k.rotation.ring(k.state.GossipKeys)
		}
		deaf++
		if !slices.ContainsFunc(all, func(hears *Keeper) bool {
			return len(hears.state.KeysInUse) > gossip.MaxKeys || slices.ContainsFunc(all, func(sends *Keeper) bool {
				return !slices.ContainsFunc(hears.state.KeysInUse, func(k []byte) bool { return bytes.Equal(k, sends.state.KeysInUse[0]) })
			})
		}) {
			deaf = 0
		} else {
			after = second - last
		}
		longest = max(longest, deaf)
	}
	for _, k := range all {
		require.Equal(t, [][]byte{key(revocations + 1)}, k.state.KeysInUse, "no revoked member has a key that is heard")
	}
	return longest, after
}

func TestManyRevocations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, apart := range []int{2, 12, 20, 40, 60, 90, 150} {
			for seed := range uint64(10) {
				r := rand.New(rand.NewPCG(seed, 1))
				longest, _ := deafFor(t, gossip.MaxKeys-1, apart, r)
				require.Zero(t, longest, "a few, %d s apart, seed %d", apart, seed)
				longest, after := deafFor(t, 40, apart, r)
				if apart <= 20 {
					require.Zero(t, longest, "in one go, %d s apart, seed %d", apart, seed)
				}
				require.Less(t, after, 2*KeyPropagationPulls*30, "%d s apart, seed %d", apart, seed)
			}
		}
	})
}
