package report

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/netsim/fabric"
	"github.com/starling-swarm/starling/netsim/scenario"
)

var rewrite = flag.Bool("update", false, "write golden files anew")

func golden(t *testing.T, name string, got []byte) {
	path := filepath.Join("testdata", name)
	if *rewrite {
		require.NoError(t, os.WriteFile(path, got, 0o644))
	}
	want, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, string(want), string(got), "%s; -update writes it anew", path)
}

// told returns a report in which most fields are set.
func told() *Report {
	r := &Report{
		Schema: ReportSchema, Scenario: "orchard", Seed: 7, Replay: "netsim run orchard --seed 7 -v", Exact: true, Digest: "0123456789abcdef0123456789abcdef",
		Virtual: 600, Wall: 12, Nodes: 6, Robots: 4, Unmet: []string{"active 1.1: cart-4 runs 1.0"}, Completed: map[string]float64{},
		Bytes: map[string]uint64{"bulk": 9 << 20, "control": 1 << 20, "gossip": 1 << 19}, OutOfService: 2, SeedSent: map[string]float64{"1.0": 1, "1.1": 2.5},
		Violations: []Breach{{"enough-in-service", 42.5, "3 robots are out of service, the plan allows 2", []Moment{{42.1, "cart-1", "activate", "activates 1.1"}, {42.5, "cart-2", "activate", "activates 1.1"}}}},
		Rollouts: []RolloutResult{{
			ID: 1, Release: "1.1", Status: "running", Stage: "wave 1", Touched: []string{"cart-1", "cart-2", "cart-3"}, Canaries: []string{"cart-1"},
			Steps: []Step{
				{At: 30, Status: "running", Stage: "canary", Open: []string{"cart-1"}}, {At: 60, Status: "held", Stage: "canary", Reason: "paused by the operator"},
				{At: 90, Status: "running", Stage: "wave 1", Open: []string{"cart-2", "cart-3"}},
			},
		}},
		Behind:  []Left{{"cart-4", "1.1", "1.0", WhyOff, "", 0}, {"cart-3", "1.1", "1.0", "a release is still on trial", "cart-3 runs 1.1 on trial", 0}},
		Leaders: []Leadership{{2, "cart-1"}, {100, ""}, {110, "cart-2"}}, Voters: []Electorate{{1, []string{"cart-1", "cart-2", "cart-3", "operator"}}, {200, []string{"base-1", "cart-1", "cart-2", "cart-3"}}},
		Cells:    []Cell{{"wifi-mesh", 0, 1, 0.4, 0.97, 65}, {"wifi-mesh", 0, 0, 0.1, 0.3, 0}},
		Machines: []Machine{{Name: "operator", Sent: map[string]uint64{"bulk": 3 << 20}}, {Name: "base-1"}, {Name: "cart-1", Model: "mk1"}, {Name: "cart-2", Model: "mk1"}, {Name: "cart-3", Model: "mk1"}, {Name: "cart-4", Model: "mk2"}},
		Faults:   []Trouble{{50, 80, "partition [cart-1]"}, {300, 600, "crash [cart-4]"}},
		Switches: []Switch{
			{10, "cart-1", "1.0", Activated}, {12, "cart-1", "1.0", Committed}, {12, "cart-2", "1.0", Committed}, {13, "cart-3", "1.0", Committed}, {14, "cart-4", "1.0", Committed},
			{32, "cart-1", "1.1", Activated}, {35, "cart-1", "1.1", Committed}, {92, "cart-2", "1.1", Activated}, {95, "cart-2", "1.1", Committed}, {93, "cart-3", "1.1", Activated}, {99, "cart-3", "1.0", WentBack},
		},
		Samples: []Sample{
			{At: 5, Islands: 1, Largest: 6, Seen: map[string]int{"cart-1": 6, "cart-2": 6}, Bytes: map[string]uint64{"bulk": 1 << 20}, Places: [][2]float64{{0, 0}, {5, 5}, {10, 40}, {20, 40}, {30, 40}, {90, 80}}, Island: []int{1, 1, 1, 1, 1, 1}},
			{At: 55, Islands: 2, Largest: 5, Seen: map[string]int{"cart-1": 1, "cart-2": 6}, Bytes: map[string]uint64{"bulk": 5 << 20}, Places: [][2]float64{{0, 0}, {5, 5}, {10, 40}, {25, 40}, {35, 40}, {95, 80}}, Island: []int{1, 1, 2, 1, 1, 0}},
			{At: 600, Islands: 1, Largest: 6, Seen: map[string]int{"cart-1": 6, "cart-2": 6}, Bytes: map[string]uint64{"bulk": 9 << 20}},
		},
		Hints: []string{"radio saturated: cell wifi-mesh 0,1"},
	}
	all := map[string]bool{"cart-1": true, "cart-2": true, "cart-3": true, "cart-4": true}
	r.complete(map[string]map[string]bool{"1.0": all, "1.1": all}, map[string]map[string]float64{"1.1": {"cart-1": 31, "cart-2": 33, "cart-3": 32.5, "cart-4": 40}})
	r.Verdicts = verdicts(&scenario.Expect{Safety: []string{"all"}, Except: []string{"voters-at-last"}}, r.Violations)
	return r
}

