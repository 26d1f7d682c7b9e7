package invariant

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
)

func TestUnmetGateIsDetected(t *testing.T) {
	gate := rollout.Gate{MaxFailures: 1, SoakSeconds: 10, ExposureSeconds: 25}
	well := robotResult{robot: "a", held: 15 * time.Second, activated: true, present: true}
	with := func(change func(x *robotResult)) robotResult { x := well; change(&x); return x }
	for name, c := range map[string]struct {
		turns []robotResult
		want  string
	}{
		"all well":                    {[]robotResult{well, well}, ""},
		"one deferred":                {[]robotResult{well, well, {robot: "d", present: true}}, ""},
		"one failed":                  {[]robotResult{well, well, {robot: "f", activated: true, reverted: true, present: true}}, ""},
		"two failed":                  {[]robotResult{well, well, {activated: true, reverted: true, present: true}, {activated: true, reverted: true, present: true}}, "2 of 4 robots did not keep"},
		"went back after its soak":    {[]robotResult{well, with(func(x *robotResult) { x.reverted = true })}, ""},
		"one too short":               {[]robotResult{well, with(func(x *robotResult) { x.held = 9 * time.Second })}, "soaked for only 9s of the required 10s"},
		"one has just committed":      {[]robotResult{well, well, with(func(x *robotResult) { x.held = 4 * time.Second })}, ""},
		"two have just committed":     {[]robotResult{well, well, with(func(x *robotResult) { x.held = 1 }), with(func(x *robotResult) { x.held = 1 })}, "2 of 4 robots did not keep"},
		"one too short, but off":      {[]robotResult{well, well, with(func(x *robotResult) { x.held, x.present = 9*time.Second, false })}, ""},
		"too little exposure":         {[]robotResult{with(func(x *robotResult) { x.held = 24 * time.Second })}, "24s of the required 25 s"},
		"two still on trial":          {[]robotResult{well, well, {activated: true, present: true}, {activated: true, present: true}}, "2 of 4 robots did not keep"},
		"nobody kept it, all are off": {[]robotResult{{activated: true}, {activated: true}}, "2 of 2 robots did not keep"},
	} {
		t.Run(name, func(t *testing.T) {
			got := gateNotMet(gate, len(c.turns), c.turns)
			if c.want == "" {
				require.Empty(t, got)
				return
			}
			require.Contains(t, got, c.want)
		})
	}
}

func TestTooManyRobotsOutOfServiceAreDetected(t *testing.T) {
	p := &signedPlan{
		plan:     &rollout.Plan{BatchPermille: 250, Floors: []rollout.Floor{{Label: "role", Value: "relay", MinAvailable: 2}}},
		eligible: setOf(0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11), floors: []member.Set{setOf(0, 1, 2)},
	}
	require.Equal(t, 3, p.batchLimit())
	require.Empty(t, p.tooManyOut(setOf(3, 4, 5)))
	require.Equal(t, "4 robots are out of service, but the plan allows 3", p.tooManyOut(setOf(3, 4, 5, 6)))
	require.Empty(t, p.tooManyOut(setOf(0)))
	require.Equal(t, "the number of robots with role=relay in service is 1, but the plan requires 2", p.tooManyOut(setOf(0, 1)))
	p.plan.BatchMax = 1
	require.Equal(t, 1, p.batchLimit())
	p.plan.BatchMax, p.plan.BatchPermille = 0, 1
	require.Equal(t, 1, p.batchLimit(), "one may always go")
}

func TestTooManyUpdatingVotersAreDetected(t *testing.T) {
	four, one := electorateOf(1, 0, 1, 2, 3), electorateOf(1, 0)
	require.Empty(t, quorumAtRisk(&four, setOf(0, 8, 9)))
	require.Equal(t, "2 of 4 voters are updating at once, but the quorum is 3", quorumAtRisk(&four, setOf(0, 1)))
	require.Empty(t, quorumAtRisk(&one, setOf(0)), "a swarm with one voter updates it too")
}

