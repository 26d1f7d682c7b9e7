package api

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/halt"
)

// clientOf returns a client whose requests go to handler.
func clientOf(t *testing.T, handler http.HandlerFunc) *Client {
	socket := filepath.Join(t.TempDir(), "api.sock")
	ln, err := Listen(t.Context(), socket)
	require.NoError(t, err)
	agent := &httptest.Server{Listener: ln, Config: &http.Server{Handler: handler}}
	agent.Start()
	c := Dial(socket)
	t.Cleanup(agent.Close)
	t.Cleanup(c.Close)
	return c
}

// releasedAgent responds to every request with a problem that has no cause.
func releasedAgent(t *testing.T, code Code, reason string) *Client {
	return clientOf(t, func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(code.Info().HTTP)
		fmt.Fprintf(w, `{"schema": %q, "code": %q, "reason": %q, "next": ""}`, ProblemSchema, code, reason)
	})
}

func TestACauseReachesTheClient(t *testing.T) {
	failing := func(err error) *Client {
		return clientOf(t, func(w http.ResponseWriter, _ *http.Request) { New(nil, Options{}).fail(w, err) })
	}
	outdated := legacy.FreezeOutdatedError(halt.ErrOld, 7, 50)
	for _, c := range []*Client{failing(outdated), releasedAgent(t, Refused, outdated.Error())} {
		_, err := c.Halt(t.Context(), nil)
		require.ErrorIs(t, err, halt.ErrOld)
		require.EqualValues(t, 50, cause.Of(err).Counter)
	}
	_, err := failing(fmt.Errorf("%w: %v", node.ErrProposal, outdated)).Halt(t.Context(), nil)
	require.NotErrorIs(t, err, halt.ErrOld, "the text of a current agent is never parsed")
}

func TestAReleasedAgentLacksARoute(t *testing.T) {
	c := releasedAgent(t, Usage, "no POST /v1/handover")
	_, err := c.Handover(t.Context())
	require.ErrorIs(t, err, node.ErrNotSpoken)
	require.Equal(t, Refused, ProblemOf(err).Code)
	require.Contains(t, ProblemOf(err).Next, "update Starling")

	_, err = c.Logs(t.Context(), &node.LogsRequest{})
	require.Equal(t, Usage, ProblemOf(err).Code)
	facts, err := c.Facts(t.Context())
	require.NoError(t, err)
	require.Equal(t, node.FactsSchema, facts.Schema)
}