func TestText(t *testing.T) {
	good := told()
	good.Seed, good.Violations, good.Unmet, good.Behind, good.Hints = 8, nil, nil, nil, nil
	good.Verdicts = verdicts(&scenario.Expect{Safety: []string{"all"}}, nil)
	var b bytes.Buffer
	require.NoError(t, Text(&b, []*Report{told()}))
	golden(t, "report-wrong.txt", b.Bytes())
	b.Reset()
	require.NoError(t, Text(&b, []*Report{good}))
	golden(t, "report-good.txt", b.Bytes())
	b.Reset()
	require.NoError(t, Text(&b, []*Report{good, told(), {Scenario: "orchard", Seed: 9, Died: "seed 9: exit status 2: panic"}}))
	golden(t, "report-series.txt", b.Bytes())
}

// The JSON keys that tools depend on are stable.
func TestReportKeys(t *testing.T) {
	data, err := json.Marshal(told())
	require.NoError(t, err)
	var got map[string]any
	require.NoError(t, json.Unmarshal(data, &got))
	for _, key := range []string{"schema", "scenario", "seed", "exact", "digest", "virtual_seconds", "wall_seconds", "nodes", "violations", "unmet", "completed_at", "bytes", "max_out_of_service", "left_behind", "verdicts", "hints"} {
		require.Contains(t, got, key)
	}
	first := got["violations"].([]any)[0].(map[string]any)
	require.Equal(t, 42.5, first["at"])
	require.Equal(t, "enough-in-service", first["invariant"])
	var back Report
	require.NoError(t, json.Unmarshal(data, &back))
	require.Equal(t, *told(), back)
}

func TestCompletion(t *testing.T) {
	two := map[string]bool{"a": true, "b": true}
	r := &Report{Completed: map[string]float64{}, Switches: []Switch{
		{1, "a", "1.0", Activated}, {2, "a", "1.0", Committed}, {3, "b", "1.0", Committed}, {4, "c", "1.0", Committed},
		{5, "a", "1.1", Committed}, {6, "b", "1.1", Committed}, {6.5, "a", "nav/1.1", Committed}, {7, "a", "1.0", WentBack},
	}, Rollouts: []RolloutResult{{Release: "1.1", Steps: []Step{{At: 4.5}}}}}
	r.complete(map[string]map[string]bool{"1.0": {"a": true, "b": true, "c": true}, "1.1": two, "nav/1.1": two, "9.9": {}},
		map[string]map[string]float64{"1.0": {"a": 0.5, "b": 2.5, "c": 1}, "1.1": {"a": 4.7}})
	at := func(x float64) *float64 { return &x }
	require.Equal(t, []Completion{
		{Release: "1.0", For: 3, Robots: 2, Fetched: at(2.5), P50: at(3), P90: at(4), Last: at(4)}, // a rolled back, and c never updated
		{Release: "1.1", For: 2, Robots: 1, Shipped: at(4.5), P50: at(5), P90: at(6), Last: at(6)},
		{Release: "9.9"},
		{Release: "nav/1.1", For: 2, Robots: 1, P50: at(6.5)},
	}, r.Completion)
	require.Equal(t, map[string]float64{"1.0": 4, "1.1": 6}, r.Completed)
	require.Equal(t, CurvePoint{7, "1.0", 2}, r.Curve[len(r.Curve)-1])
}

