package operator

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// A fleet has 20 robots. r01 to r04 are voters; r08, r12 and r19 are offline. Robots with odd
// numbers have site=hall, and the others site=yard.
type fleet struct {
	*testing.T
	Planner
	plan rollout.Plan
}

const oldLevel = rollout.ChoiceLevel - 1

func newFleet(t *testing.T, level uint) *fleet {
	f := &fleet{T: t, plan: rollout.DefaultPlan()}
	status := &node.Status{Swarm: "orchard", Order: &node.OrderView{Level: level, Generation: 1}}
	roster := &member.Roster{Format: 1, Swarm: "orchard", Epoch: 1}
	for i := range 20 {
		m := member.Member{
			Index: member.Index(i), ID: member.ID(fmt.Sprintf("r%02d", i+1)), Key: envelope.Key{byte(i + 1)},
			Labels: map[string]string{"site": []string{"hall", "yard"}[i%2]},
		}
		n := node.NodeView{ID: m.ID, Index: m.Index, Role: "robot", State: "alive", Labels: m.Labels, Voter: i < 4}
		if i == 7 || i == 11 || i == 18 {
			n.State = "left"
		}
		if n.Voter {
			status.Quorum.Voters = append(status.Quorum.Voters, node.Voter{ID: m.ID, Index: m.Index})
		}
		roster.Members, f.Nodes = append(roster.Members, m), append(f.Nodes, n)
	}
	f.Swarm, f.Release = Swarm{status, roster}, &manifest.Release{
		Format: manifest.ReleaseFormat, Component: "app", Version: "1.2", Counter: 3, Provenance: manifest.Sum(nil),
		Variants: []manifest.Variant{{Name: "all", Driver: "dirslot", Manifest: manifest.Sum(nil), ManifestBytes: 1}},
	}
	f.plan.Swarm, f.plan.Release, f.plan.Created, f.plan.Expires = "orchard", f.Release.Ref(), 1, 1_000_000
	return f
}

func (f *fleet) selector(text string) Selector {
	s, err := ParseSelector(text)
	require.NoError(f, err)
	return s
}

func (f *fleet) try() (*rollout.Preview, error) {
	if err := f.Choose(&f.plan); err != nil {
		return nil, err
	}
	x, err := rollout.NewExtract(&f.plan, f.Release, f.Swarm.Roster, order.RosterRef{Epoch: 1}, manifest.Sum(nil))
	require.NoError(f, err)
	preview, err := f.Divide(&f.plan, x)
	if err == nil {
		swarms, err := rollout.NewPreview(&f.plan, x, f.Swarm.Voters())
		require.NoError(f, err)
		require.Equal(f, swarms, preview, "the swarm must derive the same stages from the plan")
	}
	return preview, err
}

func (f *fleet) stages() *rollout.Preview {
	f.Helper()
	preview, err := f.try()
	require.NoError(f, err)
	return preview
}

func (f *fleet) names(set member.Set) []string { return f.Swarm.Roster.Names(set) }

func TestUnavailableRobotsGoLast(t *testing.T) {
	for seed := range byte(20) {
		f := newFleet(t, []uint{oldLevel, rollout.ChoiceLevel}[seed%2])
		f.plan.Seed[0], f.Random = seed, rand.NewChaCha8([32]byte{seed})
		f.Unready = f.Unready.With(4)
		f.Nodes[5].Labels[member.PinLabel("app")] = "1.0"
		for _, stage := range f.stages().Stages[:2] {
			for _, name := range f.names(stage.Robots) {
				require.NotContains(t, []string{"r05", "r06", "r08", "r12", "r19"}, name)
			}
		}
	}
}

func TestEachGroupGetsACanary(t *testing.T) {
	set := func(robots ...int) (s member.Set) {
		for _, n := range robots {
			s = s.With(n - 1)
		}
		return s
	}
	for seed := range byte(10) {
		f := newFleet(t, rollout.ChoiceLevel)
		f.plan.Seed[0], f.Random = seed, rand.NewChaCha8([32]byte{seed})
		f.Groups = []member.Set{set(5, 6, 7, 9, 10, 11, 13, 14, 15, 16, 17, 18), set(1, 20), set(2, 8), set(12)}
		canaries := f.stages().Canaries
		require.Equal(t, 3, canaries.Count())
		require.Subset(t, f.names(canaries), []string{"r02", "r20"}, "online robots, and voters only as a last resort")
	}
	f := newFleet(t, rollout.ChoiceLevel)
	for n := range 20 {
		f.Groups = append(f.Groups, set(n+1))
	}
	chosen := *f
	require.Equal(t, 1+minAddedCanaries, f.stages().Canaries.Count())
	chosen.Selection.Canaries = f.selector("r05")
	require.Equal(t, []string{"r05"}, f.names(chosen.stages().Canaries))
}

