package rollout

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/consensus/internal/stats"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

// group parses each robot's values as "now/before", with - for a missing value.
func group(t *testing.T, text string) (out []measured) {
	value := func(word string) *Value {
		if word == "" || word == "-" {
			return nil
		}
		var f float64
		_, err := fmt.Sscan(word, &f)
		require.NoError(t, err)
		return new(ValueOf(f))
	}
	for i, robot := range strings.Fields(text) {
		now, before, _ := strings.Cut(robot, "/")
		out = append(out, measured{member.Index(i), Measure{Now: value(now), Before: value(before)}})
	}
	return out
}

func TestFind(t *testing.T) {
	const ten = "96 97 98 99 100 100 101 102 103 104"
	for name, c := range map[string]struct {
		limit          int16
		trial, control string
		want           Verdict
		words          string
	}{
		"beyond the limit":              {200, "125", ten, Worse, "worse by 25% (too few robots for a significance test)"},
		"within the limit":              {200, "115", ten, NotWorse, "worse by 15% (too few robots to detect a change below the limit)"},
		"as some others are":            {200, "125", "60 100 140", NotWorse, "60 to 140; worse by 25%"},
		"a part of the limit, proven":   {200, "106 107 108", ten, Worse, "worse by 7% (probability of a chance result: 1 in 286)"},
		"proven, and too little":        {400, "106 107 108", ten, NotWorse, "worse by 7% (probability of a chance result: 1 in 286)"},
		"not proven":                    {200, "90 107 108", ten, NotWorse, "(not statistically significant)"},
		"better":                        {200, "50 51 52", ten, NotWorse, "not worse"},
		"it must not fall":              {-200, "50 51 52", ten, Worse, "worse by 49%"},
		"it must not fall, and rises":   {-200, "150 151 152", ten, NotWorse, "not worse"},
		"this robot was always so":      {200, "150/150", "100/100 101/100 99/100", NotWorse, "not worse"},
		"controls without a baseline":   {200, "150/100", "150 151 149", NotWorse, "not worse"},
		"only one has a baseline":       {200, "100/100 200 200", ten, Worse, "worse by 100%"},
		"it rains on all":               {200, "150/100", "150/100 151/100 149/100", NotWorse, "not worse"},
		"a good robot that got worse":   {200, "100/50", "100/100 101/100 99/100", Worse, "worse by 100%"},
		"errors where there were none":  {200, "1/0", "0/0 0/0", Worse, "worse, from a baseline close to zero"},
		"all are zero":                  {200, "0/0", "0/0 0/0", NotWorse, "not worse"},
		"below zero":                    {200, "-5/-10", "-10/-10 -10/-10", Worse, "-5 (-10 before the release)"},
		"history alone":                 {200, "130/100 125/100 122/100 99/100", "", Worse, "the cause may also be workload or weather"},
		"history alone, of some":        {200, "130/100 125/100 122/100 99", "", Worse, "workload or weather"},
		"history alone, a little":       {200, "110/100 110/100 110/100 110/100 110/100 110/100 110/100", "", NotWorse, "only a change beyond the limit holds the rollout"},
		"history alone, up and down":    {200, "200/100 200/100 50/100", "", NotWorse, ""},
		"nothing to compare with":       {200, "1", "- -", Alone, "no baseline or control group to compare with"},
		"worse, though one has nothing": {200, "150 -", ten, Worse, "robot 0: m 150"},
		"the release has ended it":      {200, "-/100", "", Lacking, "no value of m from robot 0"},
		"this model has no such thing":  {200, "-", "- -", NotMeasured, ""},
	} {
		w := Watch{Name: "m", LimitPermille: c.limit}
		f := evaluateMetric(w, group(t, c.trial), group(t, c.control), stats.Chance{Cases: 3, Of: 100})
		require.Equal(t, c.want, f.Verdict, name)
		require.Contains(t, (&Comparison{Judged: true, Findings: []Finding{f}}).Explain(&Plan{Metrics: []Watch{w}})[0], c.words, name)
	}
}

func TestValuesAndMetricLimitsParseAndPrint(t *testing.T) {
	for number, want := range map[float64]string{0: "0", 0.21: "0.21", 0.1234: "0.123", 9.996: "10", 123456.7: "123457", -1.5: "-1.5", 0.000012: "0.000012", 100: "100", 1e30: "1152921504607"} {
		require.Equal(t, want, ValueOf(number).String())
	}
	for text, want := range map[string]string{"m": "m=+20%", "m=+7.5%": "m=+7.5%", " m = -10 %": "m=-10%", "_m9=+1000%": "_m9=+1000%"} {
		w, err := ParseWatch(text)
		require.NoError(t, err, text)
		require.Equal(t, want, w.String())
	}
	for _, text := range []string{"", "9m", "a-b", "m=", "m=%", "m=10%", "m=+10", "m=+0%", "m=-100%", "m=+1001%", "m=+NaN%", "m=+Inf%", strings.Repeat("m", 65)} {
		_, err := ParseWatch(text)
		require.Error(t, err, text)
	}
}

// A fleet models robots of one model whose metrics average 100. spread is the standard deviation
// between robots, and noise is the standard deviation between soak periods. Its random numbers are
// integers, so that all processors get the same results.
type fleet struct {
	robots, metrics int
	spread, noise   int64
	history         bool
}

