package p2p

import (
	"context"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/p2p/muxer/yamux"
	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
)

// countDials makes a host count its dials.
func countDials(dials *atomic.Int64) func(*Config) {
	return func(c *Config) {
		dial := c.Dial
		if dial == nil {
			dial = func(ctx context.Context, addr string) (net.Conn, error) {
				var d net.Dialer
				return d.DialContext(ctx, "tcp", addr)
			}
		}
		c.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			dials.Add(1)
			return dial(ctx, addr)
		}
	}
}

// countDialsOn is like memNet.on, but counts the dials.
func countDialsOn(t *testing.T, n *memNet, b *addressBook, dials *atomic.Int64) *Host {
	return b.start(t, 1, func(c *Config) {
		c.Listener, c.Dial = n.listen("10.0.0.1:7000"), n.dial
		countDials(dials)(c)
	})
}

// If a peer's kernel accepts connections but its process hangs, OpenDirect waits for only one
// timeout.
func TestDirectToAPeerThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var dials atomic.Int64
		b, n := newAddressBook(), newMemNet()
		a := countDialsOn(t, n, b, &dials)
		l := n.listen("10.0.0.9:7000")
		var all sync.WaitGroup
		all.Go(func() {
			for {
				if _, err := l.Accept(); err != nil {
					return
				}
			}
		})
		hung := envelope.KeyOf(keyNumber(9))
		b.write(hung, "10.0.0.9:7000")
		inTime(t, handshakeTimeout+time.Second, func() {
			_, err := a.OpenDirect(t.Context(), hung, echoProtocol)
			require.ErrorIs(t, err, ErrUnreachable)
		})
		require.EqualValues(t, 1, dials.Load())
		require.NoError(t, l.Close())
		all.Wait()
	})
}

// An offline peer is dialed only once, even if an old connection to it still appears to be open.
func TestDirectDialsAnOfflinePeerOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var dials atomic.Int64
		b, n := newAddressBook(), newMemNet()
		a, z := countDialsOn(t, n, b, &dials), n.on(t, b, 2)
		require.NoError(t, roundTrip(soon(t), a, z.Key(), 10))
		n.cut()
		b.write(z.Key(), "10.0.0.9:7000")
		dials.Store(0)
		inTime(t, 3*DefaultDialTimeout, func() {
			_, err := a.OpenDirect(t.Context(), z.Key(), echoProtocol)
			require.ErrorIs(t, err, ErrUnreachable)
		})
		require.EqualValues(t, 1, dials.Load())
		require.Empty(t, a.Connected())
	})
}

func TestDirectToAnotherKeyDialsOnce(t *testing.T) {
	var dials atomic.Int64
	b := newAddressBook()
	a, z := b.start(t, 1, countDials(&dials)), b.start(t, 2, nil)
	other := envelope.KeyOf(keyNumber(3))
	b.write(other, z.Addr().String())
	_, err := a.OpenDirect(soon(t), other, echoProtocol)
	require.ErrorIs(t, err, ErrWrongKey)
	require.EqualValues(t, 1, dials.Load())
}

// An older peer supports only yamux. It gets a shared connection, reports no refusal, and can still
// open its own streams.
func TestDirectToAnOlderBuild(t *testing.T) {
	var dials, blamed atomic.Int64
	b := newAddressBook()
	a := b.start(t, 1, countDials(&dials))
	z := b.start(t, 2, func(c *Config) {
		c.Refused = func(envelope.Key, string, string) { blamed.Add(1) }
	}, func(h *Host) { h.sec.alpn = []string{yamux.ID} })
	for range 2 {
		s, err := a.OpenDirect(soon(t), z.Key(), echoProtocol)
		require.NoError(t, err)
		require.False(t, s.c.isDirect())
		require.NoError(t, s.Close())
	}
	require.EqualValues(t, 3, dials.Load(), "the shared connection is kept")
	require.Zero(t, blamed.Load())
	require.Eventually(t, func() bool { z.mu.Lock(); defer z.mu.Unlock(); return z.handshakes == 0 }, time.Minute, time.Millisecond)
	alone(t, z, a.Key(), echoProtocol)
}

// At the local limit, no direct connection is dialed only to be discarded.
func TestDirectDoesNotDialAtTheLocalLimit(t *testing.T) {
	var dials atomic.Int64
	b := newAddressBook()
	a := b.start(t, 1, func(c *Config) { c.MaxPeers = 1; countDials(&dials)(c) })
	z := b.start(t, 2, nil)
	one := alone(t, a, z.Key(), echoProtocol)
	defer one.Close()
	two, err := a.OpenDirect(soon(t), z.Key(), echoProtocol)
	require.NoError(t, err)
	require.False(t, two.c.isDirect())
	require.EqualValues(t, 2, dials.Load())
	require.NoError(t, two.Close())
}

