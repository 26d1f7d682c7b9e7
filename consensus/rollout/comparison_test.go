package rollout

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

// watching returns a swarm on 1.4 whose 1.5 canaries have soaked, so that a comparison is open.
func watching(t testing.TB, robots, models int, canaries uint16) *rig {
	g := newRig(t, robots, 4, models)
	g.at(MetricsLevel)
	g.release("1.4", 1)
	g.release("1.5", 2)
	require.NoError(t, g.apply(g.startOf("1.4")))
	g.finish()
	g.plan.CanaryMin, g.plan.BatchPermille = canaries, 1000
	g.plan.Watch([]Watch{{Name: "path_error_m", LimitPermille: 200}, {Name: "speed_mps", LimitPermille: -200}})
	require.NoError(t, g.apply(g.startOf("1.5")))
	g.untilCompared()
	return g
}

// untilCompared advances with healthy robots until a comparison is open or the rollout has ended.
func (g *rig) untilCompared() {
	for r := g.state.Rollout; !r.comparing() && r.Status == order.Running; r = g.state.Rollout {
		_ = g.observe(g.commits(1200, members(r.Opened)...)...)
		_ = g.advance()
	}
}

func measure(now, before float64) Measure {
	return Measure{Now: new(ValueOf(now)), Before: new(ValueOf(before))}
}

// usual returns the measures of a robot whose metrics have not changed.
func usual(i member.Index) []Measure {
	own := 0.11 + 0.01*float64(i%4)
	return []Measure{measure(own, own), measure(1.5, 1.5)}
}

// sampleOf returns a robot's signed sample for the open comparison.
func (g *rig) sampleOf(i member.Index, measures []Measure, change ...func(*Sample)) []byte {
	r := g.state.Rollout
	m := Sample{Format: SampleFormat, Robot: i, Question: g.state.question(r), Running: r.Plan.From.Digest, RanSeconds: 1300, Measures: measures}
	if r.Opened.Has(int(i)) {
		m.Running = r.Plan.Release.Digest
	}
	for _, f := range change {
		f(&m)
	}
	return m.Seal(swarmID).Sign(robotKey(i)).Encode()
}

// answer submits the samples of the given robots.
func (g *rig) answer(robots member.Set, of func(member.Index) []Measure) {
	d := &Decision{Kind: KindSample}
	for _, i := range members(robots) {
		d.Observe = append(d.Observe, g.sampleOf(i, of(i)))
	}
	require.NoError(g.t, g.apply(d))
}

func (g *rig) command(verb Verb) {
	require.NoError(g.t, g.apply(&Decision{Kind: KindIntent, Intent: g.intent(Intent{Verb: verb, Rollout: g.state.Rollout.ID})}))
}

func worse(member.Index) []Measure { return []Measure{measure(0.21, 0.12), measure(1.5, 1.5)} }

func TestWorseMetricHoldsAndNeverRollsBack(t *testing.T) {
	g := watching(t, 10, 1, 1)
	c := g.state.Rollout.Comparison
	require.Equal(t, []Poll{{g.state.question(g.state.Rollout), g.state.Rollout.Extract.Robots}}, g.state.Polls())
	g.answer(c.Trial, worse)
	require.ErrorContains(t, g.advance(), "canary: waiting for the metrics of robot")
	g.answer(c.Control, usual)
	require.NoError(t, g.advance())
	r := g.state.Rollout
	require.Equal(t, Revert, r.Plan.CanaryGate.OnFail)
	require.Equal(t, ByMetrics, r.Held)
	who := robots(c.Trial)
	require.Equal(t, "canary: "+who+": path_error_m 0.21, before the release 0.12; 9 robots on 1.4: 0.11 to 0.14; worse by 75 %", r.Reason)
	require.Equal(t, []string{
		r.inOrder().Why(nil).String() + " (too few robots for a significance test)",
		"canary: " + who + ": speed_mps 1.5 (1.5 before the release); 9 robots on 1.4: 1.5 to 1.5; not worse (too few robots to detect a change below the limit)",
	}, r.Comparison.Explain(&r.Plan))
	require.Empty(t, g.state.Polls())
	require.Empty(t, r.Comparison.Answers)

	g.command(VerbPause)
	require.Equal(t, r.Reason, g.state.Rollout.Reason, "a pause does not hide it")
	g.command(VerbResume)
	require.NoError(t, g.advance())
	require.Equal(t, order.Wave, g.state.Rollout.Stage, "it is judged once")
}

