package node

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/consensus/order"
)

// A cause that does not fit into a health report reaches the operator whole, also after a restart of
// both nodes. Other robots do not get it.
func TestOperatorSeesTheWholeCause(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	s := newSteadySwarm(t, 4, "1.0.0")
	s.wait("all on 1.0.0", s.all("1.0.0"))

	cause := strings.Repeat("cannot open the lidar; ", 12) + "check the cable"
	dir, star := t.TempDir(), filepath.Join(s.dir, "1.1.0.star")
	require.NoError(t, os.WriteFile(filepath.Join(dir, "run"), []byte("#!/bin/sh\necho '"+cause+"'\nexit 3\n"), 0o755))
	s.counter++
	bad, err := bundle.Build(s.ctx, bundle.Spec{
		Component: "app", Version: "1.1.0", Counter: s.counter,
		Variants: []bundle.VariantSpec{{Name: "all", Path: dir, Driver: "dirslot", Run: []string{"run"}}},
	}, s.owner, star, nil)
	require.NoError(t, err)
	s.publish(bad, star)
	s.rollOut(bad)
	s.wait("it is rolled back", func() bool { return s.status() == order.Reverted })
	s.wait("the status has the cause", func() bool { return strings.Contains(s.op.Status().Rollout.Text, cause) })

	var canary, other *testNode
	for _, r := range s.robots {
		if strings.Contains(r.Status().Here[0].Reason, cause) {
			canary = r
		} else if r.Status().Self.Voter {
			other = r
		}
	}
	require.NotNil(t, canary, "the robot's own status has the cause")
	id := canary.cluster.ID()
	reason := func(on *testNode) string {
		if w, err := on.NodeByID(id); err == nil && len(w.Reports) > 0 {
			return w.Reports[0].Reason
		}
		return ""
	}
	s.wait("a voter names the command", func() bool {
		return strings.Contains(reason(other), "on the operator's laptop, run: starling node show")
	})
	_, err = other.rpc.Call(s.ctx, canary.cluster.Key(), "/starling/cause/1", []byte("app"), 8<<10)
	require.Error(t, err)

	for _, m := range []*testNode{canary, s.op} {
		m.stop()
		<-m.gone
	}
	s.restart(canary)
	s.op = s.start(s.op.cfg)
	s.wait("the cause is fetched again", func() bool { return strings.HasSuffix(reason(s.op), cause) })
}
