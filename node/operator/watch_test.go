package operator

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// A rollout has completed with robots pending, which catch up while the status shows another
// component's rollout.
func TestRobotsFollowWhileAnotherRolloutIsShown(t *testing.T) {
	fix := node.ReleaseName{Component: "app", Version: "1.1", Digest: manifest.Sum([]byte("1.1"))}
	old := node.ReleaseName{Component: "app", Version: "1.0", Digest: manifest.Sum([]byte("1.0"))}
	r := &node.RolloutView{ID: 4, Component: "app", Release: fix, Status: "done", Final: true, Missing: []string{"r01", "r02"}, Text: "rollout 4 of app 1.1 is finished"}
	for _, tt := range []struct {
		name    string
		shown   node.RolloutView
		runs    []node.ReleaseName // the releases of r01 and r02 at each poll
		missing []string
		text    string
	}{
		{"both arrive", node.RolloutView{ID: 5, Component: "maps"}, []node.ReleaseName{old, old, fix, old, fix, fix}, []string{}, "Rollout 4 (app 1.1): completed"},
		{"another of the component follows", node.RolloutView{ID: 5, Component: "app"}, []node.ReleaseName{old, fix}, []string{"r01"}, "rollout 4 of app 1.1 is finished"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			looks := 0
			path := agentServing(t, func(w http.ResponseWriter, q *http.Request) {
				var out any = node.Status{Joined: true, Rollout: &tt.shown}
				if q.URL.Path == "/v1/nodes" {
					all := node.Nodes{}
					for i, id := range []string{"r01", "r02"} {
						runs := tt.runs[2*looks+i]
						all.Nodes = append(all.Nodes, node.NodeView{ID: member.ID(id), State: "alive", Reports: []node.ReportView{{Component: "app", Running: &runs}}})
					}
					looks++
					out = all
				}
				require.NoError(t, json.NewEncoder(w).Encode(out))
			})
			cl := api.Dial(path)
			defer cl.Close()
			was := *r
			was.Missing = append([]string{}, r.Missing...)
			got, err := settle(t.Context(), cl, &was, nil)
			require.NoError(t, err)
			require.Equal(t, tt.missing, got.Missing)
			require.Equal(t, tt.text, got.Text)
			require.Equal(t, len(tt.runs)/2, looks)
		})
	}
}

// A robot that catches up runs the release during its trial, but may still fail with it.
func TestARobotOnTrialIsStillPending(t *testing.T) {
	fix := node.ReleaseName{Component: "app", Version: "1.1", Digest: manifest.Sum([]byte("1.1"))}
	next := node.ReleaseName{Component: "app", Version: "1.2", Digest: manifest.Sum([]byte("1.2"))}
	trial := node.ReportView{Component: "app", Running: &fix, Release: &fix, Phase: "trial", Result: "unknown"}
	for name, tt := range map[string]struct {
		then node.ReportView
		want api.Code
	}{
		"it passes":                  {node.ReportView{Component: "app", Running: &fix, Release: &fix, Phase: "committed", Result: "good"}, api.Done},
		"it fails":                   {node.ReportView{Component: "app", Running: &fix, Release: &fix, Phase: "reverting", Result: "failed"}, api.Missing},
		"it switches to a later one": {node.ReportView{Component: "app", Running: &fix, Release: &next, Phase: "trial", Result: "unknown"}, api.Done},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var polls atomic.Int32
			cl := api.Dial(agentServing(t, func(w http.ResponseWriter, q *http.Request) {
				var out any = node.Status{Joined: true, Rollout: &node.RolloutView{ID: 5, Component: "maps"}}
				if q.URL.Path == "/v1/nodes" {
					report := trial
					if polls.Add(1) > 1 {
						report = tt.then
					}
					out = node.Nodes{Nodes: []node.NodeView{{ID: "r01", State: "alive", Reports: []node.ReportView{report}}}}
				}
				require.NoError(t, json.NewEncoder(w).Encode(out))
			}))
			defer cl.Close()
			got, err := settle(t.Context(), cl, &node.RolloutView{ID: 4, Component: "app", Release: fix, Status: "done", Final: true, Missing: []string{"r01"}}, nil)
			require.NoError(t, err)
			require.Equal(t, tt.want, Outcome(got))
			require.EqualValues(t, 2, polls.Load())
		})
	}
}

// A node that has just started does not know yet whether a robot without a report is pending.
func TestWatchWaitsUntilThePendingRobotsAreKnown(t *testing.T) {
	for role, want := range map[string][]string{"operator": {"r02"}, "base": {"r02"}, "robot": nil} {
		t.Run(role, func(t *testing.T) {
			t.Parallel()
			var responses atomic.Int32
			cl := api.Dial(agentServing(t, func(w http.ResponseWriter, q *http.Request) {
				r := &node.RolloutView{ID: 4, Component: "app", Status: "done", Final: true, Counts: &node.RolloutCounts{Robots: 2, Heard: 1}}
				if responses.Add(1) > 1 {
					r.Missing = []string{"r02"}
				}
				var out any = node.Status{Joined: true, Self: node.Self{Role: role, Operator: role == "operator"}, Rollout: r}
				format := "%s"
				switch q.URL.Path {
				case "/v1/nodes":
					out = node.Nodes{}
				case "/v1/watch":
					format = "data: %s\n\n"
				}
				data, err := json.Marshal(out)
				require.NoError(t, err)
				_, err = fmt.Fprintf(w, format, data)
				require.NoError(t, err)
			}))
			defer cl.Close()
			got, err := Watch(t.Context(), cl, 4, nil, nil)
			require.NoError(t, err)
			require.Equal(t, want, got.Missing)
		})
	}
}

