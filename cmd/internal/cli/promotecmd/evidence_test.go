package promotecmd

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/releasebuild"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
)

func observed(phase member.Phase, program member.ProgramState) *evidence {
	rel := &manifest.Release{Component: "app", Version: "1", Counter: 1, Variants: []manifest.Variant{{Name: "mk1", Match: map[string]string{"model": "mk1"}}}}
	name, e := cli.NameOf(rel), &evidence{swarm: "lab", release: rel, active: true}
	e.addRobots([]node.NodeView{{
		ID: "l01", Role: member.Robot.String(), Labels: map[string]string{"model": "mk1", member.PlatformLabel: "linux/amd64"},
		Reports: []node.ReportView{{Running: &name, Release: &name, Phase: phase.String(), Program: program}},
	}})
	return e
}

func TestOnlyAPassedTrialWithoutAFailureCounts(t *testing.T) {
	require.Empty(t, observed(member.Committed, member.ProgramRunning).doubt())
	require.Contains(t, observed(member.Trial, member.ProgramRunning).doubt(), "no robot")
	require.Contains(t, observed(member.Committed, member.ProgramCrashLooping).doubt(), "has failed in swarm lab, on l01")
}

func TestAReleaseMustHaveStayedHealthy(t *testing.T) {
	e := observed(member.Committed, member.ProgramRunning)
	robot := *e.runs[0].robot
	robot.Reports[0].Crashes = 3
	e.runs = nil
	e.addRobots([]node.NodeView{robot})
	require.Empty(t, e.doubt(), "the crashes were those of an earlier release")
	robot.Reports[0].Exits, e.runs = 1, nil
	e.addRobots([]node.NodeView{robot})
	require.Contains(t, e.doubt(), "has failed in swarm lab, on l01")

	e.runs, e.active, e.rollout = nil, false, &node.RolloutView{Status: order.Finished.String()}
	require.Contains(t, e.doubt(), "no soak time")
	e.soaked = true
	require.Empty(t, e.doubt())
}

func TestADependencyNeedsItsCounterpart(t *testing.T) {
	rel := &manifest.Release{Needs: []manifest.Need{{Component: "maps", Counter: 7}}}
	require.ErrorContains(t, (&releasebuild.Flags{Needs: []string{"arm/1"}}).CheckReferences(nil, rel), "depends on a release of maps")
	require.NoError(t, (&releasebuild.Flags{Needs: []string{"maps/2"}}).CheckReferences(nil, rel))
}

func TestRobotsOfAnotherKindAreNamed(t *testing.T) {
	robot := func(id member.ID, model, platform string) member.Member {
		return member.Member{ID: id, Labels: map[string]string{"model": model, member.PlatformLabel: platform}}
	}
	var warnings strings.Builder
	e, c := observed(member.Committed, member.ProgramRunning), &cli.Env{Err: &warnings}
	require.NoError(t, e.checkRobots(c, []member.Member{robot("f01", "mk1", "linux/amd64"), robot("f02", "mk1", "linux/arm64")}))
	require.Contains(t, warnings.String(), "platform: f02\n")
	require.ErrorContains(t, e.checkRobots(c, []member.Member{robot("f03", "mk2", "linux/amd64")}), "no variant")
}
