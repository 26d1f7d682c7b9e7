package p2p

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// A blackHole drops the writes that need a packet larger than mtu.
type blackHole struct {
	net.Conn
	mtu int
}

func (c blackHole) Write(b []byte) (int, error) {
	if min(len(b)+ipv4Headers, 1500) > c.mtu {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func TestProbeMTU(t *testing.T) {
	for _, c := range []struct {
		name    string
		mtu     int
		latency time.Duration
		want    int
		unknown bool
	}{
		{name: "Ethernet", mtu: 1500, latency: time.Millisecond},
		{name: "a slow link is no black hole", mtu: 1500, latency: 900 * time.Millisecond},
		{name: "PPPoE", mtu: 1492, latency: 10 * time.Millisecond, want: 1492},
		{name: "a tunnel over LTE", mtu: 1300, latency: 100 * time.Millisecond, want: 1280},
		{name: "a link that is down", latency: time.Millisecond, unknown: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const addr = "10.0.0.1:7947"
				network := newMemNet()
				network.latency = c.latency
				newAddressBook().start(t, 1, func(cfg *Config) { cfg.Listener = network.listen(addr) })
				h, err := New(Config{Key: keyNumber(2), Dial: func(ctx context.Context, addr string) (net.Conn, error) {
					conn, err := network.dial(ctx, addr)
					return blackHole{conn, c.mtu}, err
				}})
				require.NoError(t, err)
				limit, err := h.ProbeMTU(soon(t), addr)
				require.Equal(t, c.unknown, err != nil, "%v", err)
				require.Equal(t, c.want, limit)
			})
		})
	}
}
