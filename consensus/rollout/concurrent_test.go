package rollout

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

// With any sequence of events, at most one concurrent rollout lets robots switch, every rollout
// ends, and all replicas agree.
func TestRandomConcurrentRollouts(t *testing.T) {
	components := []string{"app", "models", "nav"}
	beside, active := 0, 0
	for seed := range uint64(6) {
		rng := rand.New(rand.NewPCG(seed, 11))
		g := newRig(t, 6+rng.IntN(20), 1+rng.IntN(4), 1+rng.IntN(2))
		g.at(ChoiceLevel)
		replica, counter := g.state.Clone(), uint64(0)
		for range 250 {
			if counter < 12 && rng.IntN(12) == 0 {
				counter++
				randomPlan(g, rng)
				randomChoice(g, rng)
				version := fmt.Sprint("1.", counter)
				component := components[rng.IntN(len(components))]
				g.release(version, counter, func(r *manifest.Release) { r.Component = component })
				if r := g.state.unfinishedOf(component); r != nil && rng.IntN(2) == 0 {
					g.plan.Choose(Choice{Generation: 1, Replaces: r.ID})
				}
				_ = g.apply(g.startOf(version))
			}
			if g.state.Rollout != nil {
				randomLook(g, rng)
			}
			holdsOneLane(t, g.state)
			beside = max(beside, len(g.state.openRollouts()))
		}
		for n := 0; g.state.live(); n++ {
			require.Less(t, n, 3000, "seed %d: no end: %s", seed, Explain(g.state.Order()))
			g.pass(600)
			for _, r := range g.state.unfinishedRollouts() {
				_ = g.observe(g.commitsOf(r, 1<<20, members(r.Opened)...)...)
				if r.Status == order.Held || n%50 == 49 {
					_ = g.apply(&Decision{Kind: KindIntent, Intent: g.intent(Intent{Verb: VerbResume, Rollout: r.ID})})
				}
			}
			_ = g.advance()
			holdsOneLane(t, g.state)
		}
		for _, entry := range g.log {
			_ = replica.ApplyLog(replica.Index+1, entry)
		}
		require.Equal(t, g.state.Digest(), replica.Digest(), "seed %d: replicas differ", seed)
		for _, c := range g.state.Components {
			if !c.Active.IsZero() {
				active++
			}
		}
	}
	require.Equal(t, 3, beside, "three components at once")
	require.Greater(t, active, 3, "hardly any rollout was finished")
}

// holdsOneLane checks that robots may switch for only one rollout. Orders must show that rollout,
// unless another has just started or ended.
func holdsOneLane(t *testing.T, s *State) {
	if s.Rollout.ended() || s.isNew(s.Rollout) {
		return
	}
	for _, r := range s.Beside {
		require.False(t, s.withRollout(r).hasTurn(), "rollout %d has a batch open, and orders show %d", r.ID, s.Rollout.ID)
	}
}

func randomChoice(g *rig, rng *rand.Rand) {
	some := func(n int) (s member.Set) {
		for range n {
			s = s.With(rng.IntN(len(g.roster.Members)))
		}
		return normalize(s)
	}
	c := Choice{}
	switch rng.IntN(5) {
	case 0:
		c.First = some(1 + rng.IntN(3))
	case 1:
		c.Only = some(5)
	case 2:
		c.Together = some(3)
	case 3:
		c.Last = some(3)
	}
	if !c.IsZero() {
		c.Generation = 1
	}
	g.plan.Choose(c)
}

// randomLook applies a random event to one of the rollouts.
func randomLook(g *rig, rng *rand.Rand) {
	all := g.state.unfinishedRollouts()
	if len(all) == 0 || rng.IntN(12) == 0 {
		randomStep(g, rng)
		return
	}
	r := all[rng.IntN(len(all))]
	switch rng.IntN(8) {
	case 0:
		i := rng.IntN(len(g.roster.Members))
		_ = g.apply(&Decision{Kind: KindIntent, Intent: g.intent(Intent{Verb: VerbSkip, Rollout: r.ID, Robots: new(setOf(member.Index(i)))})})
	case 1:
		verb := []Verb{VerbPause, VerbResume, VerbResume}[rng.IntN(3)]
		if rng.IntN(20) == 0 {
			verb = VerbRollback
		}
		_ = g.apply(&Decision{Kind: KindIntent, Intent: g.intent(Intent{Verb: verb, Rollout: r.ID})})
	case 2, 3:
		for _, i := range members(r.Opened) {
			_ = g.observe(g.healthOf(r, i, func(h *member.Health) {
				h.Phase = []member.Phase{member.Fetching, member.Armed, member.Trial, member.Committed}[rng.IntN(4)]
				if at, found := r.record(i); h.Phase >= member.Trial || found && r.Records[at].Running {
					h.Phase, h.Running = max(h.Phase, member.Trial), h.Release
				}
				if rng.IntN(200) == 0 {
					h.Result, h.Reason = member.Failed, "probe"
				}
			}))
		}
	case 4, 5:
		_ = g.observe(g.commitsOf(r, uint32(rng.IntN(4000)), members(r.Opened)...)...)
	default:
		g.pass(int64(rng.IntN(900)))
		_ = g.advance()
	}
}