// One member cannot fill the table of direct connections, with either open or lingering streams.
func TestDirectLimitsConnectionsPerMember(t *testing.T) {
	b := newAddressBook()
	greedy, other := b.start(t, 1, nil), b.start(t, 3, nil)
	z := b.start(t, 2, func(c *Config) { c.MaxPeers = 2 * directShareDivisor }, silentHosts)
	alone(t, greedy, z.Key(), deaf)
	require.NoError(t, alone(t, greedy, z.Key(), deaf).Close()) // it lingers at both ends
	s, err := greedy.OpenDirect(soon(t), z.Key(), deaf)
	require.NoError(t, err)
	require.False(t, s.c.isDirect())
	alone(t, other, z.Key(), deaf)
	require.Equal(t, 3, directsOf(z))
}

// An unknown peer may still be a member. It is not reported until it exceeds the rate limit for
// strangers.
func TestDirectStrangersAreNotBlamed(t *testing.T) {
	var blamed atomic.Int64
	b := newAddressBook()
	z := b.start(t, 2, func(c *Config) {
		c.Known = func(envelope.Key) bool { return false }
		c.Refused = func(envelope.Key, string, string) { blamed.Add(1) }
	})
	z.strangerLimiter.SetLimit(0) // on a slow machine, new tokens would arrive as fast as they are used
	a := b.start(t, 1, nil)
	s, err := a.OpenDirect(soon(t), z.Key(), echoProtocol)
	require.NoError(t, err)
	require.False(t, s.c.isDirect())
	require.NoError(t, s.Close())
	require.Zero(t, blamed.Load())
	for range strangersBurst * 3 / 4 { // the streams alone would stay within the limit
		if s, err := a.OpenDirect(soon(t), z.Key(), echoProtocol); err == nil {
			_ = s.Reset()
		} else {
			require.ErrorIs(t, err, ErrBusy)
		}
	}
	require.NotZero(t, blamed.Load(), "connections count as much as streams")
}

// A removed member loses its direct connections.
func TestDirectConnectionsOfARemovedMemberAreClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, n := newAddressBook(), newMemNet()
		a, z := n.on(t, b, 1), n.on(t, b, 2)
		s := alone(t, a, z.Key(), echoProtocol)
		back := alone(t, z, a.Key(), echoProtocol)
		b.write(a.Key())
		inTime(t, sweepInterval+time.Second, func() {
			_, err := s.Read(make([]byte, 1))
			require.ErrorIs(t, err, ErrReset)
		})
		time.Sleep(sweepInterval)
		require.Equal(t, 1, directsOf(z), "whom it is asked by is a's affair")
		require.NoError(t, back.Close())
	})
}

// A connection on which the protocol proposal is missing or incomplete is closed after
// handshakeTimeout.
func TestDirectTimesOutWithoutAProtocolProposal(t *testing.T) {
	for name, said := range map[string][]byte{"silence": nil, "half a hello": hello(echoProtocol)[:10], "an endless one": {0xff, 0xff, 0xff}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b, n := newAddressBook(), newMemNet()
				a, z := n.on(t, b, 1), n.on(t, b, 2)
				require.NoError(t, a.ready(t.Context(), z.Key(), echoProtocol))
				c, err := a.dialDirect(t.Context(), z.Key(), []string{directALPN})
				require.NoError(t, err)
				s, err := c.mux.OpenStream(t.Context())
				require.NoError(t, err)
				_, err = s.Write(said)
				require.NoError(t, err)
				time.Sleep(time.Second)
				require.Equal(t, 1, directsOf(z))
				time.Sleep(handshakeTimeout + 2*lingerTime)
				require.Zero(t, directsOf(z))
				z.mu.Lock()
				defer z.mu.Unlock()
				require.Empty(t, z.inbound)
			})
		})
	}
}

// Traffic in one direction keeps a connection open, and so does a peer that reads slowly.
func TestDirectStaysOpenWithOneWayTraffic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const mute = "/test/mute/2"
		b, n := newAddressBook(), newMemNet()
		ended := make(chan error, 1)
		a, z := n.on(t, b, 1), n.on(t, b, 2, func(h *Host) {
			h.Handle(mute, func(_ context.Context, s *Stream) {
				defer s.Close()
				var err error
				for err == nil {
					time.Sleep(time.Minute)
					_, err = s.Read(make([]byte, 1000))
				}
				ended <- err
			})
		})
		s := alone(t, a, z.Key(), mute)
		for range 100 {
			_, err := s.Write(make([]byte, 1000))
			require.NoError(t, err)
		}
		require.NoError(t, s.CloseWrite())
		require.Equal(t, io.EOF, <-ended)
		require.NoError(t, s.Close())
	})
}
