package main

import (
	"flag"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/api"
)

var (
	benchRobots  = flag.Int("robots", 100, "number of robots in BenchmarkRollback")
	benchProfile = flag.String("profile", "lan", "network profile in BenchmarkRollback")
)

// BenchmarkRollback measures a rollout to 100 robots, each in its own process, and its rollback. Both
// times last from the start of the command until it has seen every robot commit.
//
//	go test -run '^$' -bench BenchmarkRollback -benchtime 1x -timeout 30m ./cmd/starling
func BenchmarkRollback(b *testing.B) {
	robots := *benchRobots
	s := &agedSwarm{b: b, dir: b.TempDir()}
	s.starling("init", "orchard", "--profile", *benchProfile, "--listen", "127.0.0.1:0")
	operator := api.Dial(s.start("operator", "home", "agent").socket())
	defer operator.Close()
	s.await("orchard", "status")
	s.ship()
	s.starling("invite", "--uses", fmt.Sprint(robots), "-o", "invite.json")
	for i := range robots {
		name := fmt.Sprint("r", i+1)
		s.start("robot", name, "join", "invite.json", "--dir", name, "--name", name, "--listen", "127.0.0.1:0", "--run")
		require.Eventually(b, func() bool {
			_, err := operator.Node(b.Context(), member.ID(name))
			return err == nil
		}, patience, 100*time.Millisecond, "%s has not joined", name)
	}
	allRun := func(version string) bool {
		all, err := operator.Nodes(b.Context())
		require.NoError(b, err)
		n := 0
		for _, w := range all.Nodes {
			for _, r := range w.Reports {
				if r.Component == "app" && r.Phase == "committed" && r.Running != nil && r.Running.Version == version {
					n++
				}
			}
		}
		return n == robots
	}
	require.Eventually(b, func() bool { return allRun("1.1") }, 10*time.Minute, time.Second)
	for b.Loop() {
		began := time.Now()
		s.ship()
		b.ReportMetric(time.Since(began).Seconds(), "rollout-s")
		began = time.Now()
		s.starling(strings.Fields("rollback --yes --reason benchmark")...)
		require.Eventually(b, func() bool { return allRun("1.1") }, 10*time.Minute, time.Second)
		b.ReportMetric(time.Since(began).Seconds(), "rollback-s")
	}
}
