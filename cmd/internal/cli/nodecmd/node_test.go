package nodecmd

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
)

func TestFormatPhase(t *testing.T) {
	for want, r := range map[string]node.ReportView{
		"downloading 61.4%":      {Phase: "fetching", Progress: 614},
		"on trial":               {Phase: "trial", Result: "deferred", Reason: "on trial again: it was off meanwhile"},
		"on trial (not running)": {Phase: "trial", Result: "deferred", Reason: "systemd says 217"},
		"ready":                  {Phase: "staged", Result: "deferred", Reason: "disk full"},
	} {
		require.Equal(t, want, formatPhase(forPeople, &r))
	}
}

// Every field of a report is shown.
func TestReportRowsShowEveryField(t *testing.T) {
	r := &node.ReportView{
		Component: "app", AgeSeconds: 3, Running: &node.ReleaseName{Version: "1.1"}, Release: &node.ReleaseName{Version: "1.2", Digest: manifest.Sum([]byte("1.2"))},
		Phase: "reverted", Result: "failed", Reason: "crash loop, 5 exits: exit status 3", Crashes: 5, Failures: 1, Order: "g1/36",
	}
	require.Equal(t, [][]string{
		{"app", "runs 1.1; 1.2: rolled back, result failed; reported 3s ago"},
		{"", "healthy for 0s; since the node started: 5 unexpected exits, 1 failed probe"},
		{"", "reported reason: crash loop, 5 exits: exit status 3"},
	}, reportRows(r))
	r.Release, r.Phase, r.Result, r.Reason = r.Running, "committed", "good", ""
	require.Equal(t, []string{"app", "runs 1.1, committed, result good; reported 3s ago"}, reportRows(r)[0])
	require.Len(t, reportRows(r), 2)
}

func TestListShowsSettingsThatFailed(t *testing.T) {
	v1, v2 := &node.ReleaseName{Version: "1.0"}, &node.ReleaseName{Version: "2"}
	settings := node.ReportView{
		Component: fleetconfig.Component, Running: v2, Release: &node.ReleaseName{Version: "3"}, Phase: "reverted", Result: "failed", Reason: "app: no such map",
	}
	var out bytes.Buffer
	printNodes(&cli.Env{Out: &out}, forPeople, &node.Status{}, &node.Nodes{Nodes: []node.NodeView{
		{ID: "r1", Role: "robot", State: "alive", Reports: []node.ReportView{{Component: "app", Running: v1, Release: v1, Phase: "committed"}, settings}},
	}})
	require.Regexp(t, `1.0 +committed \(settings: rolled back\)`, out.String())
	require.Contains(t, out.String(), "! r1: settings version 3 failed, and the robot has settings version 2: app: no such map\n")
	require.Len(t, reportRows(&settings), 2, "no row about a program")
}

func TestListShowsAProgramThatDoesNotRun(t *testing.T) {
	v1 := &node.ReleaseName{Version: "1.0"}
	report := node.ReportView{Component: "app", Running: v1, Release: v1, Phase: "committed", Program: member.ProgramDown, ProgramCause: "exit status 3"}
	stale := node.ReportView{Component: "app", Running: v1, Release: v1, Phase: "committed", Program: member.ProgramRunning, Stale: true}
	var out bytes.Buffer
	printNodes(&cli.Env{Out: &out}, forPeople, &node.Status{}, &node.Nodes{Nodes: []node.NodeView{
		{ID: "r1", Role: "robot", State: "alive", Reports: []node.ReportView{report}},
		{ID: "r2", Role: "robot", State: "dead", Reports: []node.ReportView{stale}},
		{ID: "r3", Role: "robot", State: "unheard"},
	}})
	require.Regexp(t, `r1 .* 1\.0 +committed +down .*\nr2 .* 1\.0 +committed \(last known\) .*\nr3 .* unknown `, out.String())
	require.Contains(t, out.String(), "! r1: app has 1.0 installed, but the program is down: exit status 3\n")
}

func TestListShowsAFailingSecondComponent(t *testing.T) {
	v1 := &node.ReleaseName{Version: "1.0"}
	var out bytes.Buffer
	printNodes(&cli.Env{Out: &out}, forPeople, &node.Status{}, &node.Nodes{Nodes: []node.NodeView{{ID: "r1", Role: "robot", State: "alive", Reports: []node.ReportView{
		{Component: "app", Running: v1, Release: v1, Phase: "committed", Program: member.ProgramRunning},
		{Component: "arm", Running: v1, Release: v1, Phase: "committed", Program: member.ProgramCrashLooping},
	}}}})
	require.Regexp(t, `r1 .* 1\.0 +committed +crash-looping `, out.String())
}

func TestRelayedMembersAreMarked(t *testing.T) {
	var out bytes.Buffer
	all := []node.NodeView{{ID: "r1", Role: "robot", State: "alive"}, {ID: "r2", Role: "robot", State: "alive", Relayed: true, Metered: true}}
	printNodes(&cli.Env{Out: &out}, forPeople, &node.Status{}, &node.Nodes{Nodes: all[:1]})
	require.NotContains(t, out.String(), "LINK")
	printNodes(&cli.Env{Out: &out}, forPeople, &node.Status{}, &node.Nodes{Nodes: all})
	require.Regexp(t, `LINK +LABELS\nr1 +online .* - *\nr2 +online .* relayed, metered`, out.String())
	printNode(&cli.Env{Out: &out}, &all[1], &node.Explanation{Next: "nothing"}, nil)
	require.Regexp(t, `\nlink +relayed, metered\n`, out.String())
}

// In a pipe, the table has the values that scripts for released builds match.
func TestPipedListKeepsTheReleasedValues(t *testing.T) {
	var out bytes.Buffer
	c := &cli.Env{Out: &out}
	all := &node.Nodes{Nodes: []node.NodeView{{ID: "r1", Role: "robot", State: "alive", Voter: true, Reports: []node.ReportView{
		{Component: "app", Phase: "reverted", Program: "down"},
	}}}}
	printNodes(c, vocabularyOf(c), &node.Status{}, all)
	require.Regexp(t, `r1 +alive +robot, decides .* reverted \(not running: down\) `, out.String())
	out.Reset()
	printNodes(c, forPeople, &node.Status{}, all)
	require.Regexp(t, `r1 +online +robot, voter .* rolled back `, out.String())
}
