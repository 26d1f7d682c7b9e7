package node

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
)

// addLaptop adds a second operator's node, which is not a voter.
func (s *swarm) addLaptop(name string) *testNode {
	i, err := join.New(join.Invite{
		Swarm: "orchard-3", Root: s.op.cluster.ReadyView().Root, Operator: s.op.cluster.Key(), Addrs: []string{s.op.rpc.Bulk.Addr().String()},
		Role: member.Operator, NoVote: true, Expires: time.Now().Add(time.Hour), Uses: 1,
	})
	require.NoError(s.t, err)
	require.NoError(s.t, s.op.admin.Book.Add(i))
	cfg := loopback(filepath.Join(s.dir, name))
	cfg.Name, cfg.Invite, cfg.OperatorKey = name, i, s.operator
	return s.start(cfg)
}

// Two operators publish at the same time. One succeeds; the other gets an error immediately and
// publishes again. In the end both releases are listed.
func TestConcurrentPublishFailsFastAndCanBeRetried(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	s := newSwarm(t, 4)
	s.wait("the swarm has started", func() bool { return s.op.cluster.ReadyView().Order != nil })
	south := s.addLaptop("south")
	s.wait("both laptops have what is decided", func() bool {
		return south.cluster.IsReady() && south.cluster.ReadyView().Order != nil && south.cluster.ReadyView().Me() != nil &&
			s.op.cluster.ReadyView().Trust.Ref() == south.cluster.ReadyView().Order.Trust && s.op.cluster.ReadyView().RosterRef == s.op.cluster.ReadyView().Order.Roster
	})
	laptops := []*testNode{s.op, south}
	base := s.op.cluster.ReadyView().Trust.Bundle()
	var rels []*manifest.Release
	var bundles []*trust.Bundle
	for _, v := range []string{"1.1.0", "1.3.0"} {
		rel := s.build(v, filepath.Join(s.dir, v+".star"))
		b, err := trust.Publish(base, []*manifest.Release{rel}, s.signers(), time.Now())
		require.NoError(t, err)
		rels, bundles = append(rels, rel), append(bundles, b)
	}
	type outcome struct {
		published bool
		err       error
	}
	outcomes := []chan outcome{make(chan outcome, 1), make(chan outcome, 1)}
	for i, l := range laptops {
		go func() {
			ok, err := l.TakeTrust(s.ctx, bundles[i].Encode())
			outcomes[i] <- outcome{ok, err}
		}()
	}
	first, second := <-outcomes[0], <-outcomes[1]
	loser, lost, won := 1, second, first
	if first.err != nil {
		loser, lost, won = 0, first, second
	}
	require.NoError(t, won.err, "the other laptop: %v", lost.err)
	require.True(t, won.published)
	require.ErrorIs(t, lost.err, verified.ErrOvertaken)
	require.ErrorContains(t, lost.err, "app "+rels[loser].Version+" was not published")
	l := laptops[loser]
	require.True(t, hasNotPublishedEvent(l.Events(0), rels[loser].Version))

	rel := rels[loser]
	rel.Counter = 9 // the other release has used its counter
	b, err := trust.Publish(l.cluster.ReadyView().Trust.Bundle(), []*manifest.Release{rel}, s.signers(), time.Now())
	require.NoError(t, err)
	ok, err := l.TakeTrust(s.ctx, b.Encode())
	require.NoError(t, errors.Join(err, s.ctx.Err()))
	require.True(t, ok)
	for _, l := range laptops {
		s.wait("both are listed", func() bool {
			return len(l.cluster.ReadyView().Trust.Releases()) == 2 && l.cluster.ReadyView().Trust.Ref() == l.cluster.ReadyView().Order.Trust
		})
	}
}

func hasNotPublishedEvent(all []Event, version string) bool {
	for _, e := range all {
		if e.Kind == "not-published" && strings.Contains(e.Text, version) {
			return true
		}
	}
	return false
}

// The leader must have the published documents before it accepts a publication. If they were lost
// with the operator's laptop, the voters could not sign any further order.
func TestPublishNeedsItsDocumentsOnTheLeader(t *testing.T) {
	slowtest.Skip(t)
	if testing.Short() {
		t.Skip("a whole swarm")
	}
	t.Parallel()
	s := newSwarm(t, 4, "1.0.0")
	s.wait("all on 1.0.0", s.all("1.0.0"))
	v := s.op.cluster.ReadyView()
	w := rollout.Publish{
		Format: rollout.PublishFormat, Swarm: v.Swarm, ExpectTrust: v.Order.Trust.Digest, ExpectRoster: v.Order.Roster.Digest,
		Trust: v.Order.Trust, Roster: order.RosterRef{Epoch: v.Order.Roster.Epoch + 1, Digest: manifest.Sum([]byte("lost"))}, Roles: v.Roles(),
	}
	d := &rollout.Decision{Format: rollout.DecisionFormat, Kind: rollout.KindPublish, Publish: w.Seal().Sign(s.operator).Encode()}
	s.wait("the leader says what it lacks", func() bool {
		err := s.op.admin.Proposer.ProposeOnce(s.ctx, s.op.cluster.ReadyView(), d)
		require.Error(t, err)
		return strings.Contains(err.Error(), "the leader cannot download the documents to publish")
	})
	require.NoError(t, s.op.SetLabels(s.ctx, "r01", map[string]string{"site": "north"}))
	s.wait("r01 has its label", func() bool { return s.robots[1].cluster.ReadyView().Roster.ByID("r01").Labels["site"] == "north" })
}