func TestCanariesByNameOrLabel(t *testing.T) {
	for _, level := range []uint{oldLevel, rollout.ChoiceLevel} {
		f := newFleet(t, level)
		f.plan.CanaryPermille, f.plan.CanaryMin = 0, 2
		f.Selection.Canaries = f.selector("r12, R08, r12") // the user may name offline robots
		require.Equal(t, []string{"r08", "r12"}, f.names(f.stages().Canaries))

		f = newFleet(t, level)
		f.plan.CanaryMin, f.Selection.Canaries = 3, f.selector("site=yard")
		canaries := f.stages().Canaries.All()
		require.Len(t, canaries, 3)
		for _, i := range canaries {
			require.Equal(t, "yard", f.Nodes[i].Labels["site"])
		}
	}
}

func TestImpossibleSelections(t *testing.T) {
	const level = rollout.ChoiceLevel
	for _, c := range []struct {
		level                    uint
		canaries, only, together string
		want                     string
	}{
		{level, "r99", "", "", "--canary r99: there is no robot named r99"},
		{level, "site=moon", "", "", "--canary site=moon: no robot has this label"},
		{level, "", "site=moon", "", "--only site=moon: no robot has this label"},
		{level, "r06", "site=hall", "", "--canary includes r06, which --only site=hall excludes"},
		{level, "", "site=hall", "r05,r06", "--together includes r06, which"},
		{level, "r05,r06", "", "site=yard", "r06 cannot update both first (--canary) and last"},
		{oldLevel, "r02", "", "", "voters update one at a time, after the other robots"},
		{oldLevel, "", "r05", "", "require feature level 3"},
		{oldLevel, "", "", "r05", "require feature level 3"},
	} {
		f := newFleet(t, c.level)
		f.Selection = Selection{Canaries: f.selector(c.canaries), Only: f.selector(c.only), Together: f.selector(c.together)}
		_, err := f.try()
		require.ErrorContains(t, err, c.want)
	}
}

func TestCheckLevel(t *testing.T) {
	old, inUse := newFleet(t, oldLevel).Swarm.Status, Selection{InUse: true}
	require.Equal(t, api.Refused, api.ProblemOf(inUse.CheckLevel(old)).Code)
	require.NoError(t, inUse.CheckLevel(newFleet(t, rollout.ChoiceLevel).Swarm.Status))
	require.NoError(t, inUse.CheckLevel(&node.Status{}), "the level is unknown before the bootstrap")
	require.NoError(t, Selection{Replace: true}.CheckLevel(old))
}

func TestPinnedRobotsDoNotHoldUpOthersThatSwitchTogether(t *testing.T) {
	f := newFleet(t, rollout.ChoiceLevel)
	f.Selection = Selection{Canaries: f.selector("r09"), Only: f.selector("r05,r06,r07,r09"), Together: f.selector("r05,r06,r07")}
	f.Nodes[5].Labels[member.PinLabel("app")] = "1.0"
	f.stages()
	require.Equal(t, []string{"r05", "r07"}, f.names(f.plan.Choice.Together))
}

func TestEmptyWavesAreRemoved(t *testing.T) {
	f := newFleet(t, oldLevel)
	f.plan.Waves = []uint16{10, 20, 30, 600, 1000}
	var numbers []uint8
	for _, s := range f.stages().Stages {
		if s.Stage == order.Wave {
			numbers = append(numbers, s.Wave)
		}
	}
	require.Equal(t, []uint16{10, 600, 1000}, f.plan.Waves)
	require.Equal(t, []uint8{1, 2, 3}, numbers)
}

func TestReplace(t *testing.T) {
	active := node.ReleaseName{Version: "1.0", Counter: 1, Digest: manifest.Sum([]byte("1.0"))}
	flawed := node.ReleaseName{Version: "1.1", Counter: 2, Digest: manifest.Sum([]byte("1.1"))}
	replacing := func(stage string, only member.Set) *fleet {
		f := newFleet(t, rollout.ChoiceLevel)
		f.Selection.Replace = true
		f.Swarm.Status.Components = []node.SwarmComponent{{Name: "app", Active: &active}}
		f.Swarm.Status.Beside = []node.RolloutView{{ID: 7, Component: "app", Release: flawed, Stage: stage, Status: "running"}}
		f.PlanOf = func(*node.RolloutView) (*rollout.Plan, error) {
			return &rollout.Plan{Choice: rollout.Choice{Only: only}}, nil
		}
		for _, i := range []int{0, 7, 9, 12} { // a voter, an offline robot, and two others
			f.Nodes[i].Reports = []node.ReportView{{Component: "app", Running: &flawed}}
		}
		return f
	}
	f := replacing("wave", nil)
	require.Equal(t, []string{"r10"}, f.names(f.stages().Canaries))
	require.EqualValues(t, 7, f.plan.Choice.Replaces)
	require.Equal(t, active.Ref(), f.plan.From)
	f.Swarm.Status.Beside[0].Stage = "soak"
	require.NoError(t, f.Rebase(&f.plan))
	require.Equal(t, flawed.Ref(), f.plan.From)
	f.PlanOf = func(*node.RolloutView) (*rollout.Plan, error) { return nil, errors.ErrUnsupported }
	require.ErrorIs(t, f.Rebase(&f.plan), errors.ErrUnsupported)

	f = replacing("soak", member.Set{}.With(9))
	f.stages()
	require.Equal(t, active.Ref(), f.plan.From, "a partial rollout does not change the active release")

	f = replacing("wave", nil)
	f.Selection.Only = f.selector("r01,r02")
	require.Equal(t, []string{"r01"}, f.names(f.stages().Canaries), "only voters take part")

	f = replacing("wave", nil)
	f.Swarm.Status.Beside[0].Release.Digest = f.Release.Digest()
	require.NoError(t, f.Choose(&f.plan), "no batch has started")
	require.EqualValues(t, 7, f.plan.Choice.Replaces)
	f.Swarm.Status.Order.Level = rollout.ChoiceLevel - 1
	require.ErrorContains(t, f.Choose(&f.plan), "rollout 7 is already rolling out app")
	f.Swarm.Status.Order.Level, f.Swarm.Status.Beside[0].Batch = rollout.ChoiceLevel, 1
	require.ErrorContains(t, f.Choose(&f.plan), "cannot change after the first batch")
	f.Swarm.Status.Beside = nil
	require.ErrorContains(t, f.Choose(&f.plan), "nothing to replace")
}

