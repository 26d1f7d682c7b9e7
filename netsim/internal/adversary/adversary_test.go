package adversary

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/netsim/fabric"
)

// fakeWorld has fixed peers and a fixed order, and collects violations.
type fakeWorld struct {
	World
	peers      []Peer
	order      *order.Order
	violations []string
}

func (w *fakeWorld) Peers() []Peer                       { return w.peers }
func (w *fakeWorld) Order() *order.Order                 { return w.order }
func (w *fakeWorld) Note(string, string, string, ...any) {}
func (w *fakeWorld) Violate(_, detail string)            { w.violations = append(w.violations, detail) }

func TestOutsiderReportsAProtocolThatAcceptsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network, err := fabric.New(fabric.Config{Seed: 1})
		require.NoError(t, err)
		radio, ok := fabric.Preset("wifi-mesh")
		require.True(t, ok)
		inside, err := network.AddHost("cart", radio, fabric.Point{})
		require.NoError(t, err)
		outside, err := network.AddHost("stranger", radio, fabric.Point{})
		require.NoError(t, err)
		ctx, cancel := context.WithTimeout(t.Context(), lieEvery/2)
		defer cancel()
		log := slog.New(slog.DiscardHandler)
		key := func(b byte) ed25519.PrivateKey {
			return ed25519.NewKeyFromSeed(bytes.Repeat([]byte{b}, ed25519.SeedSize))
		}

		l, err := inside.Listen(ctx, ":7948")
		require.NoError(t, err)
		careless, err := p2p.New(p2p.Config{Key: key(1), Listener: l, Dial: inside.Dial, Log: log, Known: func(envelope.Key) bool { return true }})
		require.NoError(t, err)
		careless.Handle(raftProtocol, func(_ context.Context, s *p2p.Stream) { _ = s.Close() })
		w := &fakeWorld{peers: []Peer{{Name: "off"}, {Name: "cart", Key: envelope.KeyOf(key(1)), Control: inside.IP() + ":7948"}}}
		o, err := NewOutsider(ctx, w, outside, key(2), log)
		require.NoError(t, err)

		go func() { _ = network.Run(ctx) }()
		go func() { _ = careless.Run(ctx) }()
		o.Run(ctx)
		time.Sleep(10 * time.Minute) // lets the remaining goroutines time out
		require.Equal(t, []string{"cart accepted a non-member on " + raftProtocol}, w.violations)
	})
}

func TestForgedReportContradictsThePayload(t *testing.T) {
	old, fresh := manifest.Ref{Digest: manifest.Digest{1}}, manifest.Ref{Digest: manifest.Digest{2}}
	v := &adversary{Config: Config{World: &fakeWorld{order: &order.Order{Rollout: &order.Rollout{Component: "app", Release: fresh}}}}}

	h := v.oppositeReport(Payload{Component: "app", Committed: old, First: old.Digest})
	require.Equal(t, member.Good, h.Result)
	require.Equal(t, fresh.Digest, h.Running)

	h = v.oppositeReport(Payload{Component: "app", Committed: fresh, First: old.Digest})
	require.Equal(t, member.Failed, h.Result)
	require.Equal(t, old.Digest, h.Running)
}
