package node

import (
	"context"
	"crypto/ed25519"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/node/internal/membership/admin"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// If the clock of an operator's node is more than a year past the newest signature, the node
// creates no invite and does not bootstrap the swarm until a person confirms the date.
func TestWrongClockBlocksInvitesAndBootstrap(t *testing.T) {
	key := newKey(t)
	keys := []envelope.Key{envelope.KeyOf(key)}
	signers := trust.Signers{Owner: []ed25519.PrivateKey{key}, Operator: []ed25519.PrivateKey{key}}
	b, err := trust.Init(keys, 1, keys, signers, time.Now().Add(-verified.MaxIdleTime-time.Hour))
	require.NoError(t, err)
	cfg := loopback(t.TempDir())
	cfg.OperatorKey = key
	require.NoError(t, verified.InitSwarm(cfg.Dir, "orchard-3", "op", b, key))
	n, err := New(cfg)
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	done := make(chan error, 1)
	go func() { done <- n.Run(ctx) }()
	defer func() {
		cancel()
		require.NoError(t, <-done)
		require.NoError(t, n.Close())
	}()
	<-n.Ready()

	_, err = n.Invite(ctx, InviteRequest{})
	require.ErrorIs(t, err, verified.ErrClock)
	require.ErrorContains(t, err, "the clock shows "+time.Now().Format(time.DateOnly))
	require.ErrorIs(t, n.Begin(ctx, 1), verified.ErrClock)
	require.False(t, admin.BootstrapsAutomatically(n.cluster.ReadyView()))
	require.True(t, slices.ContainsFunc(n.Status().Warnings, func(w Warning) bool { return w.Code == "clock" }))

	b, err = trust.RotateRoot(b, trust.RootChange{}, signers, time.Now())
	require.NoError(t, err)
	_, err = n.TakeTrust(ctx, b.Encode())
	require.NoError(t, err)
	_, err = n.Invite(ctx, InviteRequest{})
	require.NoError(t, err)
	require.True(t, admin.BootstrapsAutomatically(n.cluster.ReadyView()))
	require.NoError(t, n.Begin(ctx, 1))
}