func TestSelectorSyntax(t *testing.T) {
	f := newFleet(t, rollout.ChoiceLevel)
	f.Nodes[4].Labels["role"], f.Nodes[5].Labels["role"] = "hil", "hil"
	selected, err := f.Swarm.Select("--only", f.selector("site=hall,role=hil"))
	require.NoError(t, err)
	require.Equal(t, []string{"r05"}, f.names(selected), "a robot needs all labels")
	require.Equal(t, []string{"010"}, f.selector("010").Names)
	for _, text := range []string{"5%", " , ", "site=a,b"} {
		_, err := ParseSelector(text)
		require.Error(t, err, text)
	}
}

func FuzzSelector(f *testing.F) {
	f.Add("r03, r11")
	f.Add(`site="a, b",role=hil`)
	f.Fuzz(func(t *testing.T, text string) {
		if s, err := ParseSelector(text); err == nil && len(s.Labels) > 0 {
			again, err := ParseSelector(s.String())
			require.NoError(t, err)
			require.Equal(t, s, again)
		}
	})
}

func TestAnEmptySelectorDoesNotSelectAllRobots(t *testing.T) {
	for _, only := range []Selector{{Names: []string{}}, {Names: []string{""}}, {Labels: map[string]string{}}, {Labels: map[string]string{"role": ""}}} {
		f := newFleet(t, rollout.ChoiceLevel)
		f.Selection.Only = only
		require.ErrorContains(t, f.Choose(&f.plan), "--only", "%#v", only)
	}
}

func TestSilencePolicyFollowsThePowerMode(t *testing.T) {
	for _, c := range []struct {
		level              uint
		intermittent, hold bool
		choice             Silence
	}{
		{level: rollout.IntermittentLevel},
		{level: rollout.IntermittentLevel, choice: SilenceHolds, hold: true},
		{level: rollout.IntermittentLevel, intermittent: true, hold: true},
		{level: rollout.IntermittentLevel, intermittent: true, choice: SilenceFails},
		{level: rollout.WindowLevel, intermittent: true},
	} {
		f := newFleet(t, c.level)
		f.Swarm.Status.IntermittentPower, f.Selection.OnSilence = c.intermittent, c.choice
		_, err := f.try()
		require.NoError(t, err)
		require.Equal(t, c.hold, f.plan.HoldsOnSilence(), "%+v", c)
	}
	f := newFleet(t, rollout.WindowLevel)
	f.Selection.OnSilence = SilenceHolds
	_, err := f.try()
	require.ErrorContains(t, err, "requires feature level 7")
}

func TestSubstitutesRespectTheSelection(t *testing.T) {
	choice := func(level uint, canaries string, affected member.Set) rollout.Choice {
		f := newFleet(t, level)
		f.Selection.Canaries, f.Selection.Affected = f.selector(canaries), affected
		_, err := f.try()
		require.NoError(t, err)
		return f.plan.Choice
	}
	require.Empty(t, choice(rollout.IntermittentLevel, "r05", nil).Substitutes)
	require.Equal(t, []int{1, 3, 5, 7, 9, 11, 13, 15, 17, 19}, choice(rollout.IntermittentLevel, "site=yard", nil).Substitutes.All())

	affected := member.Set(nil).With(6).With(7)
	c := choice(rollout.IntermittentLevel, "", affected)
	require.Equal(t, []int{6, 7}, c.Substitutes.Minus(c.Fixed).All(), "the offline robot 7 may replace the drawn canary")
	c = choice(rollout.WindowLevel, "", affected)
	require.Empty(t, c.Substitutes.Union(c.Fixed), "older voters cannot read these sets")
}
