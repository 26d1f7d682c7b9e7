package intervene

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cmdtest"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// While the status shows another component's rollout, the robots' own reports show when they have
// rolled back.
func TestARollbackBesideAnotherRolloutWaitsForRobots(t *testing.T) {
	bad := node.ReleaseName{Component: "app", Version: "1.1", Digest: manifest.Sum([]byte("1.1"))}
	old := node.ReleaseName{Component: "app", Version: "1.0", Digest: manifest.Sum([]byte("1.0"))}
	shown, looks := node.Status{Joined: true, Rollout: &node.RolloutView{ID: 13, Component: "maps", Status: "running"}}, 0
	path := cmdtest.Agent(t, func(w http.ResponseWriter, q *http.Request) {
		var out any = shown
		switch q.URL.Path {
		case "/v1/watch":
			data, err := json.Marshal(shown)
			require.NoError(t, err)
			_, err = fmt.Fprintf(w, "data: %s\n\n", data)
			require.NoError(t, err)
			return
		case "/v1/rollouts/12":
			out = node.RolloutDetail{RolloutView: node.RolloutView{ID: 12, Component: "app", Release: bad, Status: "reverted", Final: true}}
		case "/v1/nodes":
			runs := &bad
			if looks++; looks > 3 {
				runs = &old
			}
			out = node.Nodes{Nodes: []node.NodeView{{ID: "r01", State: "alive", Reports: []node.ReportView{{Component: "app", Running: runs}}}}}
		}
		require.NoError(t, json.NewEncoder(w).Encode(out))
	})
	cl := api.Dial(path)
	defer cl.Close()
	var out, errOut bytes.Buffer
	c := &cli.Env{Out: &out, Err: &errOut}
	r, err := (&operator.Operator{Client: cl, Status: &shown}).AwaitIntent(t.Context(), rollout.Intent{Verb: rollout.VerbRollback, Rollout: 12})
	require.NoError(t, err)
	require.NoError(t, awaitRollback(t.Context(), c, cl, &operator.RollbackResult{Rollout: r}))
	require.Equal(t, "Rollback completed: no robot runs 1.1 any more\n", errOut.String())
	require.Greater(t, looks, 3)
}

// A robot on which the earlier release fails its trial returns to the release that was rolled back.
func TestRollbackReportsTheResultOfTheTrial(t *testing.T) {
	bad := node.ReleaseName{Component: "app", Version: "1.1", Digest: manifest.Sum([]byte("1.1"))}
	old := node.ReleaseName{Component: "app", Version: "1.0", Digest: manifest.Sum([]byte("1.0"))}
	report := func(phase, result string, running *node.ReleaseName) node.ReportView {
		return node.ReportView{Component: "app", Release: &old, Phase: phase, Result: result, Running: running}
	}
	trial, reverted := report("trial", "unknown", &old), report("reverted", "failed", &bad)
	pending := problem.Outcome{Code: api.Missing}
	for name, tt := range map[string]struct {
		reports []node.ReportView
		want    error
	}{
		"fails between two requests":  {[]node.ReportView{trial, reverted}, pending},
		"fails later":                 {[]node.ReportView{trial, trial, trial, reverted}, pending},
		"is still reverting":          {[]node.ReportView{trial, report("reverting", "failed", &old), reverted}, pending},
		"passes between two requests": {[]node.ReportView{report("armed", "unknown", &bad), report("committed", "good", &old)}, nil},
	} {
		r := node.RolloutView{ID: 12, Component: "app", Release: bad, Status: "reverted", Final: true, Counts: &node.RolloutCounts{}}
		c := func() *cli.Env { return &cli.Env{Out: io.Discard, Err: io.Discard, JSON: true} }
		t.Run("rollout/"+name, func(t *testing.T) {
			t.Parallel()
			require.Equal(t, tt.want, awaitRollback(t.Context(), c(), agentWithReports(t, r, tt.reports), &operator.RollbackResult{Rollout: &r}))
		})
		t.Run("version/"+name, func(t *testing.T) {
			t.Parallel()
			require.Equal(t, tt.want, awaitRollback(t.Context(), c(), agentWithReports(t, r, tt.reports), &operator.RollbackResult{Component: "app", From: bad.Ref()}))
		})
	}
}

