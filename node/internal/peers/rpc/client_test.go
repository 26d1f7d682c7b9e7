package rpc

import (
	"context"
	"crypto/ed25519"
	"errors"
	"net"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/artifacts/pace"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/peers/network"
)

// exhaustedLimiter lets only control traffic pass.
type exhaustedLimiter struct{}

func (exhaustedLimiter) Wait(_ context.Context, c pace.Class, _ int) error {
	if c == pace.Control {
		return nil
	}
	return context.DeadlineExceeded
}

func runHost(t *testing.T, h *p2p.Host) {
	done := make(chan error, 1)
	go func() { done <- h.Run(t.Context()) }()
	t.Cleanup(func() { require.NoError(t, <-done) })
}

// openClient serves the protocols on loopback, with a rate limit that is exhausted.
func openClient(t *testing.T, protocols ...Protocol) *Client {
	listen := func() net.Listener {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		return l
	}
	rc := &Client{Cluster: clustertest.Mixed(t), Log: clustertest.Log, Limiter: exhaustedLimiter{}}
	rc.Cluster.Timing.Call, rc.Cluster.Timing.Dial = time.Minute, time.Minute
	for _, p := range protocols {
		p.Handler = func(context.Context, envelope.Key, []byte) ([]byte, error) { return nil, nil }
		rc.Register(p)
	}
	require.NoError(t, rc.Open(HostConfig{
		Ports:   &network.Ports{Bulk: listen(), Control: listen()},
		Resolve: func(envelope.Key, pace.Class) []string { return nil },
		Relay:   func(pace.Class) *p2p.RelayConfig { return nil },
		Faults:  &Faults{Cluster: rc.Cluster, History: clustertest.History(t)},
	}))
	runHost(t, rc.Bulk)
	runHost(t, rc.Control)
	return rc
}

// callAs sends an empty request to a host, from a new host with the given key.
func callAs(t *testing.T, key ed25519.PrivateKey, to *p2p.Host, protocol string) error {
	h, err := p2p.New(p2p.Config{Key: key, DialTimeout: time.Minute})
	require.NoError(t, err)
	runHost(t, h)
	_, err = h.CallAt(t.Context(), to.Addr().String(), to.Key(), protocol, nil, 1)
	return err
}

// The private keys of clustertest.Robot, clustertest.Revoked and clustertest.Stranger.
var robotKey, revokedKey, strangerKey = clustertest.Key(103), clustertest.Key(104), clustertest.Key(105)

func TestBothHostsServeOnlyMembers(t *testing.T) {
	rc := openClient(t, Protocol{Name: "/control/1"}, Protocol{Name: "/bulk/1", Bulk: true, Urgent: true})
	for protocol, host := range map[string]*p2p.Host{"/control/1": rc.Control, "/bulk/1": rc.Bulk} {
		require.NoError(t, callAs(t, robotKey, host, protocol))
		require.ErrorIs(t, callAs(t, revokedKey, host, protocol), p2p.ErrRefused)
		require.ErrorIs(t, callAs(t, strangerKey, host, protocol), p2p.ErrRefused)
	}
}

func TestUrgentProtocolsIgnoreTheRateLimit(t *testing.T) {
	rc := openClient(t, Protocol{Name: "/urgent/1", Bulk: true, Urgent: true}, Protocol{Name: "/document/1", Bulk: true})
	require.NoError(t, callAs(t, robotKey, rc.Bulk, "/urgent/1"))
	require.ErrorIs(t, callAs(t, robotKey, rc.Bulk, "/document/1"), p2p.ErrReset)
	for protocol, want := range map[string]error{"/urgent/1": p2p.ErrNoAddress, "/document/1": ErrRateLimited} {
		_, err := rc.Call(t.Context(), clustertest.Robot, protocol, nil, 1)
		require.ErrorIs(t, err, want)
	}
}

func TestRedialRetriesOnlyDuringAnOutage(t *testing.T) {
	online, _ := clustertest.Gossip(t, 3) // the index of clustertest.Robot
	for len(online.Members()) == 0 {
		<-online.Changes()
	}
	for name, c := range map[string]struct {
		err                               error
		large, leaving, offline, unwanted bool
		attempts                          int
	}{
		"outage":      {err: p2p.ErrUnreachable, attempts: 22}, // two per second, until Timing.Call has passed
		"success":     {attempts: 1},
		"reset":       {err: p2p.ErrReset, attempts: 1},
		"closed port": {err: errors.Join(p2p.ErrUnreachable, syscall.ECONNREFUSED), attempts: 1},
		"another key": {err: errors.Join(p2p.ErrUnreachable, p2p.ErrWrongKey), attempts: 1},
		"large swarm": {err: p2p.ErrUnreachable, large: true, attempts: 1},
		"leaving":     {err: p2p.ErrUnreachable, leaving: true, attempts: 1},
		"offline":     {err: p2p.ErrUnreachable, offline: true, attempts: 1},
		"unwanted":    {err: p2p.ErrUnreachable, unwanted: true, attempts: 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			rc, peer, attempts := &Client{Cluster: clustertest.Mixed(t)}, clustertest.Robot, 0
			rc.Cluster.Gossip = online
			rc.Cluster.Leaving.Store(c.leaving)
			if c.large {
				rc.Cluster.LargeFrom = 1
			}
			if c.offline {
				peer = clustertest.Base
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			err := rc.Redial(ctx, peer, func() bool { return !c.unwanted }, func() error { attempts++; return c.err })
			require.Equal(t, c.err, err, name)
			require.Equal(t, c.attempts, attempts, name)
		})
	}
}
