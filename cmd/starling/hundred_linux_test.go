package main

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node/api"
)

// BenchmarkRollback measures a rollout to 100 robots, each in its own process, and its rollback. Both
// times last from the start of the command until it has seen every robot commit.
//
//	go test -run '^$' -bench BenchmarkRollback -benchtime 1x -timeout 30m ./cmd/starling
func BenchmarkRollback(b *testing.B) {
	const robots = 100
	s := &agedSwarm{b: b, dir: b.TempDir()}
	s.starling("init", "orchard", "--profile", "local")
	operator := api.Dial(s.start("operator", "home", "agent").socket())
	defer operator.Close()
	s.await("orchard", "status")
	s.ship()
	s.starling("invite", "--uses", fmt.Sprint(robots), "-o", "invite.json")
	for i := range robots {
		name := fmt.Sprint("r", i+1)
		s.start("robot", name, "join", "invite.json", "--dir", name, "--name", name, "--run")
		s.await(name+" ", "node", "ls")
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
