package p2p

import (
	"crypto/rand"
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	libp2ptls "github.com/libp2p/go-libp2p/p2p/security/tls"
	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
)

// Unauthenticated connections are limited in number and in duration. One address may use a quarter
// of the limit.
func TestUnfinishedHandshakesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newMemNet()
		z := n.on(t, newAddressBook(), 1)
		silent := func() net.Conn {
			c, err := n.dial(t.Context(), "10.0.0.1:7000")
			require.NoError(t, err)
			t.Cleanup(func() { c.Close() })
			return c
		}
		for range maxHandshakes / 4 {
			silent()
		}
		inTime(t, time.Second, func() {
			_, err := io.Copy(io.Discard, silent())
			require.NoError(t, err, "one more from there is sent away")
		})
		for i := range maxHandshakes * 3 / 4 {
			require.True(t, z.startHandshake(fmt.Sprint("10.0.1.", i)))
		}
		require.False(t, z.startHandshake("10.0.2.1"), "all places are taken")
		time.Sleep(handshakeTimeout + time.Second)
		require.True(t, z.startHandshake("10.9.9.9"), "they are free again")
	})
}

// Strangers with one stream each are admitted at a limited rate, and displace no member.
func TestStrangersAreAdmittedAtALimitedRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, n := newAddressBook(), newMemNet()
		n.latency = time.Microsecond
		z, member := n.on(t, b, 1), n.on(t, b, 2)
		require.NoError(t, roundTrip(soon(t), member, z.Key(), 10))
		for k := range strangersBurst + 1 {
			stranger := n.on(t, newAddressBook(), 10+k)
			s, err := stranger.OpenAt(soon(t), "10.0.0.1:7000", z.Key(), echoProtocol)
			if k == strangersBurst {
				require.ErrorIs(t, err, ErrBusy)
				continue
			}
			require.NoError(t, err, "stranger %d", k)
			require.NoError(t, s.Reset())
			synctest.Wait()
		}
		require.Contains(t, z.Connected(), member.Key())
	})
}

// A node that has no roster yet knows no members, but its own connections must last.
func TestOutgoingConnectionsHaveNoTimeLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, n := newAddressBook(), newMemNet()
		a := b.start(t, 1, func(c *Config) {
			c.Listener, c.Dial, c.Known = n.listen("10.0.0.1:7000"), n.dial, func(envelope.Key) bool { return false }
		})
		z := n.on(t, b, 2, func(h *Host) { h.Handle("/test/hold/1", hold) })
		s, err := a.Open(soon(t), z.Key(), "/test/hold/1")
		require.NoError(t, err)
		time.Sleep(StrangerAge + 2*sweepInterval)
		require.Len(t, a.Connected(), 1)
		require.NoError(t, s.Reset())
	})
}

// A peer is rejected if it uses the host's own key or an unsupported key type.
func TestOwnAndUnsupportedKeysAreRejected(t *testing.T) {
	for name, prove := range map[string]func() (crypto.PrivKey, error){
		"the host's own": func() (crypto.PrivKey, error) { return crypto.UnmarshalEd25519PrivateKey(keyNumber(2)) },
		"another kind": func() (crypto.PrivKey, error) {
			key, _, err := crypto.GenerateSecp256k1Key(rand.Reader)
			return key, err
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				key, err := prove()
				require.NoError(t, err)
				id, err := libp2ptls.NewIdentity(key, libp2ptls.WithCertTemplate(nonExpiringCert()))
				require.NoError(t, err)
				b, n := newAddressBook(), newMemNet()
				a, z := n.on(t, b, 1, func(h *Host) { h.sec.tls = id }), n.on(t, b, 2)
				require.Error(t, roundTrip(soon(t), a, z.Key(), 10))
				require.Empty(t, z.Connected())
			})
		})
	}
}

// exhaustedListener is a listener whose first Accept fails for lack of file descriptors.
type exhaustedListener struct {
	net.Listener
	rested atomic.Bool
}

func (l *exhaustedListener) Accept() (net.Conn, error) {
	if !l.rested.Swap(true) {
		return nil, syscall.EMFILE
	}
	return l.Listener.Accept()
}

func TestAcceptRetriesAfterResourceExhaustion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, n := newAddressBook(), newMemNet()
		a := n.on(t, b, 1)
		z := b.start(t, 2, func(c *Config) { c.Listener = &exhaustedListener{Listener: n.listen("10.0.0.2:7000")} })
		require.NoError(t, roundTrip(soon(t), a, z.Key(), 10))
	})
}

// A handshake that completes after Close must not register its connection, which would leak.
func TestClosedHostRegistersNoConnection(t *testing.T) {
	h, err := New(Config{Key: keyNumber(1)})
	require.NoError(t, err)
	require.NoError(t, h.Close())
	for _, c := range []*conn{{}, {mux: &direct{}}} {
		c.host, c.key, c.outbound = h, envelope.KeyOf(keyNumber(2)), true
		require.ErrorIs(t, h.register(c), ErrClosed)
	}
}

func TestLastGoodAddressesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, n := newAddressBook(), newMemNet()
		a := b.start(t, 1, func(c *Config) { c.Listener, c.Dial, c.MaxPeers = n.listen("10.0.0.1:7000"), n.dial, 2 })
		for k := range 5 {
			require.NoError(t, roundTrip(soon(t), a, n.on(t, b, 10+k).Key(), 10))
			require.LessOrEqual(t, len(a.lastGood), 2)
		}
	})
}
