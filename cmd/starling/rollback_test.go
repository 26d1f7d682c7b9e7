package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// agentThat answers every request on the socket whose path it returns.
func agentThat(t *testing.T, answer func(*http.Request) any) string {
	return agentServing(t, func(w http.ResponseWriter, r *http.Request) {
		require.NoError(t, json.NewEncoder(w).Encode(answer(r)))
	})
}

// agentServing is the socket of an agent that is this handler.
func agentServing(t *testing.T, agent http.HandlerFunc) string {
	dir, err := os.MkdirTemp("", "agent") // a socket's path must be short
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(dir)) })
	path := filepath.Join(dir, "api.sock")
	l, err := net.Listen("unix", path)
	require.NoError(t, err)
	srv := &http.Server{Handler: agent}
	done := make(chan error, 1)
	go func() { done <- srv.Serve(l) }()
	t.Cleanup(func() {
		require.NoError(t, srv.Close())
		require.ErrorIs(t, <-done, http.ErrServerClosed)
	})
	return path
}

// A robot that has nothing to go back to does not say that it goes back.
func TestARobotThatCannotGoBackSaysSo(t *testing.T) {
	view := node.ComponentView{Name: "app", Phase: "committed", Running: &node.ReleaseName{Version: "1.1"}, Reason: "nothing to go back to: rolled back by hand"}
	path := agentThat(t, func(*http.Request) any { return view })
	says := func() string {
		var out, errOut bytes.Buffer
		require.Zero(t, run(t.Context(), []string{"rollback", "--local", "--addr", path}, strings.NewReader(""), &out, &errOut), errOut.String())
		return out.String()
	}
	require.Contains(t, says(), "app goes on with 1.1: nothing else")
	view.Phase, view.Reason = "reverting", "rolled back by hand"
	require.Contains(t, says(), "app goes back; it is at phase reverting and runs 1.1")
}

// While another component's rollout is shown, robots themselves say when they have gone back.
func TestARollbackBesideAnotherRolloutWaitsForRobots(t *testing.T) {
	bad := node.ReleaseName{Component: "app", Version: "1.1", Digest: manifest.Sum([]byte("1.1"))}
	old := node.ReleaseName{Component: "app", Version: "1.0", Digest: manifest.Sum([]byte("1.0"))}
	shown, looks := node.Status{Joined: true, Rollout: &node.RolloutView{ID: 13, Component: "maps", Status: "running"}}, 0
	path := agentServing(t, func(w http.ResponseWriter, q *http.Request) {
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
	c := &cli{out: &out, err: &errOut}
	r, err := (&operator.Operator{Client: cl, Status: &shown}).AwaitIntent(t.Context(), rollout.Intent{Verb: rollout.VerbRollback, Rollout: 12})
	require.NoError(t, err)
	require.NoError(t, c.watchBack(t.Context(), cl, r))
	require.Equal(t, "no robot runs 1.1 any more\n", errOut.String())
	require.Greater(t, looks, 3)
}
