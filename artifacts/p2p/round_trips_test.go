package p2p

import (
	"context"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
)

const (
	upperProtocol = "/test/upper/1"
	newerProtocol = "/test/echo/2"
)

func handleUpper(h *Host) {
	h.Handle(upperProtocol, Answer(1<<20, time.Minute, func(_ context.Context, _ envelope.Key, request []byte) ([]byte, error) {
		if len(request) == 0 {
			return nil, errors.New("empty request")
		}
		return append(request, '!'), nil
	}))
}

// roundTrips counts the round trips that f takes. Dialing takes none on a memNet.
func (n *memNet) roundTrips(f func()) int {
	start := time.Now()
	f()
	return int(time.Since(start) / (2 * n.latency))
}

func TestQueryTakesOneRoundTrip(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, n := newAddressBook(), newMemNet()
		a, z := n.on(t, b, 1), n.on(t, b, 2, handleUpper)
		query := func() {
			got, err := a.Query(soon(t), z.Key(), upperProtocol, []byte("hello"), 100)
			require.NoError(t, err)
			require.Equal(t, "hello!", string(got))
		}
		require.Equal(t, 2, n.roundTrips(query), "TLS and the request")
		require.Equal(t, 1, n.roundTrips(query))
		n.cut()
		query() // sent again over a new connection
	})
}

func TestQueryFailsLikeCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, n := newAddressBook(), newMemNet()
		a, z := n.on(t, b, 1), n.on(t, b, 2, handleUpper)
		_, err := a.Query(soon(t), z.Key(), "/test/unknown/1", []byte("hello"), 100)
		require.ErrorIs(t, err, ErrRefused)
		_, err = a.Query(soon(t), z.Key(), upperProtocol, nil, 100)
		require.ErrorIs(t, err, ErrReset)
		_, err = a.QueryAt(soon(t), "", z.Key(), upperProtocol, []byte("hello"), 100)
		require.ErrorIs(t, err, ErrNoAddress)
		got, err := a.Query(soon(t), z.Key(), upperProtocol, make([]byte, 2*smallFrame), 1<<20)
		require.NoError(t, err)
		require.Len(t, got, 2*smallFrame+1)
	})
}

func TestOpenDirectOr(t *testing.T) {
	for _, c := range []struct {
		name       string
		direct     []string
		admit      error
		protocol   string
		roundTrips int
	}{
		{name: "newer peer", direct: []string{newerProtocol}, protocol: newerProtocol, roundTrips: 1},
		{name: "older peer", protocol: echoProtocol, roundTrips: 2},
		{name: "not admitted", direct: []string{newerProtocol}, admit: errors.New("no"), protocol: newerProtocol, roundTrips: 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b, n := newAddressBook(), newMemNet()
				a := n.on(t, b, 1)
				z := b.start(t, 2, func(cfg *Config) {
					cfg.Listener, cfg.DirectProtocols = n.listen("10.0.0.2:7000"), c.direct
					cfg.Admit = func(envelope.Key, string) error { return c.admit }
				}, func(h *Host) { h.Handle(newerProtocol, echo) })
				var s *Stream
				require.Equal(t, c.roundTrips, n.roundTrips(func() {
					var err error
					s, err = a.OpenDirectOr(soon(t), z.Key(), newerProtocol, echoProtocol)
					require.NoError(t, err)
				}))
				defer s.Close()
				require.Equal(t, c.protocol, s.Protocol())
				require.NoError(t, s.send([]byte("hello")))
				got, err := ReadFrame(s, 100)
				if c.admit != nil {
					require.ErrorIs(t, err, io.EOF, "the handler must not run")
					return
				}
				require.NoError(t, err)
				require.Equal(t, "hello", string(got))
			})
		})
	}
}

func TestLateDirectDialIsHedged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, n := newAddressBook(), newMemNet()
		var dials atomic.Int32
		a := b.start(t, 1, func(c *Config) {
			c.Listener = n.listen("10.0.0.1:7000")
			c.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
				if dials.Add(1) == 1 {
					addr = "10.0.0.9:7000" // no host responds there, as if the SYN were lost
				}
				return n.dial(ctx, addr)
			}
		})
		z := n.on(t, b, 2)
		a.links.byPeer = map[envelope.Key]Link{z.Key(): {RTT: 2 * n.latency}}
		began := time.Now()
		s, err := a.OpenDirect(soon(t), z.Key(), echoProtocol)
		require.NoError(t, err)
		defer s.Close()
		require.Less(t, time.Since(began), 500*time.Millisecond)
		require.EqualValues(t, 2, dials.Load())
	})
}
