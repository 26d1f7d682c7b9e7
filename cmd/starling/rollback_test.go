package main

import (
	"bytes"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/cmd/internal/cmdtest"
	"github.com/starling-swarm/starling/node"
)

// A robot without a previous release does not claim to be rolling back.
func TestLocalRollbackWithoutATargetIsReported(t *testing.T) {
	view := node.ComponentView{Name: "app", Phase: "committed", Running: &node.ReleaseName{Version: "1.1"}, Reason: "nothing to go back to: rolled back by hand"}
	path := cmdtest.AgentReturning(t, func(*http.Request) any { return view })
	says := func(code int) string {
		var out, errOut bytes.Buffer
		require.Equal(t, code, run(t.Context(), []string{"rollback", "--local", "--addr", path}, strings.NewReader(""), &out, &errOut), errOut.String())
		return out.String()
	}
	require.Contains(t, says(9), "app stays on 1.1: this robot has no other healthy release")
	view.Phase, view.Reason = "reverting", "rolled back by hand"
	require.Contains(t, says(0), "Rolling back app (phase reverting): runs 1.1")
	view.Phase, view.Stopped = "trial", "stopped by hand"
	require.Contains(t, says(13), "Its trial begins when you start the program")
}
