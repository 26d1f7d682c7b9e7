package node

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/install"
)

// Checks the status and the actions that are available on a robot and on the operator's node after
// the first release is installed.
func TestStatusAndActionsAfterTheFirstRelease(t *testing.T) {
	s := newSwarm(t, 1, "1.0.0")
	s.wait("the robot takes part", func() bool { return s.robots[0].cluster.IsReady() })
	require.NoError(t, s.op.Begin(s.ctx, 2))
	s.wait("1.0.0 everywhere", s.all("1.0.0"))
	r := s.robots[0]

	s.wait("the laptop heard of it", func() bool {
		w, err := s.op.NodeByID("r01")
		return err == nil && w.ReportOf("app") != nil && w.ReportOf("app").Phase == member.Committed.String()
	})
	seeds := s.op.Status().Seeds
	require.Len(t, seeds, 1)
	require.Equal(t, "1.0.0", seeds[0].Release.Version)
	require.GreaterOrEqual(t, seeds[0].SentRatio, 1.0)
	rels := s.op.Releases().Releases
	require.Len(t, rels, 1)
	require.True(t, rels[0].Active)
	require.Equal(t, []string{"all"}, rels[0].Held)
	here := r.Status().Here
	require.Len(t, here, 1)
	require.Equal(t, "1.0.0", here[0].Running.String())
	require.True(t, here[0].Gate.Open)

	x, err := s.op.Explain("r01")
	require.NoError(t, err)
	require.Equal(t, "stays", x.Code)
	require.Contains(t, x.Text, "r01 runs 1.0.0")

	_, err = r.SetGate(GateRequest{Action: "permit", Owner: "pilot", Seconds: 5})
	require.ErrorIs(t, err, install.ErrGateMode)
	_, err = r.SetGate(GateRequest{Action: "open", Owner: "pilot", Seconds: 5})
	require.ErrorIs(t, err, ErrRequest)
	_, err = r.Rollback(s.ctx, "wings", "")
	require.ErrorIs(t, err, ErrRequest)
	c, err := r.Rollback(s.ctx, "app", "it hums")
	require.NoError(t, err)
	require.Equal(t, "nothing to go back to: it hums", c.Reason)

	require.NoError(t, r.Ping(s.ctx))
	ended, cancel := context.WithCancel(s.ctx)
	cancel()
	require.Error(t, r.Ping(ended))

	// The watchdog check fails while the image store's lock is held.
	held, done := make(chan struct{}), make(chan struct{})
	go r.images.Cache.Refs.RemoveIfUnused(manifest.Digest{}, func() error { //nolint:errcheck // it returns none
		close(held)
		<-done
		return nil
	})
	<-held
	short, stop := context.WithTimeout(s.ctx, 200*time.Millisecond)
	defer stop()
	err = r.Ping(short)
	close(done)
	require.ErrorContains(t, err, "store: ")
	require.ErrorIs(t, err, context.DeadlineExceeded)
}

func TestManyRevocationsWarnOfRobotsThatLookDead(t *testing.T) {
	t.Parallel()
	s := newSwarm(t, gossip.MaxKeys)
	for _, m := range s.robots {
		s.wait("it has joined", m.cluster.IsReady)
	}
	for i, m := range s.robots {
		r, err := s.op.Revoke(s.ctx, member.ID(m.cfg.Name))
		require.NoError(t, err)
		require.Equal(t, i == gossip.MaxKeys-1, strings.Contains(r.Text, "may appear offline for up to 6s after the last"), r.Text)
	}
}
