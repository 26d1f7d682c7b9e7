package report

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/netsim/scenario"
)

func TestAdviceHoldsWithOtherSeeds(t *testing.T) {
	run := func(outOfService int, safeAfter float64, broken ...Breach) *Report {
		return &Report{
			Rollouts: []RolloutResult{{Release: "1.1", Status: "done"}}, Completion: []Completion{{Release: "1.1", Robots: 4, For: 4}},
			Seeding: []Seeding{{Release: "1.1", SafeToLeave: &safeAfter}}, OutOfService: outOfService, Violations: broken,
		}
	}
	a, r := Alternative{Change: "batch: 1", batch: 1}, run(2, 30)
	tried := a.Compare(r, run(1, 20, Breach{Invariant: "done-means-done"}))
	tried.Confirm(a.Compare(run(3, 110), run(1, 200)))
	r.Tried = []Tried{tried}
	var b strings.Builder
	r.textTried(&b)
	require.Contains(t, b.String(), "advice: every change that helps also has a drawback; consider: batch: 1\n")
	require.Regexp(t, `trade-off +batch: 1 → robots out of service at once: 1 instead of 2; but the run violates .*done-means-done.*
  uncertain +batch: 1 → safe to leave after 20.0 s instead of 30.0 s, but not with every seed
`, b.String())
}

func TestAdviceThatLeavesAllRobotsStrandedIsNotEnough(t *testing.T) {
	run := func(most float64, stranded ...string) *Report {
		return &Report{Rollouts: []RolloutResult{{Release: "1.1"}}, Seeding: []Seeding{{Release: "1.1", Most: most, Stranded: stranded}}}
	}
	for word, tried := range map[string]*Report{"not enough": run(0.6, ""), "helps     ": run(0.6)} {
		r := run(0.3, "")
		r.Tried = []Tried{Alternative{Change: "prefetch: stage"}.Compare(r, tried)}
		var b strings.Builder
		r.textTried(&b)
		require.Contains(t, b.String(), map[string]string{"not enough": "advice: none of the simulated changes helps\n", "helps     ": "advice: recommended: prefetch: stage\n"}[word])
		require.Contains(t, b.String(), word+" prefetch: stage → a robot downloads 60% of the image instead of 30%")
	}
}

func TestOnlyRobotsThatAreOffAreExcused(t *testing.T) {
	for why, excused := range map[string]bool{WhyOff: true, "it failed": false} {
		r := &Report{Unmet: []string{"active 1.1: r-1 runs 1.0"}, Behind: []Left{{Robot: "r-1", Release: "1.1", Why: why}}}
		var b strings.Builder
		r.text(&b)
		require.Equal(t, excused, strings.Contains(b.String(), "left_behind: 1\n"), why)
	}
}

func TestOnlyASmallerBatchIsCreditedWithFewerRobotsOutOfService(t *testing.T) {
	run := func(out int) *Report {
		return &Report{Rollouts: []RolloutResult{{Release: "1.1"}}, Completion: []Completion{{Release: "1.1", Robots: 4}}, OutOfService: out}
	}
	data, err := os.ReadFile("../scenario/library/demo.yaml")
	require.NoError(t, err)
	s, err := scenario.Parse("demo.yaml", data)
	require.NoError(t, err)
	var credited []string
	for _, a := range Alternatives(s, run(2)) {
		if len(a.Compare(run(2), run(1)).Better) > 0 {
			credited = append(credited, a.Change)
		}
	}
	require.Equal(t, []string{"batch: 1"}, credited)
}
