package reports

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/robot/component"
	"github.com/starling-swarm/starling/node/join"
)

func TestABatchDoesNotWaitForARobotThatIsOffTheUpgradePath(t *testing.T) {
	old, active := clustertest.Ref("1.0", 1), clustertest.Ref("1.1", 2)
	next := &manifest.Release{Format: 1, Component: "app", Version: "1.2", Counter: 3, From: []string{"1.1"}, Variants: []manifest.Variant{
		{Name: "all", Manifest: manifest.Sum(nil), ManifestBytes: 1, Bytes: 1, Driver: "dirslot"},
	}}
	v := clustertest.View(7, func(o *order.Order) {
		o.Components = []order.Component{{Name: "app", Active: active}}
		o.Rollout = &order.Rollout{ID: 3, Component: "app", Release: next.Ref(), From: active, Status: order.Running, Open: member.Set{}.With(1)}
	})
	v.Self, v.Key = 1, v.Roster.Members[1].Key
	rs := &Service{}
	rs.Cluster, rs.Selections = clustertest.State(t, v), func() rollout.Selections { return nil }
	_, err := rs.Cluster.Docs.Put(join.ReleaseDocument, next.Encode())
	require.NoError(t, err)
	report := func(runs manifest.Ref, phase member.Phase, result member.Result) (*member.Health, string) {
		s := &component.Snapshot{Committed: runs}
		s.Running, s.Phase = runs, phase
		h := &member.Health{Component: "app", Release: active.Digest, Phase: phase, Result: result}
		return h, rs.deferUnable(v, h, s).Detail
	}

	h, why := report(old, member.Reverted, member.Failed)
	require.Equal(t, []any{next.Digest(), member.Deferred}, []any{h.Release, h.Result})
	require.Contains(t, why, "can only be installed over 1.1")
	h, _ = report(old, member.Trial, member.Unknown)
	require.Equal(t, member.Trial, h.Phase, "the trial of an intermediate release stays visible")
	h, _ = report(active, member.Committed, member.Good)
	require.Equal(t, member.Good, h.Result)
}
