package component

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/install/installtest"
	"github.com/starling-swarm/starling/node/update"
)

// A reportingNode keeps the report that the swarm would have received last.
type reportingNode struct {
	*loneNode
	runner *Runner
	last   atomic.Pointer[member.Health]
}

func (n *reportingNode) SendReport()                { n.last.Store(n.runner.Health()) }
func (n *reportingNode) RecordEvent(_, _, _ string) {}

// A supervised is a running Runner with a committed release, whose behaviour the test can change.
type supervised struct {
	*reportingNode
	t         *testing.T
	driver    *installtest.Driver
	behaviour atomic.Pointer[installtest.Behaviour]
}

func supervise(t *testing.T) *supervised {
	r, lone := newLone(t)
	s := &supervised{reportingNode: &reportingNode{loneNode: lone, runner: r}, t: t}
	s.behaviour.Store(&installtest.Behaviour{})
	s.driver = installtest.New(t.TempDir(), func(manifest.Ref) installtest.Behaviour { return *s.behaviour.Load() })
	r.node.Reporter, r.node.History, r.cfg.Installer = s.reportingNode, s.reportingNode, s.driver
	require.NoError(t, s.driver.Move(t.Context(), committed(t, r, nil)))
	var err error
	r.probes, err = install.NewProbes([]install.Watch{{Name: "nav", Every: time.Second, Prober: s.driver}})
	require.NoError(t, err)
	return s
}

func (s *supervised) run() {
	ctx, cancel := context.WithCancel(s.t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = s.runner.Run(ctx) })
	s.t.Cleanup(func() {
		cancel()
		running.Wait()
	})
}

func (s *supervised) behave(b installtest.Behaviour) {
	s.behaviour.Store(&b)
	s.driver.Reconsider()
}

// reports checks the state that was last reported after d has passed.
func (s *supervised) reports(d time.Duration, want member.ProgramState) *member.Health {
	s.t.Helper()
	time.Sleep(d)
	synctest.Wait()
	h := s.last.Load()
	require.NoError(s.t, h.Check())
	require.Equal(s.t, want, h.Program())
	return h
}

func TestEachChangeOfTheProgramStateIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := supervise(t)
		s.run()
		s.reports(time.Minute, member.ProgramRunning)

		s.driver.Crash()
		s.reports(0, member.ProgramDown)
		s.reports(2*time.Second, member.ProgramStarting)
		s.reports(restartSettles, member.ProgramRunning)

		s.behave(installtest.Behaviour{ExitAfter: 2 * time.Second})
		require.Equal(t, cause.KeepsExiting, s.reports(10*time.Second, member.ProgramCrashLooping).Cause().Code)
		for range 300 { // while it runs briefly, and during the backoff
			s.reports(time.Second, member.ProgramCrashLooping)
		}
		s.behave(installtest.Behaviour{})
		s.reports(time.Minute+crashLoopSettles, member.ProgramRunning)

		s.behave(installtest.Behaviour{Unwell: true})
		s.reports(2*time.Minute, member.ProgramUnhealthy)

		s.driver.ByHand(t.Context(), false)
		s.reports(0, member.ProgramStopped)

		s.behave(installtest.Behaviour{FailStart: "no such device"})
		require.NoError(t, s.runner.Start(t.Context()))
		s.reports(time.Minute, member.ProgramDown)
		require.Contains(t, s.runner.Status().ProgramCause, "no such device")
	})
}

// selfRestarting restarts its program by itself, like a unit with Restart=always.
type selfRestarting struct {
	*installtest.Driver
	exits chan install.Exit
}

func (d selfRestarting) Exited() <-chan install.Exit { return d.exits }

func TestCrashLoopOfAProgramThatSystemdRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := supervise(t)
		d := selfRestarting{s.driver, make(chan install.Exit)}
		s.runner.cfg.Installer = d
		s.run()
		s.reports(time.Hour, member.ProgramRunning)
		for range crashLoopExits {
			time.Sleep(30 * time.Second)
			d.exits <- install.Exit{Code: 9, Reason: "exit status 9", Said: "cannot read format 2", Again: true}
		}
		h := s.reports(45*time.Second, member.ProgramCrashLooping)
		require.Equal(t, "its program keeps ending: exit status 9: cannot read format 2", h.Reason)
		require.Empty(t, s.reports(15*time.Second, member.ProgramRunning).Reason)
	})
}

// The output looks like a manual stop and like a text that was cut. It stays the detail of the crash loop,
// and survives a restart of the node at full length.
func TestTheCauseOfACrashLoopIsKeptWhole(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &controlled{supervised: supervise(t)}
		d := selfRestarting{c.driver, make(chan install.Exit)}
		c.runner.cfg.Installer = d
		c.start()
		defer func() { c.stop() }()
		output := "stopped by hand: " + strings.Repeat("loading... ", 20) + "no lidar"
		for range update.CrashLoop {
			time.Sleep(10 * time.Second)
			d.exits <- install.Exit{Code: 9, Reason: "exit status 9", Said: output, Again: true}
		}
		reported := c.reports(2*time.Second, member.ProgramCrashLooping).Cause()
		require.Equal(t, cause.CrashLoop, reported.Code)
		require.True(t, reported.Shortened)

		want := cause.Cause{Code: cause.CrashLoop, Detail: "5 exits: " + output}
		require.Equal(t, want, c.runner.Status().Cause)
		c.restartNode()
		require.Equal(t, want, c.runner.Status().Cause)
	})
}