// agentWithReports serves the rolled-back rollout r with one robot, which moves to its next report
// just before each request for the nodes.
func agentWithReports(t *testing.T, r node.RolloutView, reports []node.ReportView) *api.Client {
	var mu sync.Mutex
	cl := api.Dial(cmdtest.Agent(t, func(w http.ResponseWriter, q *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		if r.Missing = []string{}; reports[0].Running.Digest == r.Release.Digest {
			r.Missing = []string{"r01"}
		}
		var out any = node.Status{Joined: true, Rollout: &r}
		format := "%s"
		switch q.URL.Path {
		case "/v1/watch":
			format = "data: %s\n\n"
		case "/v1/nodes":
			if len(reports) > 1 {
				reports = reports[1:]
			}
			out = node.Nodes{Nodes: []node.NodeView{{ID: "r01", State: "alive", Reports: reports[:1]}}}
		}
		data, err := json.Marshal(out)
		require.NoError(t, err)
		_, err = fmt.Fprintf(w, format, data)
		require.NoError(t, err)
	}))
	t.Cleanup(cl.Close)
	return cl
}

// A stopped robot keeps its release until a person starts its program.
func TestRollbackDoesNotWaitForAStoppedRobot(t *testing.T) {
	bad := node.ReleaseName{Component: "app", Version: "1.1", Digest: manifest.Sum([]byte("1.1"))}
	looks := 0
	cl := api.Dial(cmdtest.Agent(t, func(w http.ResponseWriter, q *http.Request) {
		var out any = node.Status{Joined: true}
		if q.URL.Path == "/v1/nodes" {
			state := "alive"
			if looks++; looks > 2 { // ends a wait that should not have begun
				state = "dead"
			}
			out = node.Nodes{Nodes: []node.NodeView{{ID: "r01", State: state, Reports: []node.ReportView{{Component: "app", Running: &bad, Program: "stopped"}}}}}
		}
		require.NoError(t, json.NewEncoder(w).Encode(out))
	}))
	defer cl.Close()
	left, err := operator.AwaitRollback(t.Context(), cl, "app", bad.Ref())
	require.NoError(t, err)
	require.Equal(t, []string{"r01"}, left)
	require.Equal(t, 2, looks)
}

// After a restart, a robot reports its components one by one.
func TestRollbackWaitsForTheReportOfItsComponent(t *testing.T) {
	bad := node.ReleaseName{Component: "app", Version: "1.1", Digest: manifest.Sum([]byte("1.1"))}
	looks := 0
	cl := api.Dial(cmdtest.Agent(t, func(w http.ResponseWriter, q *http.Request) {
		var out any = node.Status{Joined: true}
		if q.URL.Path == "/v1/nodes" {
			robot := node.NodeView{ID: "r01", Role: "robot", State: "alive", Reports: []node.ReportView{{Component: "maps"}}, AwaitedReports: []string{"app"}}
			if looks++; looks > 2 {
				robot.Reports, robot.AwaitedReports = append(robot.Reports, node.ReportView{Component: "app", Running: &bad, Program: "stopped"}), nil
			}
			out = node.Nodes{Nodes: []node.NodeView{robot}}
		}
		require.NoError(t, json.NewEncoder(w).Encode(out))
	}))
	defer cl.Close()
	left, err := operator.AwaitRollback(t.Context(), cl, "app", bad.Ref())
	require.NoError(t, err)
	require.Equal(t, []string{"r01"}, left)
}

func TestHintDoesNotRepeatAMisspelledComponent(t *testing.T) {
	s := &node.Status{Components: []node.SwarmComponent{{Name: "maps"}}}
	require.Equal(t, "check the name; the swarm's components are: maps, app", componentHint(s, "ap", "app"))
	require.Equal(t, "starling rollback --to maps/VERSION", componentHint(s, "maps", "app"))
}

