package api_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// talkative is a probe whose failure message contains a secret.
type talkative struct{ fails atomic.Bool }

func (p *talkative) Probe(context.Context) error {
	if p.fails.Load() {
		return errors.New("password hunter2 is wrong")
	}
	return nil
}

func TestGroupCannotReadProbeOutput(t *testing.T) {
	t.Parallel()
	l, probe := newLaptop(t, ""), &talkative{}
	star, _ := l.star("1.0", 1, true)
	_, err := l.Import(l.ctx, star)
	require.NoError(t, err)
	robot, _ := l.worker("r01", probe)
	<-robot.Ready()
	var p node.OwnProgram
	tells := func(cond func() bool) func() bool {
		return func() bool {
			o, err := l.Own(l.ctx, "r01")
			if err == nil {
				p = o.Programs[0]
			}
			return err == nil && cond()
		}
	}
	l.await("an answer", tells(func() bool { return true }))
	require.NotEmpty(t, p.Lock)
	require.Equal(t, []node.OwnProbe{{Name: "alive", Result: "not run"}}, p.Probes)

	_, err = robot.SetGate(node.GateRequest{Action: "permit", Owner: "mission", Seconds: 600})
	require.NoError(t, err)
	_, err = l.Begin(l.ctx, 1)
	require.NoError(t, err)
	l.await("it runs", tells(func() bool { return p.Phase == "committed" && p.Probes[0].Result == "passes" }))
	require.Empty(t, p.Lock)
	probe.fails.Store(true)
	l.await("it fails", tells(func() bool { return p.Probes[0].Result == "fails" }))
	require.Equal(t, "password hunter2 is wrong", p.Probes[0].Text)

	w := httptest.NewRecorder() // the caller is unidentified
	api.New(l.n, api.Options{Shared: true}).Handler().ServeHTTP(w, httptest.NewRequest("GET", "http://localhost/v1/nodes/r01/own", nil))
	require.Contains(t, w.Body.String(), `"result":"fails"`)
	require.NotContains(t, w.Body.String(), "hunter2")
}

func TestOlderAgentIsReportedAsSuch(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "api.sock")
	ln, err := api.Listen(t.Context(), socket)
	require.NoError(t, err)
	older := &httptest.Server{Listener: ln, Config: &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.URL.Path += "/unknown"
		api.New(nil, api.Options{}).Handler().ServeHTTP(w, r)
	})}}
	older.Start()
	defer older.Close()
	c := api.Dial("unix:" + socket)
	defer c.Close()
	_, err = c.Own(t.Context(), "r01")
	require.Contains(t, problem(t, api.Refused, err).Reason, "runs an older version of Starling")
	_, err = c.Course(t.Context(), 1)
	require.Contains(t, problem(t, api.Refused, err).Reason, "runs an older version of Starling")
}