func TestUpperBound(t *testing.T) {
	for _, c := range []struct {
		runs, failed int
		want         float64
	}{{0, 0, 1}, {1, 0, 0.95}, {20, 0, 0.1391}, {100, 0, 0.02951}, {3000, 0, 0.000998}, {20, 1, 0.2161}, {100, 5, 0.1023}, {10, 10, 1}} {
		require.InDelta(t, c.want, UpperBound(c.runs, c.failed), 0.0002, "%d of %d", c.failed, c.runs)
	}
	require.False(t, math.IsNaN(UpperBound(1e6, 3)))
}

func TestFaultsAreOneSpanEach(t *testing.T) {
	s := time.Second
	require.Equal(t, []Trouble{{1, 3, "partition [a]"}, {2, 9, "crash [b]"}, {4, 6, "partition [a]"}}, faultSpans([]Note{
		{1 * s, "netsim", "fault", "partition [a]", nil}, {2 * s, "netsim", "fault", "crash [b]", nil}, {3 * s, "netsim", "fault-over", "partition [a]", nil},
		{4 * s, "netsim", "fault", "partition [a]", nil}, {6 * s, "netsim", "fault-over", "partition [a]", nil}, {9 * s, "a", "order", "x", nil},
	}))
}

// A hint appears only if the run has evidence for it.
func TestHints(t *testing.T) {
	p := &rollout.Plan{Waves: []uint16{1000}, CanaryMin: 1, CanaryGate: rollout.Gate{SoakSeconds: 5}, WaveGate: rollout.Gate{SoakSeconds: 7200}}
	r := told()
	x := &r.Rollouts[0]
	require.Contains(t, hintRunTooShort(r, x, p, 10*time.Minute), "the soak times exceed the duration")
	p.WaveGate.SoakSeconds = 60
	require.Contains(t, hintRunTooShort(r, x, p, 10*time.Minute), "still in wave 1 when the run ended")
	require.Empty(t, hintRunTooShort(r, x, p, time.Hour), "the run was over before its time")
	p.Limit(rollout.Transfer{OnlyWhen: rollout.WhenCharging})
	require.Contains(t, hintRunTooShort(r, x, p, 10*time.Minute), "remove \"charging\" from only_when", "no duration is long enough")
	require.Empty(t, hintWideFailure(r, x, p), "it was held in the canary stage")
	require.Empty(t, hintShortCanarySoak(r, x, p))

	x.Steps = append(x.Steps, Step{At: 100, Status: "reverting", Stage: "wave 1", Reason: "wave failed"})
	x.Steps[1].Reason = ""
	require.Contains(t, hintWideFailure(r, x, p), "failed in wave 1, after 3 of 4 robots had run it")
	require.Contains(t, hintShortCanarySoak(r, x, p), "failed as late as 6.0 s after activating")
	p.CanaryGate.SoakSeconds = 6
	require.Empty(t, hintShortCanarySoak(r, x, p))

	require.Contains(t, hintFullChannel(r)[0], "cell wifi-mesh 0,1")
	r.Cells[0].Full = 10
	require.Empty(t, hintFullChannel(r))
}

func TestHintForAStoryStepThatKeepsFailing(t *testing.T) {
	n := func(at int, who, kind, text string) Note {
		return Note{time.Duration(at) * time.Second, who, kind, text, nil}
	}
	require.Equal(t, []string{"ana retried a story step until 9.0 s without success: ship: refused"}, hintStuckStep([]Note{
		n(1, "ana", "step", "publish"), n(2, "bo", "step-failed", "ship: off"), n(4, "bo", "step", "ship"), n(7, "ana", "step-failed", "ship: off"), n(9, "ana", "step-failed", "ship: refused"),
	}))
}

