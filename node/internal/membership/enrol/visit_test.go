package enrol

import (
	"crypto/ed25519"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/model"
)

// A build without probes refuses to identify itself. That does not mean that it rejects the key.
func TestVisitRecognizesAnOlderBuild(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	var server sync.WaitGroup
	defer server.Wait()
	defer l.Close()
	server.Go(func() {
		if conn, err := l.Accept(); err == nil {
			defer conn.Close()
			_, _ = io.WriteString(conn, "\x13/multistream/1.0.0\n\x03na\n")
			_, _ = io.Copy(io.Discard, conn)
		}
	})
	addr := l.Addr().String()
	f := &visit{
		Visitor: model.Visitor{Key: clustertest.Key(1), Addresses: []string{addr}},
		timing:  cluster.Timing{Dial: time.Minute}, failures: map[string]error{},
	}
	_, err = f.try(t.Context(), addr)
	require.Error(t, err)
	require.ErrorIs(t, f.explain(), nodeerr.ErrNobodyThere)
	require.ErrorContains(t, f.explain(), "older version")
}

// A revoked member still holds validly signed documents.
func TestVisitAcceptsDocumentsOnlyFromAMember(t *testing.T) {
	keys := []ed25519.PrivateKey{clustertest.Key(1)}
	public := []envelope.Key{envelope.KeyOf(keys[0])}
	b, err := trust.Init(public, 1, public, trust.Signers{Owner: keys, Operator: keys}, time.Now())
	require.NoError(t, err)
	roster := clustertest.Mixed(t).View().Roster
	f := &visit{Visitor: model.Visitor{Swarm: roster.Swarm, Root: manifest.Sum(b.Roots[0])}}
	accepts := func(signer ed25519.PrivateKey) func(envelope.Key) bool {
		sealed := envelope.New(envelope.Roster, member.RosterFormat, envelope.SwarmScope(roster.Swarm), roster).Sign(signer).Encode()
		return func(peer envelope.Key) bool {
			_, err := f.verify(canonical.Encode(join.MetaReply{Format: join.MetaFormat, Trust: b.Encode(), Roster: sealed}), peer, "127.0.0.1:7947")
			return err == nil
		}
	}
	clustertest.RequireOnly(t, accepts(keys[0]), clustertest.Person, clustertest.Job, clustertest.Base, clustertest.Robot)
	clustertest.RequireOnly(t, accepts(clustertest.Key(2)))
}
