package rollout

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

// Snapshots come from other voters, and other code uses their values as indexes.
func TestInconsistentSnapshotsAreRefused(t *testing.T) {
	snapshot := watching(t, 10, 1, 1).state.Encode()
	padded, stranger := member.Set{1, 0}, setOf(44)
	tooMany := member.Set(bytes.Repeat([]byte{0xff}, MaxCompared/8+1))
	inBatch := func(s *State, robots ...member.Index) {
		r := s.Rollout
		r.Stage, r.Opened, r.Open = order.Soak, r.all(), setOf(robots...)
	}
	earlier := func(s *State) *Rollout {
		r := *s.Rollout
		r.ID--
		return &r
	}
	longLabel := strings.Repeat("x", maxLabelBytes+1)
	for want, damages := range map[string][]func(*State){
		"inconsistent header": {
			func(s *State) { s.Format-- },
			func(s *State) { s.Clock = 0 },
			func(s *State) { s.Time = -1 },
			func(s *State) { s.OrderTime = -1 },
			func(s *State) { s.OrderIndex = s.Index + 1 },
		},
		"malformed set of offline robots": {func(s *State) { s.Offline = padded }},
		"counters are not sorted":         {func(s *State) { s.Counters = append(s.Counters, s.Counters[0]) }},
		"blocked twice":                   {func(s *State) { s.Quarantine = []manifest.Digest{{1}, {1}} }},
		"without a current rollout":       {func(s *State) { s.Beside, s.Rollout = []*Rollout{s.Rollout}, nil }},
		"invalid concurrent rollout": {
			func(s *State) { s.Beside = []*Rollout{s.Rollout} },
			func(s *State) { s.Beside = []*Rollout{earlier(s), earlier(s)} },
			func(s *State) { s.Beside = []*Rollout{earlier(s)}; s.Beside[0].Status = order.Finished },
			func(s *State) {
				s.Beside, s.Level, s.Format = []*Rollout{earlier(s)}, ChoiceLevel-1, stateFormat(ChoiceLevel-1)
			},
		},
		"fallback releases": {
			func(s *State) { s.Fallbacks = []Fallbacks{{Component: "app"}} },
			func(s *State) { s.Fallbacks = []Fallbacks{{Component: "nav", Releases: []manifest.Ref{ref("1", 1)}}} },
		},
		"unknown component": {
			func(s *State) { s.Components = nil },
			func(s *State) { s.Rollout.ID++ },
		},
		"robot list": {
			func(s *State) { s.Rollout.Extract.Robots = append(s.Rollout.Extract.Robots, 0) },
			func(s *State) { s.Rollout.Extract.Strata = s.Rollout.Extract.Strata[1:] },
			func(s *State) { s.Rollout.Extract.Table = append(s.Rollout.Extract.Table, s.Rollout.Extract.Table[0]) },
			func(s *State) { s.Rollout.Extract.Table[0].Variant = longLabel },
			func(s *State) { s.Rollout.Extract.Table[0].Model = longLabel },
			func(s *State) { s.Rollout.Extract.Table[0].Site = longLabel },
			func(s *State) { s.Rollout.Extract.Table[0].Role = longLabel },
			func(s *State) { s.Rollout.Extract.Strata[0] = 1 },
			func(s *State) { clear(s.Rollout.Extract.Keys[:32]) },
			func(s *State) { s.Rollout.Extract.Floors = []member.Set{padded} },
		},
		"inconsistent waves": {
			func(s *State) { s.Rollout.Cohorts = s.Rollout.Cohorts[:1] },
			func(s *State) { s.Rollout.Stage, s.Rollout.Wave = order.Wave, 3 },
			func(s *State) { s.Rollout.Stage, s.Rollout.Wave = order.Wave, 0 },
			func(s *State) { s.Rollout.Extract.Floors = []member.Set{setOf(1)} },
		},
		"records are not sorted": {func(s *State) { s.Rollout.Records = append(s.Rollout.Records, s.Rollout.Records[0]) }},
		"belongs to no batch":    {func(s *State) { s.Rollout.Opened = nil }},
		"has only a code":        {func(s *State) { s.Rollout.Code = "x" }},
		"malformed sets of deferred": {
			func(s *State) { s.Rollout.Deferrals.Locked = padded },
			func(s *State) { s.Rollout.Deferrals.Missed = make([]member.Set, maxMissedTurns+1) },
		},
		"no metrics, no robots or too many robots": {
			func(s *State) { s.Rollout.Plan.Watch(nil) },
			func(s *State) { s.Rollout.Comparison.Trial = nil },
			func(s *State) { s.Rollout.Comparison.Trial = tooMany },
			func(s *State) { s.Rollout.Comparison.Control = tooMany },
		},
		"a compared robot": {
			func(s *State) { s.Rollout.Comparison.Trial = append(s.Rollout.Comparison.Trial, 0) },
			func(s *State) { s.Rollout.Comparison.Control = append(s.Rollout.Comparison.Control, 0) },
			func(s *State) { s.Rollout.Comparison.Control = stranger },
			func(s *State) { s.Rollout.Comparison.Control = s.Rollout.Comparison.Trial },
		},
		"not requested": {
			func(s *State) { s.Rollout.Comparison.Answers = []Answer{{Robot: 44, Measures: usual(0)}} },
			func(s *State) { s.Rollout.Comparison.Answers = []Answer{{Measures: usual(0)[:1]}} },
			func(s *State) { s.Rollout.Comparison.Answers = []Answer{{Measures: usual(0)}, {Measures: usual(0)}} },
		},
		"wrong number of results": {
			func(s *State) { s.Rollout.Comparison.Judged = true },
			func(s *State) { s.Rollout.Comparison.Findings = make([]Finding, 2) },
		},
		"assigned to two stages": {
			func(s *State) { s.Rollout.Bench = setOf(0) },
			func(s *State) { s.Rollout.Bench = stranger },
			func(s *State) { s.Rollout.Cohorts[0] = append(s.Rollout.Cohorts[0], 0) },
		},
		"invalid status before the timeout": {
			func(s *State) { s.Rollout.Lapsed = &Lapsed{Status: order.Held} },
			func(s *State) { s.Rollout.Lapsed = &Lapsed{Status: order.Finished} },
		},
		"assigned to no stage": {
			func(s *State) { s.Rollout.Excused = stranger },
			func(s *State) { s.Rollout.Deferred = padded },
		},
		"not recorded as allowed":  {func(s *State) { s.Rollout.Open = setOf(0) }},
		"does not belong to stage": {func(s *State) { s.Rollout.Opened, s.Rollout.Open = s.Rollout.all(), setOf(0) }},
		"a batch is in progress":   {func(s *State) { s.Rollout.Open, s.Rollout.Status = s.Rollout.Opened, order.RollingOff }},
		"does not match status":    {func(s *State) { s.Rollout.Held = ByGate }},
		"before the first batch":   {func(s *State) { s.Rollout.Batch = 0 }},
		"a voter shares its batch": {
			func(s *State) { inBatch(s, 0, 1) },
			func(s *State) { inBatch(s, 0, 9) },
		},
	} {
		for i, damage := range damages {
			s, err := DecodeState(snapshot)
			require.NoError(t, err)
			damage(s)
			_, err = DecodeState(s.Encode())
			require.ErrorIs(t, err, canonical.ErrMalformed, "%s, case %d", want, i)
			require.ErrorContains(t, err, want, "case %d", i)
		}
	}
}
