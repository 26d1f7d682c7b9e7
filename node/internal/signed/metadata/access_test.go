package metadata

import (
	"errors"
	"testing"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
)

func TestOnlyVotersAndOperatorsMayPush(t *testing.T) {
	sy := &Syncer{}
	sy.Cluster = clustertest.Mixed(t)
	sy.RPC = &rpc.Client{HasSeat: func(v *verified.View, m *member.Member) bool { return v.Electorate.Has(m.Index) }}
	clustertest.RequireOnly(t, func(peer envelope.Key) bool {
		_, err := sy.handlePush(t.Context(), peer, []byte("invalid"))
		return errors.Is(err, canonical.ErrMalformed)
	}, clustertest.Person, clustertest.Job, clustertest.Robot)
}

func TestANewerGenerationOrALaptopsRivalGenesisCausesAPull(t *testing.T) {
	c := clustertest.Mixed(t)
	pullsAfter := func(generation uint32, genesis manifest.Digest) func(envelope.Key) bool {
		return func(peer envelope.Key) bool {
			sy := NewSyncer(Config{Cluster: c})
			sy.noteGeneration(peer, &join.MetaRequest{Order: order.Pointer{Generation: generation}, Genesis: genesis})
			return len(sy.ahead) == 1 && <-sy.ahead == peer
		}
	}
	clustertest.RequireOnly(t, pullsAfter(c.View().Generation(), c.View().GenesisRef))
	clustertest.RequireOnly(t, pullsAfter(c.View().Generation(), manifest.Digest{1}), clustertest.Person)
	clustertest.RequireOnly(t, pullsAfter(c.View().Generation()+1, manifest.Digest{1}), clustertest.Person, clustertest.Base, clustertest.Robot)
}
