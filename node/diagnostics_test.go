package node

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/inspect/selfreport"
)

func withoutNull(t *testing.T, v any) {
	t.Helper()
	data, err := json.Marshal(v)
	require.NoError(t, err)
	require.NotContains(t, string(data), ":null")
}

func TestOwnViewAndCourseQueries(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	s := newSwarm(t, 5, "1.0.0")
	s.wait("all on 1.0.0", s.all("1.0.0"))
	_, err := s.op.Course(s.ctx, 7)
	require.ErrorIs(t, err, ErrNoRollout)
	_, err = s.op.Own(s.ctx, "nobody")
	require.ErrorIs(t, err, ErrNoMember)

	star := filepath.Join(s.dir, "1.1.0.star")
	rel := s.build("1.1.0", star)
	s.publish(rel, star)
	s.rollOut(rel)
	var o *OwnView
	ask := func(from *testNode, id member.ID, cond func() bool) func() bool {
		return func() bool {
			o, err = from.Own(s.ctx, id)
			return err == nil && cond()
		}
	}
	var sends, takes bool // each is observable for a few seconds, in either order
	s.wait("pieces flow", func() bool {
		sends = sends || ask(s.op, "", func() bool { return len(o.Links) > 0 && o.Links[0].Up > 0 })()
		takes = takes || ask(s.op, "r01", func() bool { return slices.ContainsFunc(o.Links, func(l OwnLink) bool { return l.Down > 0 }) })()
		return sends && takes
	})
	s.wait("1.1.0 done", func() bool { return s.status() == order.Finished && s.all("1.1.0")() })

	r01, r02 := s.robots[0], s.robots[1]
	require.NoError(t, r01.Record(map[string]float64{"path_error_m": 0.12}))
	s.wait("r01 is well and hears all", ask(s.op, "r01", func() bool {
		return o.Hears == 5 && o.Programs[0].Probes[0].Result == "passes" && slices.ContainsFunc(o.Links, func(l OwnLink) bool { return l.RoundTripMicros > 0 })
	}))
	require.Equal(t, []PiecesView{{Component: "app", Version: "1.1.0", Pieces: o.Pieces[0].Pieces, Parts: strings.Repeat("9", o.Pieces[0].Pieces)}}, o.Pieces)
	require.Equal(t, []string{"app", "1.1.0", "committed", ""}, []string{o.Programs[0].Component, o.Programs[0].Running, o.Programs[0].Phase, o.Programs[0].Lock})
	require.True(t, slices.ContainsFunc(o.Metrics, func(m MetricView) bool { return m.Name == "path_error_m" && m.Value == 0.12 }))
	response, err := r01.rpc.Dispatch(s.ctx, s.op.cluster.Key(), selfreport.Protocol, selfreport.EncodeRequest())
	require.NoError(t, err)
	require.Less(t, len(response), 512)
	withoutNull(t, o)

	id, voters := s.op.cluster.ReadyView().Order.Rollout.ID, 0
	for _, m := range append(s.robots, s.op) {
		c, err := m.Course(s.ctx, id)
		require.NoError(t, err, m.cluster.ID())
		withoutNull(t, c)
		var stages, robots []string
		for _, x := range c.Stages {
			if stages = append(stages, x.Stage); x.Stage != "soak" {
				robots = append(robots, x.Robots...)
			}
		}
		require.Equal(t, []string{"canary", "wave", "wave", "soak"}, stages)
		require.ElementsMatch(t, []string{"r01", "r02", "r03", "r04", "r05"}, robots)
		require.EqualValues(t, 1, c.Stages[0].SoakSeconds)
		require.NotNil(t, m.cluster.ReadyView().Roster.ByID(c.ToldBy))
		if c.ToldBy == m.cluster.ID() {
			voters++
		}
	}
	require.True(t, voters > 0 && voters < 6, "some have it themselves, others ask: %d", voters)

	require.NoError(t, os.WriteFile(filepath.Join(r01.cfg.Dir, "slots", "app", "data", "health"), []byte("secret \x1b[2J1234"), 0o644))
	fails := func() bool { return o.Programs[0].Probes[0].Result == "fails" }
	s.wait("the operator hears why", ask(s.op, "r01", func() bool { return fails() && strings.Contains(o.Programs[0].Probes[0].Text, "1234") }))
	s.wait("a robot hears that it fails", ask(r02, "r01", fails))
	require.Empty(t, o.Programs[0].Probes[0].Text, "it may not have logs")

	_, err = s.op.rpc.Call(s.ctx, r01.cluster.Key(), "/starling/own/9", selfreport.EncodeRequest(), selfreport.MaxBytes)
	require.ErrorContains(t, s.op.rpc.DescribeFailure(s.ctx, "r01", err), "r01 runs an older version of Starling")
	r02.stop()
	<-r02.gone
	_, err = s.op.Own(s.ctx, "r02")
	require.ErrorIs(t, err, ErrNoAnswer)
}

func TestOwnViewIsAvailableBeforeRun(t *testing.T) {
	t.Parallel()
	s := newSwarm(t, 0)
	s.op.stop()
	<-s.op.gone
	cfg := s.op.cfg
	cfg.Measure.Root = t.TempDir()
	n, err := New(cfg)
	require.NoError(t, err)
	defer n.Close()
	o, err := n.Own(context.Background(), "")
	require.NoError(t, err)
	require.Positive(t, o.DiskBytes)
	withoutNull(t, o)
	_, err = n.Own(context.Background(), "r01")
	require.ErrorIs(t, err, ErrNotReady)
}
