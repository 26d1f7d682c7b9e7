package operator

import (
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

func TestCanariesAreDrawnAmongAffectedRobots(t *testing.T) {
	drawn := map[string]bool{}
	for seed := range byte(12) {
		f := newFleet(t, []uint{oldLevel, rollout.ChoiceLevel}[seed%2])
		f.Random = rand.NewChaCha8([32]byte{seed})
		f.affect("r01,r05,r06,r07,r08")
		stages := f.stages()
		canaries := f.names(stages.Canaries)
		require.Len(t, canaries, 1)
		drawn[canaries[0]] = true
		if seed%2 == 1 {
			require.Equal(t, 1, stages.Stages[1].Robots.Count(), "the first wave is a share of the affected robots")
			require.Zero(t, stages.Stages[1].Robots.Minus(f.Selection.Affected).Count())
		}
	}
	require.Equal(t, map[string]bool{"r05": true, "r06": true, "r07": true}, drawn, "neither a voter nor an offline robot")
}

func TestTheOnlyAffectedRobotIsTheCanary(t *testing.T) {
	for _, name := range []string{"r01", "r08"} { // a voter, and an offline robot
		f := newFleet(t, rollout.ChoiceLevel)
		f.plan.CanaryMin = 3
		f.affect(name)
		require.Equal(t, []string{name}, f.names(f.stages().Canaries))
	}
}

func (f *fleet) affect(robots string) {
	var err error
	f.Selection.Affected, err = f.Swarm.Select("affected", f.selector(robots))
	require.NoError(f, err)
}

// settingsFleet returns a fleet with a plan for settings. Only the named robots run their program.
func settingsFleet(t *testing.T, running ...string) *fleet {
	f := newFleet(t, rollout.IntermittentLevel)
	f.plan.Component, f.Release.Component = fleetconfig.Component, fleetconfig.Component
	f.plan.Release = f.Release.Ref()
	for i := range f.Nodes {
		r := node.ReportView{Component: "app", Running: &node.ReleaseName{Version: "1.0"}, Program: member.ProgramDown}
		if slices.Contains(running, string(f.Nodes[i].ID)) {
			r.Program = member.ProgramRunning
		}
		f.Nodes[i].Reports = []node.ReportView{r}
	}
	return f
}

func TestSettingsHaveACanaryThatRunsAProgram(t *testing.T) {
	for name, c := range map[string]struct {
		running, affected, canary string
		want                      []string
	}{
		"drawn":                 {running: "r01,r05", want: []string{"r05"}},
		"a voter if necessary":  {running: "r01", want: []string{"r01"}},
		"affected":              {running: "r01,r05", affected: "r01,r06", want: []string{"r01"}},
		"offline":               {running: "r08", affected: "r06,r08", want: []string{"r06", "r08"}},
		"named without program": {running: "r05", canary: "r06", want: []string{"r05", "r06"}},
		"named but unaffected":  {running: "r05,r06", affected: "r05", canary: "r06", want: []string{"r05", "r06"}},
		"named and running":     {running: "r05,r06", canary: "r06", want: []string{"r06"}},
		"label":                 {running: "r05,r06", canary: "site=yard", want: []string{"r06"}},
		"no affected one runs":  {running: "r05", affected: "r06", want: []string{"r06"}},
		"no program at all":     {canary: "r06", want: []string{"r06"}},
	} {
		t.Run(name, func(t *testing.T) {
			f := settingsFleet(t, strings.Split(c.running, ",")...)
			f.Selection.Canaries = f.selector(c.canary)
			f.affect(c.affected)
			require.Equal(t, c.want, f.names(f.stages().Canaries))
		})
	}
	f := settingsFleet(t, "r05", "r06")
	f.stages()
	require.Equal(t, []string{"r05", "r06"}, f.names(f.plan.Choice.Substitutes.Minus(f.plan.Choice.Fixed)))
}

func TestAReleaseWithSettingsHasAnAffectedCanary(t *testing.T) {
	f := newFleet(t, rollout.IntermittentLevel)
	f.Random, f.Selection.Settings = rand.NewChaCha8([32]byte{}), manifest.Ref{Version: "1", Counter: 1, Digest: manifest.Sum(nil)}
	f.affect("r13")
	f.Nodes[5].Labels[member.PinLabel(fleetconfig.Component)] = "1"
	require.Equal(t, []string{"r13"}, f.names(f.stages().Canaries))
	require.Equal(t, f.Selection.Settings, f.plan.Settings)
	require.Equal(t, []string{"r06"}, f.names(f.plan.Choice.Fixed), "every robot tests the release, unless its settings are pinned")

	f.Swarm.Status.Order.Level = rollout.WindowLevel
	_, err := f.try()
	require.ErrorContains(t, err, "--with-config requires feature level 7")
}

func TestDataFromTheAgentMustMatchItsHash(t *testing.T) {
	m := &manifest.Manifest{Chunks: []manifest.Chunk{{Digest: manifest.Sum([]byte("hall2")), Bytes: 5}}}
	for data, want := range map[string]bool{"hall2": true, "hall3": false, "hall": false, "hall22": false} {
		require.Equal(t, want, isWholeImage([]byte(data), m), data)
	}
	cl := api.Dial(agentServing(t, func(w http.ResponseWriter, _ *http.Request) {
		_, err := w.Write(m.Encode())
		require.NoError(t, err)
	}))
	defer cl.Close()
	_, err := (&Operator{Client: cl}).Manifest(t.Context(), manifest.Sum([]byte("another manifest")))
	require.ErrorIs(t, err, manifest.ErrDigest)
}
