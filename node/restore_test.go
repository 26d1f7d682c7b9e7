package node

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// backedUp returns a bootstrapped swarm, and the spare node from its operator's backup.
func backedUp(t *testing.T) (*swarm, *Heir) {
	s, key := newSwarmFor(t, 2*time.Minute, 4), newKey(t)
	s.wait("the swarm decides", s.rosterDecided)
	require.NoError(t, s.op.admin.Do(s.ctx, func(ctx context.Context, v *verified.View) error {
		next, err := WithOperator(v.Roster, v.RosterRef.Digest, envelope.KeyOf(key), true)
		if err != nil {
			return err
		}
		return s.op.admin.SignRoster(ctx, v, next)
	}))
	s.wait("the spare is a member", s.rosterDecided)
	hand, err := s.op.Handover(s.ctx)
	require.NoError(t, err)
	return s, &Heir{Swarm: s.op.cluster.ReadyView().Swarm, Root: s.op.cluster.ReadyView().Root, Key: key, Documents: hand.Documents}
}

// rosterDecided reports whether every unrevoked node has the operator's roster, and an order that
// names it.
func (s *swarm) rosterDecided() bool {
	want := s.op.cluster.ReadyView()
	for _, m := range append([]*testNode{s.op}, s.robots...) {
		if !m.cluster.IsReady() {
			return false
		}
		v := m.cluster.ReadyView()
		if want.Roster.ByID(v.ID) != nil && (v.Order == nil || v.Order.Roster != want.RosterRef || v.RosterRef != want.RosterRef) {
			return false
		}
	}
	return true
}

// restore stops the operator's node, restores it from h, and returns the roster once the restored
// node has taken over.
func (s *swarm) restore(h *Heir) *member.Roster {
	s.op.stop()
	<-s.op.gone
	cfg := loopback(filepath.Join(s.dir, "heir"))
	cfg.OperatorKey = s.operator
	_, err := Restore(cfg.Dir, h)
	require.NoError(s.t, err)
	s.op = s.start(cfg)
	s.wait("the heir is no spare any more", func() bool {
		_, err := os.Stat(s.op.cluster.Dir.Path("replaces"))
		return errors.Is(err, fs.ErrNotExist) && s.op.cluster.IsReady() && s.op.cluster.ReadyView().Me().Labels[SpareLabel] == "" && s.rosterDecided()
	})
	return s.op.cluster.ReadyView().Roster
}

// The takeover is a single roster change, so the roster always shows which laptop is in use, even
// if the restored laptop is lost too.
func TestRestoredOperatorTakesOverInOneRosterChange(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	s, h := backedUp(t)
	before := s.op.cluster.ReadyView().Roster.Epoch
	h.Replaces = "op"
	r := s.restore(h)
	require.Nil(t, r.ByID("op"))
	require.Equal(t, before+1, r.Epoch)
}

func TestRestoredOperatorWithoutAReplacementKeepsAllMembers(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	s, h := backedUp(t)
	require.NoError(t, s.op.SetLabels(s.ctx, "r01", map[string]string{"site": "north"}))
	s.wait("the backup is behind", s.rosterDecided)
	r := s.restore(h)
	require.NotNil(t, r.ByID("op"))
	require.Equal(t, "north", r.ByID("r01").Labels["site"])
}

func TestRestoredOperatorReplacesAMemberNewerThanItsBackup(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	s, h := backedUp(t)
	s.addRobot("r05")
	s.wait("the backup is behind", func() bool { return s.op.cluster.ReadyView().Roster.ByID("r05") != nil && s.rosterDecided() })
	before := s.op.cluster.ReadyView().Roster.Epoch
	h.Replaces = "r05"
	r := s.restore(h)
	require.True(t, verified.RosterEntry(r, "r05").Revoked)
	require.Equal(t, before+1, r.Epoch)
}