// After 21 consecutive failures all releases stay blocked, and no robot keeps one because the
// order's list is full.
func TestBlockedReleasesStayBlocked(t *testing.T) {
	g := newRig(t, 5, 1, 1)
	g.at(ChoiceLevel)
	g.release("1.0", 1)
	require.NoError(t, g.apply(g.startOf("1.0")))
	g.finish()
	bad := manifest.Ref{Counter: 2, Digest: manifest.Sum([]byte("the first"))}
	g.state.quarantine("app", bad)
	for n := range order.MaxQuarantine {
		require.Equal(t, GoingBack, TargetFor(g.state.Order(), 0, "app", bad).Cause, "%d others failed", n)
		g.state.quarantine("app", manifest.Ref{Counter: uint64(3 + n), Digest: manifest.Sum([]byte{byte(n)})})
	}
	require.True(t, g.state.quarantined(bad.Digest))
	o := g.state.Order()
	require.Len(t, o.Quarantine, order.MaxQuarantine)
	require.Equal(t, CatchingUp, TargetFor(o, 0, "app", bad).Cause, "it leaves what orders have no room to name")

	good := manifest.Ref{Counter: 99, Digest: manifest.Sum([]byte("newer"))}
	require.Equal(t, CatchingUp, TargetFor(o, 0, "app", good).Cause, "nobody knows whether it is one of those")
	g.release("2.0", 100)
	require.NoError(t, g.apply(g.startOf("2.0")))
	g.finish()
	later := manifest.Ref{Counter: 101, Digest: manifest.Sum([]byte("replaced"))}
	require.Equal(t, Stay, TargetFor(g.state.Order(), 0, "app", later).Cause, "what failed before 2.0 needs no room")
	require.True(t, g.state.quarantined(bad.Digest))
}

// A voter may allow a robot to switch just before its batch is recalled. The newer rollout waits
// until that is known. A release that the robot may be running is blocked by a rollback.
func TestBatchIsClosedAsItsRobotSwitches(t *testing.T) {
	g := twoComponents(t)
	require.NoError(t, g.apply(g.startOf("1.1")))
	require.NoError(t, g.advance())
	r := g.state.Rollout
	canary := members(r.Open)[0]
	require.NoError(t, g.apply(g.startOf("m2")))
	require.NoError(t, g.advance())
	require.Empty(t, g.state.Rollout.Open)
	unheard := g.fork(t)

	g.onTrial(r, setOf(canary))
	g.pass(recallSeconds)
	_ = g.advance()
	require.Empty(t, g.state.unfinishedOf("models").Open, "it switches")
	require.NoError(t, g.observe(g.commitsOf(r, 0, canary)...))
	_ = g.advance()
	require.Equal(t, 1, g.state.unfinishedOf("models").Open.Count())
	require.Equal(t, []int{int(canary)}, g.state.unfinishedOf("app").Opened.All(), "it had its turn")

	unheard.pass(recallSeconds)
	require.NoError(t, unheard.advance())
	require.Equal(t, 1, unheard.state.unfinishedOf("models").Open.Count())
	require.Empty(t, unheard.state.unfinishedOf("app").Opened, "it gets another")
	require.NoError(t, unheard.takeBack(r.ID, ""))
	require.True(t, unheard.state.quarantined(r.Plan.Release.Digest))
}

// Orders show the end of each rollout, even if two end at the same time. A partial rollout leaves
// no other trace.
func TestOrdersShowTheEndOfEveryRollout(t *testing.T) {
	g := twoComponents(t)
	require.NoError(t, g.apply(g.startOf("1.1")))
	g.plan.Choose(Choice{Generation: 1, Only: setOf(1, 2, 3, 4)})
	require.NoError(t, g.apply(g.startOf("m2")))
	watched := func(healthy uint32) {
		for _, r := range g.state.unfinishedRollouts() {
			_ = g.observe(g.commitsOf(r, healthy, members(r.Opened)...)...)
		}
	}
	for n := 0; g.state.unfinishedOf("app").Stage != order.Soak || g.state.unfinishedOf("models").Stage != order.Soak; n++ {
		require.Less(t, n, 1000)
		g.pass(30)
		watched(1000)
		_ = g.advance()
	}
	watched(1 << 20)
	shown := map[uint64]bool{}
	for range 20 {
		_ = g.advance()
		shown[g.state.Rollout.ID] = shown[g.state.Rollout.ID] || g.state.Rollout.Status == order.Finished
		g.pass(5)
	}
	require.False(t, g.state.live())
	require.Equal(t, map[uint64]bool{3: true, 4: true}, shown)
}

// The leader proposes only advances that succeed. Without this one, orders would keep showing the
// rollout that waits.
func TestAdvanceReturnsOrdersToTheRolloutWhoseRobotsSwitch(t *testing.T) {
	g := twoComponents(t)
	require.NoError(t, g.apply(g.startOf("1.1")))
	r := g.untilBatch(order.Canary)
	g.onTrial(r, r.Open)
	require.NoError(t, g.apply(g.startOf("m2")))
	require.NoError(t, g.advance())
	require.Equal(t, "models", g.state.Order().Rollout.Component)
	g.now += showSeconds
	require.NoError(t, g.advance())
	require.Equal(t, "app", g.state.Order().Rollout.Component)
}