// normal approximates a normal distribution by the sum of twelve uniform numbers.
func normal(r *rand.Rand, deviation int64) Value {
	var sum int64
	for range 12 {
		sum += r.Int64N(metricScale)
	}
	return Value((sum - 6*metricScale) * deviation)
}

// held simulates the comparisons of a plan, or only of its canary stage, for a release that adds
// shift to the first metric. It returns how many rollouts were held, and a digest of all findings.
func (f fleet) held(t *testing.T, p Plan, rollouts int, shift int64, canariesOnly bool) (n int, found manifest.Digest) {
	g := newRig(t, f.robots, 4, 1)
	g.check = false
	g.at(MetricsLevel)
	g.release("1.0", 1)
	p.Swarm, p.Created, p.Expires = swarmID, g.plan.Created, g.plan.Expires
	for m := range f.metrics {
		p.Watch(append(p.Metrics, Watch{Name: fmt.Sprint("m", m), LimitPermille: DefaultLimitPermille}))
	}
	g.plan = p
	require.NoError(t, g.apply(g.startOf("1.0")))
	var stages []Rollout // robots are interchangeable, so one selection serves all runs
	for r := *g.state.Rollout; len(stages) == 0 || !canariesOnly && r.Stage < order.Soak; stages = append(stages, r) {
		r.Stage, r.Wave = r.nextStage(max(r.Stage, order.HIL), r.Wave)
		r.Opened = union(r.Opened, r.cohort())
		r.Comparison = &Comparison{Stage: r.Stage, Wave: r.Wave, Trial: r.pickCompared(r.cohort()), Control: r.pickCompared(minus(r.Extract.Robots, r.Opened))}
	}
	chance := rand.New(rand.NewPCG(uint64(f.robots), uint64(f.metrics)))
	for range rollouts {
		own := make([]Value, f.robots*f.metrics)
		for i := range own {
			own[i] = 100*metricScale + normal(chance, f.spread)
		}
		for _, r := range stages {
			c := *r.Comparison
			for _, i := range members(union(c.Trial, c.Control)) {
				a := Answer{Robot: i, Measures: make([]Measure, f.metrics)}
				for m := range a.Measures {
					usual := own[int(i)*f.metrics+m]
					if a.Measures[m].Now = new(usual + normal(chance, f.noise)); m == 0 && c.Trial.Has(int(i)) {
						*a.Measures[m].Now += Value(shift * metricScale)
					}
					if f.history { // the baseline is seven times as long
						a.Measures[m].Before = new(usual + normal(chance, f.noise)*3/8)
					}
				}
				c.Answers = append(c.Answers, a)
			}
			r.Comparison = &c
			judged := r.evaluateComparison()
			found = manifest.Sum(append(found[:], canonical.Encode(judged.Findings)...))
			if judged.holdReason(&r.Plan) != nil {
				n++
				break
			}
		}
	}
	return n, found
}

func TestHealthyReleasesAreSeldomHeld(t *testing.T) {
	slowtest.Skip(t)
	const rollouts = 4000
	for _, f := range []fleet{
		{robots: 100, metrics: 2, spread: 10, noise: 10, history: true},
		{robots: 100, metrics: 1, noise: 30},
		{robots: 100, metrics: 8, spread: 10, noise: 10, history: true},
		{robots: 25, metrics: 2, spread: 10, noise: 5, history: true},
	} {
		n, _ := f.held(t, DefaultPlan(), rollouts, 0, false)
		t.Logf("%+v: %d of %d rollouts held, %.1f %%", f, n, rollouts, 100*float64(n)/float64(rollouts))
		require.LessOrEqual(t, n, rollouts/20, "%+v", f)
	}
}

func TestTwoDeviationsAreDetectedWithFiveCanaries(t *testing.T) {
	slowtest.Skip(t)
	const rollouts = 4000
	p := DefaultPlan()
	p.CanaryMin = 5
	for _, c := range []struct {
		fleet
		shift int64 // two standard deviations
		least int   // per cent
	}{
		{fleet{robots: 25, metrics: 1, noise: 5}, 10, 90},
		{fleet{robots: 25, metrics: 2, noise: 5}, 10, 90},
		{fleet{robots: 25, metrics: 8, noise: 5}, 10, 70},
		{fleet{robots: 25, metrics: 8, spread: 4, noise: 3, history: true}, 10, 90},
	} {
		n, _ := c.held(t, p, rollouts, c.shift, true)
		t.Logf("%+v: found in %.1f %%", c.fleet, 100*float64(n)/rollouts)
		require.GreaterOrEqual(t, n, rollouts*c.least/100, "%+v", c.fleet)
	}
}

// Every processor must produce identical findings. .ci/long runs this test on other architectures.
func TestFindingsAreIdenticalOnEveryArchitecture(t *testing.T) {
	n, found := fleet{robots: 100, metrics: 3, spread: 10, noise: 10, history: true}.held(t, DefaultPlan(), 200, 8, false)
	require.Equal(t, "110 c9722702081d93e5518fe147e4bda31c936313211c77397aadce6d1e6cc2f212", fmt.Sprint(n, " ", found))
}