func TestMetricsAreComparedInEveryStage(t *testing.T) {
	g := watching(t, 20, 2, 2)
	var seen []string
	for g.state.Rollout.comparing() {
		c := g.state.Rollout.Comparison
		seen = append(seen, fmt.Sprintf("%s: %d against %d", stageName(c.Stage, c.Wave), c.Trial.Count(), c.Control.Count()))
		of := usual
		if c.Stage == order.Soak {
			of = worse
		}
		g.answer(union(c.Trial, c.Control), of)
		require.NoError(t, g.advance())
		g.untilCompared()
	}
	require.Equal(t, []string{"canary: 2 against 18", "wave 1: 6 against 12", "wave 2: 12 against 0", "soak: 20 against 0"}, seen)
	require.Contains(t, Explain(g.state.Order()), "held in final soak: robot 0, robot 2 and 8 more: path_error_m 0.21 (0.12 before the release); worse by 75%")
	g.command(VerbResume)
	require.NoError(t, g.advance())
	require.Equal(t, order.Finished, g.state.Rollout.Status)
}

func TestMissingSamplesHoldAndNameTheRobots(t *testing.T) {
	base := watching(t, 20, 1, 2)
	c := base.state.Rollout.Comparison
	first, second := setOf(members(c.Trial)[0]), setOf(members(c.Trial)[1])
	few := func(n int) member.Set { return setOf(members(c.Control)[:n]...) }
	none := func(member.Index) []Measure { return make([]Measure, 2) }
	for name, x := range map[string]struct {
		answer func(g *rig)
		holds  string
	}{
		"a canary is silent":      {func(g *rig) { g.answer(union(first, c.Control), usual) }, "canary: no metrics came from " + robots(second)},
		"a canary has no value":   {func(g *rig) { g.answer(union(first, c.Control), usual); g.answer(second, none) }, "canary: no value of path_error_m from " + robots(second) + "; and 1 more"},
		"nobody knows the metric": {func(g *rig) { g.answer(union(c.Trial, c.Control), none) }, "canary: no value of path_error_m from " + robots(c.Trial) + "; and 1 more"},
		"nobody answers":          {func(*rig) {}, "canary: no metrics came from " + robots(union(c.Trial, c.Control))},
		"few others answer":       {func(g *rig) { g.answer(union(c.Trial, few(4)), usual) }, "canary: no metrics came from " + robots(minus(c.Control, few(4)))},
		"most others are off":     {func(g *rig) { g.answer(union(c.Trial, few(5)), usual) }, ""},
		"the release brings a metric": {func(g *rig) {
			g.answer(c.Control, none)
			g.answer(c.Trial, func(member.Index) []Measure { return []Measure{{Now: new(Value(1))}, {Now: new(Value(1))}} })
		}, ""},
		"a canary says goodbye": {func(g *rig) {
			g.answer(union(first, c.Control), usual)
			require.NoError(t, g.observe(g.health(members(second)[0], func(h *member.Health) {
				h.Phase, h.Result, h.Running, h.Healthy, h.Leaving = member.Committed, member.Good, h.Release, 1200, true
			})))
		}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			g := base.fork(t)
			x.answer(g)
			if len(g.state.Polls()) > 0 {
				g.pass(c.Until - g.state.Clock - 1)
				require.ErrorIs(t, g.advance(), ErrNotYet)
				g.pass(1)
			}
			require.NoError(t, g.advance())
			require.Equal(t, x.holds, g.state.Rollout.Reason)
			require.Equal(t, x.holds == "", g.state.Rollout.Stage == order.Wave)
		})
	}
}

