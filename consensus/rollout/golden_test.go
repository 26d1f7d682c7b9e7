package rollout

import (
	"bytes"
	"encoding/hex"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

// updating reports whether the test was run with -update, which package vector defines.
func updating() bool { return flag.Lookup("update").Value.String() == "true" }

// goldenLog builds a level 1 log with every kind of decision.
func goldenLog(t *testing.T) *rig {
	g := started(t)
	open := members(g.state.Rollout.Open)
	require.NoError(t, g.observe(g.health(open[0], func(h *member.Health) { h.Phase, h.Running = member.Trial, h.Release })))
	require.NoError(t, g.apply(&Decision{Kind: KindIntent, Intent: g.intent(Intent{Verb: VerbPause, Rollout: 2, Reason: "wind"})}))
	require.NoError(t, g.apply(&Decision{Kind: KindIntent, Intent: g.intent(Intent{Verb: VerbResume, Rollout: 2})}))
	require.Error(t, g.advance())
	g.now += 60
	require.NoError(t, g.observe(g.health(open[0], func(h *member.Health) {
		h.Phase, h.Result, h.Reason = member.Reverted, member.Failed, "probe: no heartbeat"
	})))
	require.NoError(t, g.advance())
	require.NoError(t, g.apply(g.setVoters(0, 7)))
	p := Publish{Format: 1, Swarm: swarmID, ExpectTrust: g.state.Trust.Digest, ExpectRoster: g.state.Roster.Digest, Trust: g.state.Trust, Roster: g.state.Roster, Roles: g.state.Roles}
	p.Trust.Timestamp, p.Trust.Digest = 2, manifest.Sum([]byte("trust 2"))
	require.NoError(t, g.apply(&Decision{Kind: KindPublish, Publish: p.Seal().Sign(g.operator()).Encode()}))
	g.plan.Sim, g.plan.DespiteQuarantine, g.plan.Reason, g.plan.LeaseSeconds = true, true, "golden", 900
	require.NoError(t, g.apply(g.startOf("1.1.0")))
	require.NoError(t, g.advance())
	rep := Report{Format: 1, Stage: order.Sim, Release: g.state.Rollout.Plan.Release.Digest, Passed: true, By: "sim", Runs: 3}
	require.NoError(t, g.apply(&Decision{Kind: KindReport, Report: rep.Seal(envelope.TrustScope(g.state.TrustRoot)).Sign(testKey("bench")).Encode()}))
	require.Error(t, g.applyBytes([]byte("no decision")))
	g.finish()
	require.NoError(t, g.apply(&Decision{Kind: KindIntent, Intent: g.intent(Intent{Verb: VerbRollback, Rollout: 3, Reason: "golden"})}))
	g.release("1.2.0", 9, func(r *manifest.Release) { r.Fallbacks = []manifest.Ref{g.releases["1.0.0"].Ref()} })
	g.release("1.3.0", 10)
	g.plan.Sim, g.plan.DespiteQuarantine, g.plan.Reason = false, false, ""
	require.NoError(t, g.apply(g.startOf("1.2.0")))
	g.finish()
	require.NoError(t, g.apply(g.startOf("1.3.0")))
	require.NoError(t, g.apply(&Decision{Kind: KindIntent, Intent: g.intent(Intent{Verb: VerbRollback, Rollout: 5})}))
	require.NoError(t, g.advance())
	require.NoError(t, g.apply(&Decision{Kind: KindIntent, Intent: g.intent(Intent{Verb: VerbRollback, Rollout: 5, To: g.releases["1.0.0"].Ref()})}))
	require.NoError(t, g.stamped(g.now+year, &Decision{Kind: KindCheckpoint}))
	require.NoError(t, g.apply(&Decision{Kind: KindCheckpoint}))
	return g
}

// limitedLog builds a level 2 log with a plan that level 1 rejects.
func limitedLog(t *testing.T) *rig {
	g := newRig(t, 10, 4, 1)
	g.at(2)
	g.release("1.0.0", 1)
	g.release("1.1.0", 2)
	require.NoError(t, g.apply(g.startOf("1.0.0")))
	g.finish()
	g.plan.Limit(narrow)
	require.NoError(t, g.apply(g.startOf("1.1.0")))
	require.NoError(t, g.advance())
	require.NoError(t, g.observe(g.health(members(g.state.Rollout.Open)[0], func(h *member.Health) { h.Phase, h.Running = member.Trial, h.Release })))
	return g
}

// chosenLog builds a level 3 log. It covers every field of Choice, concurrent rollouts, a replaced
// rollout, and a rollback after completion.
func chosenLog(t *testing.T) *rig {
	g := newRig(t, 10, 4, 1)
	g.at(3)
	for n, version := range []string{"1.0", "1.1", "1.2", "1.3", "1.4"} {
		g.release(version, uint64(n+1))
	}
	for n, version := range []string{"m1", "m2"} {
		g.release(version, uint64(n+1), func(r *manifest.Release) { r.Component = "models" })
	}
	skip := func(id uint64, i member.Index) {
		require.NoError(t, g.apply(&Decision{Kind: KindIntent, Intent: g.intent(Intent{Verb: VerbSkip, Rollout: id, Robots: new(setOf(i))})}))
	}
	require.NoError(t, g.apply(g.startOf("1.0")))
	g.finish()
	g.plan.Choose(Choice{Generation: 1, First: setOf(5), Last: setOf(4), Together: setOf(7, 8, 9)})
	require.NoError(t, g.apply(g.startOf("1.1")))
	require.NoError(t, g.advance())
	skip(2, 5)
	require.NoError(t, g.advance()) // a replacement canary
	g.plan.Choose(Choice{})
	require.NoError(t, g.apply(g.startOf("m1"))) // concurrent with 1.1, and has priority
	require.NoError(t, g.advance())              // closes the batch of 1.1
	g.pass(recallSeconds)
	require.NoError(t, g.advance())
	models := g.state.Rollout
	require.EqualValues(t, 3, models.ID)
	require.NoError(t, g.observe(g.healthOf(models, members(models.Open)[0], func(h *member.Health) { h.Phase, h.Running = member.Trial, h.Release })))
	require.NoError(t, g.observe(g.commitsOf(models, 10, members(models.Open)...)...))
	require.NoError(t, g.advance())
	app := g.state.unfinishedOf("app")
	g.onTrial(app, app.Open)
	g.plan.Choose(Choice{Generation: 1, Replaces: 2, Together: setOf(7, 8, 9)}) // while a robot switches for it
	require.NoError(t, g.apply(g.startOf("1.2")))
	require.NotEmpty(t, g.state.Kept)
	require.Len(t, g.state.unfinishedRollouts(), 3)
	for range 400 {
		if !g.state.live() {
			break
		}
		g.pass(300)
		for _, r := range g.state.unfinishedRollouts() {
			_ = g.observe(g.commitsOf(r, 1<<20, members(r.Opened)...)...)
		}
		_ = g.advance()
	}
	require.False(t, g.state.live())
	g.plan.Choose(Choice{Generation: 1, Only: setOf(1, 2, 3, 6)})
	require.NoError(t, g.apply(g.startOf("1.3")))
	g.finish()
	require.Equal(t, "1.2", g.state.component("app").Active.Version)
	require.NoError(t, g.apply(&Decision{Kind: KindIntent, Intent: g.intent(Intent{Verb: VerbRollback, Rollout: 5})}))
	require.True(t, g.state.quarantined(g.releases["1.3"].Digest()))
	return g
}

// recoveryLog builds a level 5 log. It covers a wave of busy robots, extra turns, a robot that dies
// after arming, two paused rollouts, a failed hotfix and a rollback that a dependency prevents.
func recoveryLog(t *testing.T) *rig {
	g := newRig(t, 10, 4, 1)
	g.at(5)
	g.plan.BatchPermille, g.plan.InstallDeadlineSeconds = 1000, 60
	for n, version := range []string{"m1", "m2", "m3"} {
		g.release(version, uint64(n+1), func(r *manifest.Release) { r.Component = "models" })
	}
	for n, version := range []string{"1.0", "1.1", "1.2"} {
		g.release(version, uint64(n+1), func(r *manifest.Release) {
			r.Format, r.Needs = manifest.ReleaseFormat, []manifest.Need{{Component: "models", Counter: 1}}
		})
	}
	command := func(verb Verb, id uint64) error {
		return g.apply(&Decision{Kind: KindIntent, Intent: g.intent(Intent{Verb: verb, Rollout: id})})
	}
	report := func(i member.Index, phase member.Phase, locked bool) {
		require.NoError(t, g.observe(g.health(i, func(h *member.Health) { h.Phase, h.Held = phase, locked })))
	}

	require.NoError(t, g.apply(g.startOf("m1")))
	busy := members(g.untilBatch(order.Wave).Open)
	for _, i := range busy {
		report(i, member.Staged, true)
	}
	g.pass(60)
	require.NoError(t, g.advance())
	for len(g.state.Rollout.Open) > 0 { // voters have batches of their own
		g.pass(60)
		require.NoError(t, g.advance())
	}
	require.Contains(t, g.state.Rollout.Reason, "waiting for")
	report(busy[0], member.Staged, false)
	require.NoError(t, g.advance())
	report(busy[0], member.Staged, true) // it misses its extra turn
	require.NoError(t, g.advance())
	require.NotEmpty(t, g.state.Rollout.Deferrals.Missed)

	require.NoError(t, g.apply(g.startOf("1.0")))
	require.ErrorIs(t, command(VerbRollback, 1), ErrForbidden)
	g.pass(showSeconds)
	require.NoError(t, command(VerbPause, 2))
	require.NoError(t, command(VerbPause, 1))
	require.NoError(t, command(VerbResume, 2))
	require.NoError(t, g.advance())
	canary := members(g.state.Rollout.Open)[0]
	require.NoError(t, g.observe(g.commits(1, canary)...))

	g.plan.Choose(Choice{Generation: 1, Replaces: 2, First: setOf(canary)})
	require.NoError(t, g.apply(g.startOf("1.1")))
	require.NoError(t, g.advance())
	report(canary, member.Armed, false)
	g.pass(1800)
	require.NoError(t, g.advance())
	require.True(t, g.state.quarantined(g.releases["1.0"].Digest()))
	return g
}

// twoStarted returns a level 3 swarm with two running rollouts, one of them with a Choice, and a
// blocked release.
func twoStarted(t testing.TB) *rig {
	g := newRig(t, 10, 4, 1)
	g.at(ChoiceLevel)
	g.release("1.0.0", 1)
	g.release("1.1.0", 2)
	g.release("m1", 1, func(r *manifest.Release) { r.Component = "models" })
	require.NoError(t, g.apply(g.startOf("1.0.0")))
	require.NoError(t, g.advance())
	require.NoError(t, g.observe(g.commits(1, members(g.state.Rollout.Open)...)...))
	require.NoError(t, g.apply(&Decision{Kind: KindIntent, Intent: g.intent(Intent{Verb: VerbRollback, Rollout: 1})}))
	for g.state.live() {
		g.pass(3600)
		_ = g.advance()
	}
	require.Len(t, g.state.Blocked, 1)
	g.plan.Choose(Choice{Generation: 1, First: setOf(5), Last: setOf(4), Together: setOf(7, 8, 9)})
	require.NoError(t, g.apply(g.startOf("1.1.0")))
	g.plan.Choose(Choice{})
	require.NoError(t, g.apply(g.startOf("m1")))
	require.NoError(t, g.advance())
	require.Len(t, g.state.unfinishedRollouts(), 2)
	return g
}

// TestGolden freezes the state that each level computes from a log. A build that changed it would
// diverge from older voters, so such a change needs a new level.
func TestGolden(t *testing.T) {
	g := golden(t, 1, goldenLog)
	require.Equal(t, order.Reverted, g.state.Rollout.Status)
	g = golden(t, 2, limitedLog)
	require.Equal(t, narrow, g.state.Rollout.Plan.Transfer)
	g = golden(t, 3, chosenLog)
	require.Equal(t, order.Reverted, g.state.Rollout.Status)
	g = golden(t, 4, watchedLog)
	require.Equal(t, ByMetrics, g.state.Rollout.Held)

	g = golden(t, 5, recoveryLog)
	require.True(t, g.state.quarantined(g.state.Rollout.Plan.Release.Digest))

	g = golden(t, 6, windowLog)
	require.Equal(t, order.Expired, g.state.Rollout.Status)

	g = golden(t, 7, intermittentLog)
	require.Equal(t, order.Finished, g.state.Rollout.Status)

	g = golden(t, 8, apartLog)
	require.Equal(t, "1.1", g.state.component("app").Active.Version)

	g = golden(t, 9, computersLog)
	require.Equal(t, order.Finished, g.state.Rollout.Status)
}

// apartLog builds a level 8 log, in which an outdated rollback arrives before and after a current one.
func apartLog(t *testing.T) *rig {
	g := newRig(t, 10, 4, 1)
	g.at(ApartLevel)
	one, two := g.installed("app", "1.0", 1), g.installed("app", "1.1", 2)
	outdated := g.withdrawal(two, one)
	three := g.installed("app", "1.2", 3)
	require.True(t, outdated.Settled(g.state.Order()))
	require.ErrorIs(t, g.record(outdated, nil), ErrStale)
	require.NoError(t, g.record(g.withdrawal(three, two), nil))
	require.True(t, outdated.Settled(g.state.Order()))
	require.ErrorIs(t, g.record(outdated, nil), ErrStale)
	return g
}

func TestOutdatedWithdrawalNeverBlocksTheRollbackTarget(t *testing.T) { apartLog(t) }

// intermittentLog builds a level 7 log. It covers a replaced canary, an interrupted trial, soak time
// from earlier boots, a wave that waits for offline robots, and robots in storage. It then covers
// rollouts that carry settings, and a rollout that waits for a dependency in vain.
func intermittentLog(t *testing.T) *rig {
	g := newRig(t, 10, 4, 1)
	g.at(7)
	g.release("1.0", 1)
	g.plan.Expires = epoch0 + 2000
	g.plan.InstallDeadlineSeconds = 60
	g.plan.Choose(Choice{Generation: 1, First: setOf(5), Substitutes: setOf(5, 6), Fixed: setOf(9)})
	g.plan.HoldOnSilence()
	require.NoError(t, g.apply(g.startOf("1.0")))
	online := func(robots ...member.Index) {
		g.offline = minus(g.state.Rollout.all(), setOf(robots...))
		require.NoError(t, g.advance())
	}
	online(5, 6)
	online(6)
	g.onTrial(g.state.Rollout, setOf(6))
	online()
	require.NoError(t, g.observe(g.health(6, func(h *member.Health) {
		h.Phase, h.Result, h.Running, h.Boot, h.Healthy = member.Committed, member.Good, h.Release, 2, 200
		h.SetHealthyBefore(1000)
	})))
	online(6)
	online(7)
	require.Equal(t, setOf(7), g.state.Rollout.Open)
	require.NoError(t, g.observe(g.commits(60, 7)...))
	g.pass(1000)
	online()

	g.offline = nil
	g.plan.Expires, g.plan.OnSilence = g.now+14*86400, 0
	g.plan.Choose(Choice{})
	g.release("1.1", 2)
	g.release("1.2", 3)
	first, second := g.settings("s1", 1), g.settings("s2", 2)
	g.release("m1", 1, func(r *manifest.Release) {
		r.Component, r.Format, r.Needs = "models", manifest.ReleaseFormat, []manifest.Need{{Component: fleetconfig.Component, Counter: 1}}
	})
	require.NoError(t, g.apply(g.startOf("1.1", g.carrying("s1"))))
	require.NoError(t, g.advance())
	pair := g.state.Rollout
	require.NoError(t, g.apply(g.startOf("m1")))
	require.NoError(t, g.observe(g.healthOf(pair, members(pair.Open)[0], func(h *member.Health) {
		h.Component, h.Release, h.Result = fleetconfig.Component, first.Digest, member.Failed
	})))
	for g.state.live() {
		g.pass(showSeconds)
		require.NoError(t, g.advance())
	}
	require.NoError(t, g.apply(g.startOf("1.2", g.carrying("s2"))))
	g.finish()
	require.Equal(t, second, g.state.activeSettings())
	return g
}

// golden compares the states that a log produces with testdata, and returns the final rig.
func golden(t *testing.T, level uint, made func(*testing.T) *rig) *rig {
	path := fmt.Sprintf("testdata/level%d.golden", level)
	fresh := func() *rig {
		g := newRig(t, 10, 4, 1)
		g.at(level)
		return g
	}
	if updating() {
		g := fresh()
		out := fmt.Sprintf("expect: each line is a log entry and the digest of the state after it, level %d\n", level)
		for _, entry := range made(t).log {
			_ = g.applyBytes(entry)
			out += hex.EncodeToString(entry) + " " + g.state.Digest().String() + "\n"
		}
		require.NoError(t, os.WriteFile(path, []byte(out), 0o644))
	}
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	g := fresh()
	for n, line := range strings.Split(strings.TrimSpace(string(data)), "\n")[1:] {
		entry, digest, _ := strings.Cut(line, " ")
		b, err := hex.DecodeString(entry)
		require.NoError(t, err)
		_ = g.applyBytes(b)
		require.Equal(t, digest, g.state.Digest().String(), "level %d, entry %d", level, n+1)
	}
	return g
}

// FuzzApplyLog checks that no log entry makes Apply panic or break an invariant.
func FuzzApplyLog(f *testing.F) {
	var bases []*State
	for _, g := range []*rig{started(f), twoStarted(f)} {
		g.check = false
		bases = append(bases, g.state.Clone())
		for _, entry := range g.log {
			f.Add(entry)
		}
		f.Add(g.startOf("1.1.0").Encode())
	}
	g := watching(f, 10, 1, 3)
	canary := members(g.state.Rollout.Comparison.Trial)[0]
	bases = append(bases, g.state)
	f.Add((&Decision{Format: 1, Kind: KindSample, Time: g.now, Observe: [][]byte{g.sampleOf(canary, worse(canary))}}).Encode())
	f.Add([]byte{0xa1, 0x00, 0x02})
	f.Fuzz(func(t *testing.T, data []byte) {
		for _, base := range bases {
			s := base.Clone()
			err := s.ApplyLog(base.Index+1, data)
			require.NoError(t, s.check())
			if err != nil {
				s.Index, s.Time, s.Clock = base.Index, base.Time, base.Clock
				require.Equal(t, base.Digest(), s.Digest())
			}
		}
		if d, err := DecodeDecision(data); err == nil {
			require.True(t, bytes.Equal(data, d.Encode()))
		}
	})
}

// FuzzDecodeState checks that any input either fails or decodes to a state that round-trips.
func FuzzDecodeState(f *testing.F) {
	f.Add(started(f).state.Encode())
	f.Add(newRig(f, 3, 3, 1).state.Encode())
	f.Add(twoStarted(f).state.Encode())
	f.Add(watching(f, 10, 1, 3).state.Encode())
	f.Fuzz(func(t *testing.T, data []byte) {
		s, err := DecodeState(data)
		if err != nil {
			require.Nil(t, s)
			return
		}
		require.True(t, bytes.Equal(data, s.Encode()))
		_ = s.ApplyLog(s.Index+1, (&Decision{Format: 1, Kind: KindAdvance, Time: s.Time}).Encode())
		_ = s.ExplainState()
	})
}
