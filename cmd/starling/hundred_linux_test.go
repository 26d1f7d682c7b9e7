package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

var (
	benchRobots  = flag.Int("robots", 100, "number of robots in BenchmarkRollback")
	benchProfile = flag.String("profile", "lan", "network profile in BenchmarkRollback")
)

// BenchmarkRollback measures a swarm in which each robot has its own process: the time to join, the
// idle cost, a rollout, its rollback and a freeze. artifacts/bench/README.md defines the metrics.
//
//	go test -run '^$' -bench BenchmarkRollback -benchtime 1x -timeout 1h ./cmd/starling -robots 250
func BenchmarkRollback(b *testing.B) {
	s := &largeSwarm{agedSwarm: agedSwarm{b: b, dir: b.TempDir()}}
	s.starling("init", "orchard", "--profile", *benchProfile, "--listen", "127.0.0.1:0")
	s.operator = s.start("operator", "home", "agent")
	s.await("orchard", "status")
	s.ship()
	s.starling("invite", "--uses", fmt.Sprint(*benchRobots), "-o", "invite.json")

	began := time.Now()
	s.startRobots()
	b.Cleanup(func() { // stop them in parallel, before the cleanup of each robot waits for its exit
		for _, n := range s.robots {
			require.NoError(b, syscall.Kill(n.pid, syscall.SIGTERM))
		}
	})
	s.awaitAll("joined", func(node.NodeView) bool { return true })
	joined := time.Since(began)
	s.awaitAll("committed the first release", runsFirstRelease)

	for b.Loop() { // the first call discards earlier metrics
		b.ReportMetric(joined.Seconds(), "join-s")
		s.reportIdle()
		watchForFalseAlarms(b, s.operator.socket(), func() {
			began = time.Now()
			s.reportGrowth("rollout-cpu-s", func(n *idleNode) float64 { return n.cpu(b).Seconds() }, s.ship)
			b.ReportMetric(time.Since(began).Seconds(), "rollout-s")
			began = time.Now()
			s.starling("rollback", "--yes", "--reason", "benchmark")
			s.awaitAll("rolled back", runsFirstRelease)
			b.ReportMetric(time.Since(began).Seconds(), "rollback-s")
		})
		b.ReportMetric(s.freeze().Seconds(), "freeze-s")
		s.starling("freeze", "--clear", "--yes")
	}
}

// A largeSwarm is an operator's node and many robots.
type largeSwarm struct {
	agedSwarm
	robots []*idleNode
}

// startRobots starts processes that share a few cores. Each gets one Go processor and coarse timers,
// because the runtimes' own wake-ups would otherwise take a fifth of an overloaded computer. The robots
// have a low priority, because a real laptop does not share its processor with them. As root, each
// also gets its own process table, which it would otherwise search for its program among those of all others.
func (s *largeSwarm) startRobots() {
	runtime.LockOSThread() // a child inherits the timer slack of the thread
	defer runtime.UnlockOSThread()
	require.NoError(s.b, unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(2*time.Millisecond), 0, 0, 0))
	for i := range *benchRobots {
		name := fmt.Sprint("r", i+1)
		join := s.command("join", "invite.json", "--dir", name, "--name", name, "--listen", "127.0.0.1:0", "--run")
		robot := exec.Command("nice", join.Args...)
		if os.Geteuid() == 0 {
			robot = exec.Command("sh", append([]string{"-c", `mount -t proc proc /proc && exec nice "$@"`, "sh"}, join.Args...)...)
			robot.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID, Unshareflags: syscall.CLONE_NEWNS}
		}
		robot.Dir, robot.Env = join.Dir, append(join.Env, "GOMAXPROCS=1")
		s.robots = append(s.robots, s.startCommand("robot", name, robot))
	}
	require.NoError(s.b, unix.Prctl(unix.PR_SET_TIMERSLACK, 0, 0, 0, 0))
}

// largeSwarmTimeout bounds each wait for all robots.
const largeSwarmTimeout = 15 * time.Minute

func runsFirstRelease(robot node.NodeView) bool {
	return slices.ContainsFunc(robot.Reports, func(r node.ReportView) bool {
		return r.Component == "app" && r.Phase == "committed" && r.Running != nil && r.Running.Version == "1.1"
	})
}

// awaitAll polls the operator's node until it lists every robot, and done is true for each.
func (s *largeSwarm) awaitAll(what string, done func(node.NodeView) bool) {
	operator := api.Dial(s.operator.socket())
	defer operator.Close()
	for began, poll := time.Now(), time.Tick(500*time.Millisecond); ; <-poll {
		all, err := operator.Nodes(s.b.Context())
		require.NoError(s.b, err)
		n := 0
		for _, w := range all.Nodes {
			if w.Role == "robot" && done(w) {
				n++
			}
		}
		if n == len(s.robots) {
			return
		}
		require.Less(s.b, time.Since(began), largeSwarmTimeout, "only %d of %d robots have %s", n, len(s.robots), what)
	}
}

// reportIdle reports the CPU time, the wake-ups and the memory of the nodes, while nothing polls them.
func (s *largeSwarm) reportIdle() {
	time.Sleep(idleSettle)
	s.reportGrowth("cpu-%", func(n *idleNode) float64 { return 100 * float64(n.cpu(s.b)) / float64(idleWindow) }, func() {
		s.reportGrowth("wakeups/s", func(n *idleNode) float64 { return n.wakeups(s.b) / idleWindow.Seconds() }, func() { time.Sleep(idleWindow) })
	})
	s.report("memory-MiB", func(n *idleNode) float64 { return n.residentMiB(s.b) })
}

// reportGrowth reports by how much a counter of each node grows during an action.
func (s *largeSwarm) reportGrowth(unit string, counter func(*idleNode) float64, action func()) {
	before := map[*idleNode]float64{s.operator: counter(s.operator)}
	for _, n := range s.robots {
		before[n] = counter(n)
	}
	action()
	s.report(unit, func(n *idleNode) float64 { return counter(n) - before[n] })
}

// report reports a value of the operator's node, of the median robot, and of the robot with the highest.
func (s *largeSwarm) report(unit string, value func(*idleNode) float64) {
	var robots []float64
	for _, n := range s.robots {
		robots = append(robots, value(n))
	}
	slices.Sort(robots)
	s.b.ReportMetric(value(s.operator), "operator-"+unit)
	s.b.ReportMetric(robots[len(robots)/2], "robot-median-"+unit)
	s.b.ReportMetric(robots[len(robots)-1], "robot-max-"+unit)
}

// freeze freezes updates, and returns the time from the start of the command until the last robot
// was frozen. It uses the times of the robots' events, so that reading them does not count.
func (s *largeSwarm) freeze() (took time.Duration) {
	ctx, cancel := context.WithTimeout(s.b.Context(), largeSwarmTimeout)
	defer cancel()
	began := time.Now()
	s.starling("freeze", "--reason", "benchmark")
	frozenAfter := func(n *idleNode) time.Duration {
		robot := api.Dial(n.socket())
		defer robot.Close()
		for h, err := range robot.Events(ctx, 0) {
			require.NoError(s.b, err, n.dir)
			if e := h.Event; e != nil && e.Frozen && e.Time.After(began) {
				return e.Time.Sub(began)
			}
		}
		s.b.Fatalf("the robot in %s has not received the freeze: %v", n.dir, ctx.Err())
		return 0
	}
	for _, n := range s.robots {
		took = max(took, frozenAfter(n))
	}
	return took
}