// Split histories repeat rollout IDs. The result of the other history's rollout is not the watched one's.
func TestWatchEndsWhenItsRolloutIsDiscarded(t *testing.T) {
	cl := api.Dial(agentServing(t, func(w http.ResponseWriter, _ *http.Request) {
		for _, r := range []node.RolloutView{
			{ID: 4, Component: "app", Plan: "own", Status: "running"},
			{ID: 4, Component: "app", Plan: "other", Status: "done", Final: true, Missing: []string{}},
		} {
			data, err := json.Marshal(node.Status{Joined: true, Rollout: &r})
			require.NoError(t, err)
			_, err = fmt.Fprintf(w, "data: %s\n\n", data)
			require.NoError(t, err)
		}
	}))
	defer cl.Close()
	_, err := Watch(t.Context(), cl, 4, nil, nil)
	var p *api.Problem
	require.ErrorAs(t, err, &p)
	require.Equal(t, api.Halted, p.Code)
}

// A restarting agent sends a status without rollouts, and may load them just before the next request.
func TestWatchContinuesAnOpenRolloutThatTheStatusDoesNotShowYet(t *testing.T) {
	held := node.RolloutView{ID: 4, Component: "app", Status: "held"}
	done := node.RolloutView{ID: 4, Component: "app", Status: "done", Final: true, Missing: []string{}}
	cl := api.Dial(agentServing(t, func(w http.ResponseWriter, q *http.Request) {
		if q.URL.Path == "/v1/rollouts/4" {
			require.NoError(t, json.NewEncoder(w).Encode(node.RolloutDetail{RolloutView: held}))
			return
		}
		for _, r := range []*node.RolloutView{nil, &held, &done} {
			data, err := json.Marshal(node.Status{Joined: true, Rollout: r})
			require.NoError(t, err)
			_, err = fmt.Fprintf(w, "data: %s\n\n", data)
			require.NoError(t, err)
		}
	}))
	defer cl.Close()
	got, err := Watch(t.Context(), cl, 4, nil, nil)
	require.NoError(t, err)
	require.Equal(t, done.Status, got.Status)
}

// A robot that missed its turn catches up only with the active release.
func TestRobotsThatWillNotCatchUpAreDetected(t *testing.T) {
	fix := node.ReleaseName{Component: "app", Version: "1.1", Digest: manifest.Sum([]byte("1.1"))}
	all := &node.RolloutView{Component: "app", Release: fix, Status: "done", Missing: []string{"r01", "r02"}, Counts: &node.RolloutCounts{}}
	some := *all
	some.Counts = &node.RolloutCounts{Apart: 3}
	says := func(component, phase, result string) []node.ReportView {
		return []node.ReportView{{Component: component, Release: &fix, Phase: phase, Result: result}}
	}
	for _, tt := range []struct {
		name    string
		r       *node.RolloutView
		reports []node.ReportView
		want    bool
	}{
		{"nothing heard", all, nil, false},
		{"it gets ready", all, says("app", "staged", "unknown"), false},
		{"it failed", all, says("app", "reverted", "failed"), true},
		{"its trial cannot run", all, says("app", "trial", "deferred"), true},
		{"it has no such component", all, says("maps", "committed", "good"), true},
		{"for some only: missed", &some, says("app", "idle", "unknown"), true},
		{"for some only: nearly there", &some, says("app", "trial", "unknown"), false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			require.Equal(t, tt.want, staysBehind(&node.NodeView{Reports: tt.reports}, tt.r))
		})
	}
	require.True(t, staysBehind(&node.NodeView{NoComponents: true}, all))
	restarted := &node.NodeView{Reports: says("maps", "committed", "good"), AwaitedReports: []string{"app"}}
	require.False(t, staysBehind(restarted, all), "its report of app may still arrive")
}

func TestIdleWatchRepeatsTheStatusEverySecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began, gone := time.Now(), errors.New("the agent is gone")
		watch := func(ctx context.Context) iter.Seq2[*node.Status, error] {
			return func(yield func(*node.Status, error) bool) {
				if !yield(&node.Status{Time: time.Now()}, nil) {
					return
				}
				select {
				case <-time.After(2500 * time.Millisecond):
					yield(nil, gone)
				case <-ctx.Done():
				}
			}
		}
		var at []time.Duration
		var last error
		for s, err := range repeatStatus(t.Context(), watch) {
			if last = err; err == nil {
				at = append(at, s.Time.Sub(began))
			}
		}
		require.Equal(t, []time.Duration{0, time.Second, 2 * time.Second}, at)
		require.Equal(t, gone, last)

		began = time.Now()
		for range repeatStatus(t.Context(), watch) {
			break
		}
		require.Zero(t, time.Since(began), "who has seen enough does not wait for the watch")
	})
}
