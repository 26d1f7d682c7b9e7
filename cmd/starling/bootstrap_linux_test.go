package main

import (
	"bytes"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/cmd/internal/cmdtest"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// Ending a generation that still has a quorum needs confirmation at a terminal. There is no prompt
// without a quorum, after conflicting orders, or in a script.
func TestRebootstrapWithAQuorumNeedsConfirmation(t *testing.T) {
	var status node.Status
	ended := 0
	path := cmdtest.AgentReturning(t, func(r *http.Request) any {
		if r.Method != http.MethodPost {
			return status
		}
		ended++
		return api.Outcome{Schema: api.DoneSchema, Text: "generation 2 starts"}
	})
	all := node.Quorum{OK: true, Text: "4 of 4 voters online"}
	for _, c := range []struct {
		name, types string
		status      node.Status
		code, ended int
	}{
		{"no", "n\n", node.Status{Quorum: all}, 130, 0},
		{"yes", "y\n", node.Status{Quorum: all}, 0, 1},
		{"no quorum", "", node.Status{}, 0, 1},
		{"conflicting orders", "", node.Status{Quorum: all, Alarm: "two orders"}, 0, 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			status, ended = c.status, 0
			person, terminal := openTerminal(t)
			_, err := person.WriteString(c.types)
			require.NoError(t, err)
			var out, errOut bytes.Buffer
			require.Equal(t, c.code, run(t.Context(), []string{"bootstrap", "--after", "1", "--addr", path}, terminal, &out, &errOut), errOut.String())
			require.Equal(t, c.ended, ended)
			require.Equal(t, c.types != "", strings.Contains(errOut.String(), "has a quorum and does not need a re-bootstrap"))
		})
	}
	t.Run("a script", func(t *testing.T) {
		status, ended = node.Status{Quorum: all}, 0
		var out, errOut bytes.Buffer
		require.Zero(t, run(t.Context(), []string{"bootstrap", "--after", "1", "--addr", path}, strings.NewReader(""), &out, &errOut), errOut.String())
		require.Equal(t, 1, ended)
	})
}