// The reference model agrees with package rollout for many rosters and robot selections, and
// detects a robot outside the cohorts.
func TestCohortModelMatchesPackageRollout(t *testing.T) {
	rel := &manifest.Release{Component: "app", Version: "1.1", Counter: 2, Variants: []manifest.Variant{
		{Name: "a", Match: map[string]string{"model": "a"}}, {Name: "b", Match: map[string]string{"model": "b"}},
	}}
	choices := map[string]rollout.Choice{
		"nobody":   {},
		"first":    {First: setOf(1)},
		"last":     {Last: setOf(0, 1, 4)},
		"together": {Together: setOf(1, 3, 4, 7)},
		"only":     {Only: setOf(0, 1, 3, 4, 6, 7, 9, 12, 15)},
		"all":      {First: setOf(1), Last: setOf(4), Together: setOf(0, 3), Only: setOf(0, 1, 3, 4, 6)},
	}
	for n := 6; n < 40; n += 3 {
		r := &member.Roster{Format: 1, Swarm: "s", Epoch: 1}
		for i := range n {
			labels := map[string]string{"model": string(rune('a' + i*i%3))} // "c" has no variant
			if i%11 == 10 {
				labels["role"] = "hil"
			}
			r.Members = append(r.Members, member.Member{Index: member.Index(i), ID: member.ID(rune('a' + i)), Labels: labels, Key: [32]byte{byte(i + 1)}, Revoked: i%13 == 12})
		}
		for name, choice := range choices {
			p := rollout.DefaultPlan()
			p.Swarm, p.Release, p.From, p.Expires = "s", fresh, old, 1<<32
			p.CanaryPermille, p.Seed[0], p.HIL = uint16(n*10), byte(n), true
			if name != "nobody" {
				choice.Generation = 1
				p.Choose(choice)
			}
			e := electorateOf(1, 0, 1, 2)
			x, err := rollout.NewExtract(&p, rel, r, order.RosterRef{Epoch: 1}, manifest.Digest{})
			require.NoError(t, err)
			want, err := rollout.NewPreview(&p, x, e)
			require.NoError(t, err)

			got := plannedCohorts(&p, p.Seal().Digest(), rel, r, &e)
			for _, s := range want.Stages {
				switch s.Stage {
				case order.Canary:
					require.Equal(t, s.Robots.All(), got.cohorts[0].All(), "canaries of %d, %s", n, name)
				case order.Wave:
					require.Equal(t, s.Robots.All(), got.cohorts[s.Wave].All(), "wave %d of %d, %s", s.Wave, n, name)
				}
			}
			canary := &order.Rollout{ID: 1, Stage: order.Canary, Opened: got.cohorts[0]}
			require.Empty(t, got.outsideCohorts(canary, nil, nil))
			canary.Opened = canary.Opened.Clone().With(n + 1)
			require.Contains(t, got.outsideCohorts(canary, nil, nil), "not assigned to its stages")
		}
	}
}

// A skipped canary may be replaced by exactly one robot of the same variant.
func TestSkippedCanaryAllowsOneSubstitute(t *testing.T) {
	p := &signedPlan{plan: &rollout.Plan{}, eligible: setOf(0, 1, 2, 3), cohorts: []member.Set{setOf(0), setOf(1, 2, 3)}, variants: map[int]string{0: "a", 1: "a", 2: "a", 3: "b"}}
	opened := func(who ...int) *order.Rollout {
		return &order.Rollout{ID: 1, Stage: order.Canary, Opened: setOf(who...)}
	}
	require.Contains(t, p.outsideCohorts(opened(1), nil, nil), "[1]", "nobody was skipped")
	require.Contains(t, p.outsideCohorts(opened(1), setOf(2), nil), "[1]", "no canary was")
	require.Empty(t, p.outsideCohorts(opened(1), setOf(0), nil))
	require.Contains(t, p.outsideCohorts(opened(3), setOf(0), nil), "[3]", "of another variant")
	require.Contains(t, p.outsideCohorts(opened(1, 2), setOf(0), nil), "[2]", "two for one")

	require.Empty(t, p.outsideCohorts(opened(1), nil, setOf(0)), "the canary was offline")
	require.Contains(t, p.outsideCohorts(opened(1), nil, setOf(2)), "[1]", "no canary was offline")
	require.Contains(t, p.outsideCohorts(opened(3), nil, setOf(0)), "[3]", "of another variant")
	require.Contains(t, p.outsideCohorts(opened(0, 1), nil, setOf(0)), "[1]", "the canary has kept its place")
	p.plan.Choice.First = setOf(0)
	require.Contains(t, p.outsideCohorts(opened(1), nil, setOf(0)), "[1]", "the operator has named the canary")
	require.True(t, p.hasSubstitute(setOf(0, 1)))
	require.False(t, p.hasSubstitute(setOf(0, 1, 2)), "the last of its variant")
	require.False(t, p.hasSubstitute(setOf(1)), "no canary")
}