func TestAirCountsSaturatedTime(t *testing.T) {
	a := newAirtime()
	at := func(now, busy time.Duration) {
		a.update(now*time.Second, []fabric.CellTraffic{{Radio: "r", Busy: busy * time.Second}})
	}
	at(10, 5)
	at(20, 15) // busy for the whole interval
	at(30, 16)
	k := cell{"r", 0, 0}
	require.Equal(t, 10*time.Second, a.full[k])
	require.Equal(t, 1.0, a.peak[k])
	require.Equal(t, 1.0, a.now)
}

func TestSamplesAreBounded(t *testing.T) {
	all := []Sample{{At: 0}, {At: 1}, {At: 2}, {At: 3}, {At: 4}}
	require.Equal(t, []Sample{{At: 0}, {At: 2}, {At: 4}}, everySecond(all))
}

// The wait for an offline robot counts from the last commit of another robot in its batch.
func TestHintForAWaitForAnOfflineRobot(t *testing.T) {
	r := &Report{Switches: []Switch{{150, "a", "1.1", Activated}, {160, "a", "1.1", Committed}}, Outages: []Outage{{"b", 50, 500}}}
	x := &RolloutResult{Release: "1.1", Asked: 90, Steps: []Step{
		{At: 100, Status: "running", Open: []string{"a", "b"}}, {At: 400, Status: "running"}, {At: 410, Status: "done"},
	}}
	p := &rollout.Plan{InstallDeadlineSeconds: 300}
	require.Equal(t, "the rollout of 1.1 does not need to wait for b: to continue immediately, use starling rollout skip, or set --install-deadline 2m (twice the update time of the slowest other robot)", hintWaitedForOffline(r, x, p))
	r.Switches[0].At = 200
	require.NotContains(t, hintWaitedForOffline(r, x, p), "--install-deadline", "one that is safe for the others would save little")
	r.Switches[1].At = 390
	require.Empty(t, hintWaitedForOffline(r, x, p), "the robot that is on took nearly as long")
	r.Switches = nil
	require.Empty(t, hintWaitedForOffline(r, x, p), "or never came to an end")
}

func TestHintOfADeadlineThatIsTooShort(t *testing.T) {
	r := &Report{Switches: []Switch{{130, "a", "1.1", Activated}, {290, "b", "1.1", Activated}}}
	x := &RolloutResult{Release: "1.1", Asked: 90, Steps: []Step{{At: 100, Open: []string{"a", "b"}}, {At: 160}}}
	whole := map[string]float64{"a": 120, "b": 280}
	require.Equal(t, "the rollout of 1.1 continued without b, which had not downloaded the image within --install-deadline 1m; try 7m, twice the update time of the slowest robot",
		hintDeadlineTooShort(r, x, &rollout.Plan{InstallDeadlineSeconds: 60}, whole))
	require.Empty(t, hintDeadlineTooShort(r, x, &rollout.Plan{InstallDeadlineSeconds: 600}, whole), "its batch ended for another reason")
}

func TestHintForASaturatedRadioNamesTheTraffic(t *testing.T) {
	r := &Report{Virtual: 600, Cells: []Cell{{Radio: "tactical", Peak: 1, Full: 300}}, Bytes: map[string]uint64{"bulk": 95, "gossip": 5}}
	require.Contains(t, hintFullChannel(r)[0], "images were 95% of the traffic: only a smaller release")
	r.Bytes["gossip"] = 855
	require.Contains(t, hintFullChannel(r)[0], "images were 10% of the traffic: the rest is Starling's control and gossip traffic")
}

