package enrol

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/peers/discovery"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/signed/metadata"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
)

// The operator's node may be offline when a robot loses a document.
func TestLostDocumentsAreRequestedFromOtherMembers(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	peer, err := p2p.New(p2p.Config{Key: clustertest.Key(1), Listener: l})
	require.NoError(t, err)
	var pulls atomic.Int32
	peer.Handle(join.MetaProtocol, p2p.Answer(join.MaxMetaRequestBytes, time.Minute, func(context.Context, envelope.Key, []byte) ([]byte, error) {
		pulls.Add(1)
		return nil, nil
	}))
	own, err := p2p.New(p2p.Config{Key: clustertest.Key(2)})
	require.NoError(t, err)
	var hosts sync.WaitGroup
	t.Cleanup(hosts.Wait)
	for _, h := range []*p2p.Host{peer, own} {
		hosts.Go(func() { _ = h.Run(t.Context()) }) // ends with the context
	}
	roster := &member.Roster{Format: member.RosterFormat, Members: []member.Member{{Key: own.Key()}, {Index: 1, Key: peer.Key()}}}
	sealed := envelope.New(envelope.Roster, member.RosterFormat, envelope.SwarmScope("orchard"), roster).Sign(clustertest.Key(3)).Encode()

	for lost, lose := range map[string]func(*verified.View){
		"nothing":    func(*verified.View) {},
		"trust":      func(v *verified.View) { v.Trust = nil },
		"roster":     func(v *verified.View) { v.Roster = nil },
		"gossip key": func(v *verified.View) { v.GossipKeys = nil },
	} {
		v := &verified.View{Key: own.Key(), Trust: &trust.Set{}, Roster: roster, GossipKeys: [][]byte{{1}}}
		lose(v)
		c := clustertest.State(t, v)
		_, err := c.Docs.Put(join.RosterDocument, sealed)
		require.NoError(t, err)
		jn := &Joiner{
			Cluster: c, Discovery: &discovery.Service{Config: discovery.Config{Advertise: "127.0.0.1"}, Book: &discovery.AddressBook{}},
			Syncer: metadata.NewSyncer(metadata.Config{Cluster: c, RPC: &rpc.Client{Cluster: c, Bulk: own}}),
		}
		jn.Discovery.Book.Learn(join.Address{Member: 1, Host: "127.0.0.1", Bulk: uint16(l.Addr().(*net.TCPAddr).Port)}, true)
		err = jn.pullFromAnyMember(t.Context())
		require.Equal(t, lost != "nothing", pulls.Swap(0) > 0, "%s: %v", lost, err)
	}
}