// Samples that a compromised leader or a stolen robot could substitute for a canary's real one.
func TestForgedSamplesAreRefused(t *testing.T) {
	g := watching(t, 50, 1, 2)
	c := g.state.Rollout.Comparison
	canary, other := members(c.Trial)[0], members(c.Control)[0]
	undrawn := members(minus(g.state.Rollout.Extract.Robots, union(union(c.Trial, c.Control), g.state.Rollout.Opened)))[0]
	bent := func(f func(*Sample)) []byte { return g.sampleOf(canary, usual(canary), f) }
	for name, sealed := range map[string][]byte{
		"signed by another":     g.sampleOf(other, usual(other), func(m *Sample) { m.Robot, m.Running = canary, g.state.Rollout.Plan.Release.Digest }),
		"not drawn":             g.sampleOf(undrawn, usual(undrawn)),
		"of the release before": bent(func(m *Sample) { m.Running = g.state.Rollout.Plan.From.Digest }),
		"asked too early":       bent(func(m *Sample) { m.RanSeconds = 10 }),
		"of a shorter time":     bent(func(m *Sample) { m.Question.Seconds = 1 }),
		"of another stage":      bent(func(m *Sample) { m.Question.Stage = order.Soak }),
		"of another rollout":    bent(func(m *Sample) { m.Question.Rollout-- }),
		"of another generation": bent(func(m *Sample) { m.Question.Generation++ }),
		"of fewer metrics":      bent(func(m *Sample) { m.Measures = m.Measures[:1] }),
		"beyond all numbers":    bent(func(m *Sample) { m.Measures[0].Now = new(Value(maxValue + 1)) }),
		"a health report":       g.health(canary, nil),
	} {
		require.Error(t, g.state.CheckSample(canary, sealed), name)
		require.Error(t, g.apply(&Decision{Kind: KindSample, Observe: [][]byte{g.sampleOf(other, usual(other)), sealed}}), name)
	}
	good := g.sampleOf(canary, worse(canary))
	require.NoError(t, g.state.CheckSample(canary, good))
	require.Error(t, g.state.CheckSample(other, good), "a robot that passes on another's would spoil the decision")
	require.NoError(t, g.apply(&Decision{Kind: KindSample, Observe: [][]byte{good}}))
	require.ErrorIs(t, g.apply(&Decision{Kind: KindSample, Observe: [][]byte{g.sampleOf(canary, usual(canary))}}), ErrOldNews, "the first counts")
}

func TestRobotsAreComparedWithTheirOwnModel(t *testing.T) {
	g := watching(t, 200, 2, 2)
	r := g.state.Rollout
	c := r.Comparison
	require.Equal(t, MaxCompared, c.Control.Count())
	for _, kind := range r.kinds(c.Control) {
		require.Equal(t, MaxCompared/2, kind.Count())
	}
	heavy := func(i member.Index) []Measure { // no baseline; the second model is far above the first
		return []Measure{{Now: new(ValueOf(float64(1 + 10*(i%2))))}, {Now: new(Value(1))}}
	}
	fine := g.fork(t)
	fine.answer(union(c.Trial, c.Control), heavy)
	require.NoError(t, fine.advance())
	require.Equal(t, order.Running, fine.state.Rollout.Status)

	g.answer(c.Control, heavy)
	g.answer(c.Trial, func(i member.Index) []Measure { return []Measure{{Now: new(ValueOf(11))}, {Now: new(Value(1))}} })
	require.NoError(t, g.advance())
	require.Contains(t, g.state.Rollout.Reason, "path_error_m 11; 16 robots on 1.4: 1 to 1; worse by 1000 %")
}

