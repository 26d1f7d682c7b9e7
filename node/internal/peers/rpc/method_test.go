package rpc

import (
	"context"
	"crypto/ed25519"
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
)

type message struct {
	Format uint   `cbor:"0,keyasint"`
	Text   string `cbor:"1,keyasint"`
}

func TestMethod(t *testing.T) {
	errForbidden := errors.New("forbidden text")
	m := Method[message, message]{
		Name: "/echo/2", Format: 2, MaxRequest: 32, MaxResponse: 32,
		Fallback: &Method[message, message]{Name: "/echo/1", Format: 1, MaxRequest: 32, MaxResponse: 32},
		Check:    func(r *message) error { return map[string]error{"forbidden": errForbidden}[r.Text] },
	}
	var failure error // of the newer protocol
	rc := &Client{Cluster: clustertest.State(t, clustertest.View(1, nil))}
	rc.Cluster.PrivateKey = ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	rc.Register(
		m.Serve(func(_ context.Context, _ envelope.Key, q *message) (*message, error) {
			return &message{2, q.Text}, failure
		}),
		m.Fallback.Serve(func(_ context.Context, _ envelope.Key, q *message) (*message, error) { return q, nil }),
	)
	call := func(q message) (*message, error) { return m.Call(t.Context(), rc, rc.Cluster.Key(), q) }

	r, err := call(message{1, "hello"})
	require.NoError(t, err)
	require.Equal(t, &message{2, "hello"}, r)
	_, err = call(message{3, "hello"})
	require.ErrorIs(t, err, canonical.ErrFuture)
	_, err = call(message{1, strings.Repeat("x", 32)})
	require.ErrorIs(t, err, canonical.ErrTooLarge)

	failure = p2p.ErrReset
	_, err = call(message{1, "hello"})
	require.ErrorIs(t, err, p2p.ErrReset, "the member may have handled the request, so it is not sent again")

	failure = p2p.ErrRefused
	r, err = call(message{1, "hello"})
	require.NoError(t, err)
	require.Equal(t, &message{1, "hello"}, r)
	_, err = call(message{1, "forbidden"})
	require.ErrorIs(t, err, errForbidden, "the response of the fallback is checked too")

	m.Fallback = nil
	_, err = call(message{1, "hello"})
	require.ErrorIs(t, err, p2p.ErrRefused)
}
