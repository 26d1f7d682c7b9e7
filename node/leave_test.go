package node

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
)

// One of two machines with cloned SD cards joins as a new member and keeps its release. The other
// machine keeps its identity.
func TestAClonedCardBecomesAMemberOfItsOwn(t *testing.T) {
	t.Parallel()
	s := newSwarm(t, 1, "1.0.0")
	s.wait("the robot", s.robots[0].cluster.IsReady)
	require.NoError(t, s.op.Begin(s.ctx, 1))
	s.wait("it runs 1.0.0", s.all("1.0.0"))
	_, err := statedir.Leave(s.robots[0].cfg.Dir)
	require.ErrorIs(t, err, statedir.ErrLocked, "not while a node runs there")

	clone := filepath.Join(s.dir, "clone")
	first := s.reconfigure(0, func(c *Config) { require.NoError(t, os.CopyFS(clone, os.DirFS(c.Dir))) })
	cfg := loopback(clone)
	cfg.Name = first.cfg.Name
	cfg.Components = []Component{s.component(clone)}
	require.NoError(t, statedir.Save(statedir.Dir(clone).Path("boots"), uint64(time.Now().Add(time.Hour).Unix())), "its reports are newer")
	second := s.start(cfg)
	s.wait("two are noticed", func() bool { return len(s.op.discovery.Clones.Recent()) > 0 })
	require.NoError(t, second.Leave(s.ctx))
	second.stop()
	<-second.gone

	kept, err := statedir.Leave(clone)
	require.NoError(t, err)
	require.FileExists(t, filepath.Join(kept, "key"))
	_, err = SwarmOf(clone)
	require.ErrorIs(t, err, statedir.ErrNotJoined)
	require.FileExists(t, filepath.Join(clone, "state", "app", "record"), "what it runs stays")

	cfg.Invite, err = s.op.Invite(s.ctx, InviteRequest{})
	require.NoError(t, err)
	s.robots = append(s.robots, s.start(cfg))
	s.wait("both run 1.0.0", s.all("1.0.0"))
	require.Equal(t, first.cfg.Name+"-2", string(s.robots[1].cluster.ReadyView().ID))
	require.NotEqual(t, first.cluster.Key(), s.robots[1].cluster.Key())
	s.wait("the first is heard again", func() bool {
		h, _, ok := s.op.reports.Health.Newest(1, "app")
		return ok && !h.Health.Leaving && s.op.cluster.Gossip.Members()[1].State == gossip.Alive
	})
}

// If the power fails while a machine leaves its swarm, the next start completes the operation.
func TestStartCompletesAnInterruptedLeave(t *testing.T) {
	d := statedir.Dir(t.TempDir())
	require.NoError(t, d.SaveMembership(statedir.Membership{Format: 1, Swarm: "orchard-3"}))
	require.NoError(t, os.WriteFile(d.Path("leaving"), []byte(`"former-1"`), 0o600))
	_, err := New(loopback(string(d)))
	require.ErrorIs(t, err, statedir.ErrNotJoined)
	require.FileExists(t, d.Path("former-1", "membership"))
	require.NoFileExists(t, d.Path("leaving"))
}