func TestShortSoakTimesAddAnEstimateForTheDefault(t *testing.T) {
	p := rollout.DefaultPlan()
	x := &RolloutResult{Release: "1.1", Status: "done", Canaries: []string{"a", "b"}, plan: &p, Steps: []Step{
		{Stage: "canary", Open: []string{"a", "b"}}, {Stage: "wave 1"}, {Stage: "wave 2", Open: []string{"c"}}, {Stage: "wave 3", Open: []string{"d"}}, {Stage: "wave 3", Open: []string{"e"}},
		{At: 4200, Status: "done"},
	}}
	r := &Report{Switches: []Switch{{600, "e", "1.1", Committed}}}
	require.Empty(t, r.withDefaultSoak(x))
	p.CanaryGate, p.WaveGate, p.SoakGate = rollout.Gate{}, rollout.Gate{}, rollout.Gate{SoakSeconds: 3600}
	const says = "1.1: this plan soaks for 1h00m in total; with the default soak times, the last robot would be updated after about %s, and the rollout would complete after about 34h40m"
	require.Equal(t, []string{fmt.Sprintf(says, "10h40m")}, r.withDefaultSoak(x))
	r.Switches = append(r.Switches, Switch{4 * 3600, "away", "1.1", Committed})
	require.Equal(t, []string{fmt.Sprintf(says, "10h40m")}, r.withDefaultSoak(x), "it is back while others are watched")
	r.Switches[1].At = 20 * 3600
	require.Equal(t, []string{fmt.Sprintf(says, "20h00m")}, r.withDefaultSoak(x))
}

// A robot that is revoked or has no variant is not missing, but it does not have the release
// either.
func TestRestartedNoteNamesOnlyCommittedRobots(t *testing.T) {
	r := &Report{Switches: []Switch{{20, "a", "1.1", Committed}, {20, "went-back", "1.1", Committed}}}
	x := &RolloutResult{Release: "1.1", Restarted: []string{"a", "other-model", "went-back"}, Without: []Left{{Robot: "went-back"}}}
	require.Equal(t, []string{"1.1 also reached these robots, which restarted during the rollout: a"}, r.restartedNote(x))
}

func TestEqualUnmetExpectationsShareALine(t *testing.T) {
	r := &Report{
		Machines: []Machine{{Name: "a"}, {Name: "b"}, {Name: "c"}}, Behind: []Left{{Robot: "c", Why: WhyOff}},
		Unmet: []string{"active 1.1: a runs 1.0", "active 1.1: b runs 1.0", "active 1.1: c runs none", "seed_sends 1: the operator has sent 1.1 2.00 times"},
	}
	var b strings.Builder
	r.textUnmet(&b)
	require.Equal(t, `NOT MET active 1.1: each of a, b runs 1.0
NOT MET active 1.1: c runs none
NOT MET seed_sends 1: the operator has sent 1.1 2.00 times
`, b.String(), "and no hint that c might be excused, which would not help")
}

func TestRollbackToAReleaseIsNotALateUpdate(t *testing.T) {
	x := &RolloutResult{Release: "1.1", Status: "done", Steps: []Step{{At: 10, Status: "running"}, {At: 70, Status: "done"}}}
	r := &Report{Switches: []Switch{{20, "canary", "1.1", Committed}, {90, "away", "1.1", Committed}, {200, "canary", "1.2", Committed}, {300, "canary", "1.1", Committed}}}
	require.Contains(t, r.outcome(x), "without away, which caught up later")
	require.Equal(t, 90.0, r.lastCommit(x))
}

func TestAnEstimateOfMinutesIsNotRoundedAway(t *testing.T) {
	x := &RolloutResult{Release: "1.1", Status: "done", plan: &rollout.Plan{}, Steps: []Step{{Stage: "wave 1", Open: []string{"a"}}, {At: 4000, Status: "done"}}}
	for at, want := range map[float64]string{12: "12.0 s", 236: "3m56s", 840: "14m00s", 3700: "1h00m"} {
		r := &Report{Switches: []Switch{{at, "a", "1.1", Committed}}}
		require.Contains(t, r.withDefaultSoak(x)[0], "would be updated after about "+want+",")
	}
}

// Two runs with an unmet expectation end alike only if their stories progressed equally far.
func TestEndIncludesTheProgressOfTheStory(t *testing.T) {
	r := told()
	require.Equal(t, r.Kind(), r.End(), "a broken promise says it all")
	r.Violations = nil
	require.Equal(t, "does not meet active 1.1; 1.1 is in progress", r.End())
	r.Untold = []string{"story[1]"}
	require.Equal(t, "does not meet active 1.1; 1.1 is in progress; story steps not completed: 1", r.End())
	r.Unmet = nil
	require.Empty(t, r.End())
}