// With several open rollouts, the suggested commands work only with the ID.
func TestHintForAHeldRolloutHasItsID(t *testing.T) {
	var out bytes.Buffer
	require.NoError(t, printState(&cli.Env{Out: &out, Err: &out}, &node.RolloutView{ID: 4, Status: "held"}))
	require.Contains(t, out.String(), "starling rollout resume 4; to roll back, run: starling rollout rollback 4")
}

func TestRollbackSucceedsOnlyWithEvidence(t *testing.T) {
	bad := node.ReleaseName{Component: "app", Version: "1.1", Digest: manifest.Sum([]byte("1.1"))}
	old := node.ReleaseName{Component: "app", Version: "1.0", Digest: manifest.Sum([]byte("1.0"))}
	rolledBack := []node.ReportView{{Component: "app", Running: &old}}
	armed := []node.ReportView{{Component: "app", Running: &old, Release: &bad, Phase: "armed"}}
	pending := problem.Outcome{Code: api.Missing}
	for name, tt := range map[string]struct {
		robot    node.NodeView
		delivery *node.RollbackDelivery
		detach   bool
		want     error
	}{
		"the robot has rolled back":         {robot: node.NodeView{State: "alive", Reports: rolledBack}},
		"it went offline afterwards":        {robot: node.NodeView{State: "dead", Reports: rolledBack}},
		"it has no component":               {robot: node.NodeView{State: "alive", NoComponents: true}},
		"it has never reported":             {robot: node.NodeView{State: "unheard"}, want: pending},
		"its report is from before a start": {robot: node.NodeView{State: "unheard", Reports: rolledBack}, want: pending},
		"it was about to switch":            {robot: node.NodeView{State: "dead", Reports: armed}, want: pending},
		"no quorum, and only a base has it": {robot: node.NodeView{State: "dead", Reports: rolledBack}, delivery: &node.RollbackDelivery{Received: []string{"base"}}, want: pending},
		"detached, and the robot has it":    {robot: node.NodeView{State: "alive"}, delivery: &node.RollbackDelivery{Received: []string{"r01"}}, detach: true},
		"detached, and no member has it":    {robot: node.NodeView{State: "alive"}, delivery: &node.RollbackDelivery{}, detach: true, want: pending},
		"detached, and no robot is online":  {robot: node.NodeView{State: "dead"}, detach: true, want: pending},
	} {
		t.Run(name, func(t *testing.T) {
			tt.robot.ID, tt.robot.Role = "r01", "robot"
			r := node.RolloutView{ID: 12, Component: "app", Release: bad, Status: "reverted", Final: true, Counts: &node.RolloutCounts{}} // Missing is unknown
			status := node.Status{Joined: true, Rollout: &r}
			cl := api.Dial(cmdtest.Agent(t, func(w http.ResponseWriter, q *http.Request) {
				out, format := any(status), "%s"
				switch q.URL.Path {
				case "/v1/watch":
					format = "data: %s\n\n"
				case "/v1/nodes":
					out = node.Nodes{Nodes: []node.NodeView{tt.robot, {ID: "base", Role: "base", State: "alive"}}}
				}
				data, err := json.Marshal(out)
				require.NoError(t, err)
				_, err = fmt.Fprintf(w, format, data)
				require.NoError(t, err)
			}))
			defer cl.Close()
			for _, back := range []operator.RollbackResult{{Rollout: &r}, {Component: "app", From: bad.Ref(), To: old.Ref()}} {
				back.Delivery = tt.delivery
				c := &cli.Env{Out: io.Discard, Err: io.Discard, JSON: true}
				require.Equal(t, tt.want, followRollback(t.Context(), c, &operator.Operator{Client: cl, Status: &status}, &back, tt.detach))
			}
		})
	}
}
