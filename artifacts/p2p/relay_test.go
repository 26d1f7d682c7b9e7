package p2p

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
)

// A relayNet has the relay, robot 1, at 10.0.0.1:7000.
type relayNet struct {
	*memNet
	t         *testing.T
	book      *addressBook
	relay     *Host
	forwarded atomic.Int64
	refuse    atomic.Bool
}

func newRelayNet(t *testing.T) *relayNet {
	n := &relayNet{memNet: newMemNet(), t: t, book: newAddressBook()}
	n.relay = n.start(1, func(c *RelayConfig) { c.Relays = func(envelope.Key) []envelope.Key { return nil } })
	return n
}

func (n *relayNet) start(robot int, edit ...func(*RelayConfig)) *Host {
	relay := &RelayConfig{
		Relays: func(k envelope.Key) []envelope.Key {
			if k == n.relay.Key() {
				return nil
			}
			return []envelope.Key{n.relay.Key()}
		},
		Allow: func(_, _ envelope.Key) bool { return !n.refuse.Load() },
		Pace:  func(_ context.Context, bytes int) error { n.forwarded.Add(int64(bytes)); return nil },
	}
	for _, f := range edit {
		f(relay)
	}
	return n.book.start(n.t, robot, func(c *Config) {
		c.Listener, c.Dial, c.Relay = n.listen(fmt.Sprintf("10.0.0.%d:7000", robot)), n.dial, relay
	}, func(h *Host) { h.Handle("/test/hold/1", hold) })
}

// behindNAT starts a robot that cannot be dialed, and that keeps a connection to the relay.
func (n *relayNet) behindNAT(robot int) *Host {
	h := n.start(robot)
	n.book.write(h.Key(), "192.168.1.2:7000")
	_, err := h.Open(soon(n.t), n.relay.Key(), "/test/hold/1")
	require.NoError(n.t, err)
	return h
}

func TestCircuit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newRelayNet(t)
		a, z := n.behindNAT(2), n.behindNAT(3)
		began := time.Now()
		require.NoError(t, roundTrip(soon(t), a, z.Key(), 10))
		require.Less(t, time.Since(began), DefaultDialTimeout/2, "the relay does not wait for the dial to time out")
		require.NoError(t, roundTrip(soon(t), z, a.Key(), 1<<20))
		require.True(t, a.Relayed(z.Key()) && z.Relayed(a.Key()))
		require.False(t, a.Relayed(n.relay.Key()))
		require.Greater(t, n.forwarded.Load(), int64(2<<20))
		require.Empty(t, z.From(a.Key()), "the relay's address is not the peer's")

		s, err := a.OpenDirect(soon(t), z.Key(), echoProtocol)
		require.NoError(t, err)
		require.Equal(t, z.Key(), s.Peer())
		require.NoError(t, s.Reset())

		time.Sleep(DefaultIdleTimeout + 2*sweepInterval)
		for _, h := range []*Host{n.relay, z} {
			h.mu.Lock()
			left := len(h.circuits)
			h.mu.Unlock()
			require.Zero(t, left, "an idle circuit ends")
		}

		_, err = a.openCircuit(soon(t), "", n.relay.Key(), a.Key())
		require.ErrorIs(t, err, ErrRefused, "a circuit back to its origin")

		n.refuse.Store(true)
		_, err = a.Open(soon(t), z.Key(), echoProtocol)
		require.ErrorIs(t, err, ErrUnreachable)
		require.NotErrorIs(t, err, ErrRefused, "the peer has refused nothing")
	})
}

func TestCircuitsHaveTheirOwnLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newRelayNet(t)
		a, second, third := n.behindNAT(2), n.behindNAT(3), n.behindNAT(4)
		counts := func(more int) (streams, circuits int) {
			n.relay.mu.Lock()
			defer n.relay.mu.Unlock()
			n.relay.circuits[a.Key()] += more
			return n.relay.inbound[a.Key()], n.relay.circuits[a.Key()]
		}
		counts(maxPeerCircuits - 1)
		require.NoError(t, roundTrip(soon(t), a, second.Key(), 10))
		streams, circuits := counts(0)
		require.Equal(t, []int{1, maxPeerCircuits}, []int{streams, circuits})
		require.ErrorIs(t, roundTrip(soon(t), a, third.Key(), 10), ErrUnreachable)
	})
}

func TestConnectBack(t *testing.T) {
	for name, works := range map[string]bool{"the peer connects": true, "the peer cannot": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newRelayNet(t)
				z := n.behindNAT(3)
				a := n.start(2, func(c *RelayConfig) {
					c.ConnectBack = func(ctx context.Context, _ envelope.Key) error {
						if !works {
							return errors.New("no route")
						}
						return z.Connect(ctx, envelope.KeyOf(keyNumber(2)))
					}
				})
				require.NoError(t, roundTrip(soon(t), a, z.Key(), 10))
				require.Equal(t, !works, a.Relayed(z.Key()))
				require.Equal(t, !works, n.forwarded.Load() > 0)
			})
		})
	}
}

func TestOpenAtTheAddressOfARelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newRelayNet(t)
		z := n.behindNAT(3)
		for robot, try := range map[int]bool{8: false, 9: true} {
			stranger := (*addressBook)(nil).start(t, robot, func(c *Config) {
				c.Listener, c.Dial, c.Relay = n.listen(fmt.Sprintf("10.0.0.%d:7000", robot)), n.dial, &RelayConfig{TryStrangerAt: try}
			})
			_, err := stranger.OpenAt(soon(t), "10.0.0.1:7000", z.Key(), echoProtocol)
			if !try {
				require.ErrorIs(t, err, ErrWrongKey)
				continue
			}
			require.NoError(t, err)
			_, err = stranger.openCircuit(soon(t), "", z.Key(), n.relay.Key())
			require.ErrorIs(t, err, ErrRefused, "a stranger cannot extend its circuit")
			_, err = stranger.OpenAt(soon(t), "10.0.0.1:7000", envelope.KeyOf(keyNumber(4)), echoProtocol)
			require.ErrorIs(t, err, ErrNoCircuit, "the peer is offline")
		}
	})
}

func TestProbe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, n := newAddressBook(), newMemNet()
		a, z := n.on(t, b, 1), n.on(t, b, 2)
		old := n.on(t, b, 3, func(h *Host) { h.sec.accept.RemoveHandler(probeProtocol) })
		require.NoError(t, a.Probe(soon(t), "10.0.0.2:7000", z.Key()))
		require.Empty(t, z.Connected())
		require.ErrorIs(t, a.Probe(soon(t), "10.0.0.1:7000", z.Key()), ErrWrongKey)
		require.ErrorIs(t, a.Probe(soon(t), "10.0.0.3:7000", old.Key()), ErrRefused)
		require.ErrorIs(t, a.Probe(soon(t), "10.0.0.9:7000", z.Key()), context.DeadlineExceeded)
	})
}