func TestTheLargestComparisonFits(t *testing.T) {
	g := newRig(t, 100, 4, 1)
	g.at(MetricsLevel)
	g.release("1.0", 1)
	g.plan.CanaryMin, g.plan.BatchPermille = 40, 1000
	var largest []Measure
	for i := range MaxWatched {
		g.plan.Watch(append(g.plan.Metrics, Watch{Name: fmt.Sprintf("m%0*d", MaxMetricName-1, i), LimitPermille: 1}))
		largest = append(largest, measure(1e30, -1e30))
	}
	require.NoError(t, g.apply(g.startOf("1.0")))
	g.untilCompared()
	c, before := g.state.Rollout.Comparison, len(g.state.Encode())
	require.Equal(t, 2*MaxCompared, union(c.Trial, c.Control).Count())
	size := len(g.sampleOf(members(c.Trial)[0], largest))
	require.LessOrEqual(t, size, min(envelope.MaxBytes(envelope.Sample), MaxObservedBytes/MaxObserved))
	g.answer(union(c.Trial, c.Control), func(member.Index) []Measure { return largest })
	require.Less(t, len(g.state.Encode())-before+MaxWatched*(MaxMetricName+8), comparisonBytes)
	require.NoError(t, g.advance())
	require.Equal(t, order.Wave, g.state.Rollout.Stage)
}

// Builds without sample support reject the entry before applying its timestamp.
func TestMetricsAreRefusedBelowTheirLevel(t *testing.T) {
	g := newRig(t, 10, 4, 1)
	g.at(MetricsLevel - 1)
	g.release("1.0", 1)
	g.now += 100
	was := g.state.Time
	require.ErrorIs(t, g.apply(&Decision{Kind: KindSample, Observe: [][]byte{{1}}}), ErrDecision)
	require.Equal(t, was, g.state.Time)
	g.plan.Watch([]Watch{{Name: "m", LimitPermille: 200}})
	require.ErrorIs(t, g.apply(g.startOf("1.0")), ErrImpossible)
}

// watchedLog builds a level 4 log with a worse metric, a missing metric, and significant test
// results.
func watchedLog(t *testing.T) *rig {
	g := watching(t, 10, 1, 3)
	c := g.state.Rollout.Comparison
	g.answer(c.Trial, func(i member.Index) []Measure {
		return []Measure{measure(0.13+0.001*float64(i), 0.12), {Now: new(ValueOf(1.49))}}
	})
	require.Error(t, g.apply(&Decision{Kind: KindSample, Observe: [][]byte{g.sampleOf(members(c.Trial)[0], usual(0))}}))
	g.answer(c.Control, usual)
	require.NoError(t, g.advance())
	require.Equal(t, uint64(120), g.state.Rollout.Comparison.Findings[0].OneIn)
	for _, of := range []func(member.Index) []Measure{nil, usual, worse} {
		if g.state.Rollout.Held == ByMetrics {
			g.command(VerbResume)
		}
		g.untilCompared()
		if c = g.state.Rollout.Comparison; of == nil {
			g.pass(c.Until - g.state.Clock)
		} else {
			g.answer(c.Trial, of)
		}
		require.NoError(t, g.advance())
	}
	return g
}

// A robot that cannot send a sample would hold the rollout, so it is not compared if another robot can.
func TestOnlyPresentRobotsThatHaveSoakedAreCompared(t *testing.T) {
	base := watching(t, 10, 1, 2)
	for name, change := range map[string]func(*State, *Record){
		"silent":        func(s *State, rec *Record) { rec.SeenAt = s.Clock - int64(s.Rollout.Plan.SilenceDeadlineSeconds) },
		"offline":       func(s *State, rec *Record) { s.Offline = setOf(rec.Robot) },
		"shut down":     func(_ *State, rec *Record) { rec.Leaving = true },
		"excused":       func(s *State, rec *Record) { s.Rollout.Excused = setOf(rec.Robot) },
		"still soaking": func(_ *State, rec *Record) { rec.Healthy = 1 },
	} {
		s := base.state.Clone()
		r := s.Rollout
		change(s, &r.Records[0])
		require.Equal(t, setOf(r.Records[1].Robot), s.newComparison(r.gateOf(r.Stage, r.Wave)).Trial, name)
	}
}
