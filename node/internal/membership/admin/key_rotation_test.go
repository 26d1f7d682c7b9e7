package admin

import (
	"crypto/ed25519"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/order/ordertest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/halt"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/membership/rostermerge"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/model"
)

// A generation or roster counter cannot restart if a key that stays valid has signed it, because
// robots would reject the lower value.
func TestExhaustedCounterOfAValidKeyIsAnError(t *testing.T) {
	_, err := nextCounter(math.MaxUint32, math.MaxUint32, false, 2)
	require.ErrorIs(t, err, errCounterExhausted)
	for n, want := range map[uint64]uint64{7: 8, math.MaxUint32 / 2: math.MaxUint32/2 + 1, math.MaxUint32 - 1: 2 * rootStride} {
		got, err := nextCounter(n, math.MaxUint32, true, 2)
		require.NoError(t, err)
		require.Equal(t, want, got, n)
	}
}

// An outdated key rotation would undo the changes to the roster since it was signed.
func TestKeyRotationNeedsTheNewestRoster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ad := runLaptop(t)
		ad.Cluster.MarkReady()
		sign := func() []byte {
			v := ad.Cluster.View()
			h := &model.Handover{Documents: canonical.Encode(join.MetaReply{Format: join.MetaFormat, Trust: v.Trust.Bundle().Encode(), Roster: v.SealedRoster})}
			s, err := NewSuccession(v.Swarm, h, model.Successors{Trust: v.Trust, Keys: []ed25519.PrivateKey{ad.Signer()}})
			require.NoError(t, err)
			return canonical.Encode(s)
		}
		outdated := sign()
		admitRobots(t, ad, clustertest.Robot)
		require.ErrorIs(t, ad.Succeed(t.Context(), outdated), verified.ErrOvertaken)
		require.NoError(t, ad.Succeed(t.Context(), sign()))

		outdated, v := sign(), ad.Cluster.View()
		voters := ordertest.Begin(ad.Signer(), v.Roles(), order.Order{Swarm: v.Swarm, Generation: 1, Roster: v.RosterRef, Trust: v.Trust.Ref()}, "first")
		require.NoError(t, ad.Cluster.Keeper.Offer(t.Context(), &join.MetaReply{Genesis: voters.Sealed.Encode()}))
		require.ErrorIs(t, ad.Succeed(t.Context(), outdated), verified.ErrOvertaken, "the swarm has bootstrapped since")
	})
}

// Robots refuse a lower counter, unless the key that signed the higher one was stolen.
func TestNextFreezeCounterIsResetOnlyIfItIsImplausible(t *testing.T) {
	v := &verified.View{}
	soon, far := halt.CounterAt(time.Now().Add(time.Hour)), halt.CounterAt(time.Now().Add(2*maxHaltAhead))
	require.Equal(t, soon+1, nextHaltCounter(v, soon, true))
	require.Equal(t, far+1, nextHaltCounter(v, far, false))
	require.Less(t, nextHaltCounter(v, far, true), soon)
	require.Less(t, nextHaltCounter(v, math.MaxUint64, false), soon)
}

func TestAnAdmissionOutlastsKeyRotations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ad := runLaptop(t)
		ad.Cluster.MarkReady()
		theirs := nextRoster(ad.Cluster.View().Roster)
		theirs.Epoch++
		theirs.Members = append(theirs.Members, member.Member{Index: 1, ID: "theirs", Key: clustertest.Stranger, JoinedAt: theirs.Epoch})
		for range 3 {
			v := ad.Cluster.View()
			h := &model.Handover{Documents: canonical.Encode(join.MetaReply{Format: join.MetaFormat, Trust: v.Trust.Bundle().Encode(), Roster: v.SealedRoster})}
			s, err := NewSuccession(v.Swarm, h, model.Successors{Trust: v.Trust, Keys: []ed25519.PrivateKey{ad.Signer()}})
			require.NoError(t, err)
			require.NoError(t, ad.Succeed(t.Context(), canonical.Encode(s)))
		}
		admitRobots(t, ad, clustertest.Robot)
		require.Equal(t, []member.ID{"theirs"}, rostermerge.Merge(ad.Cluster.View().Roster, theirs, nil).Admitted)
	})
}
