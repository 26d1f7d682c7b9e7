package api_test

import (
	"context"
	"math"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

func TestMetricsAndFactsOfAnotherMember(t *testing.T) {
	l := newLaptop(t, "")
	i, err := l.Invite(l.ctx, node.InviteRequest{})
	require.NoError(t, err)
	cfg := loopback(filepath.Join(t.TempDir(), "r"))
	cfg.Name, cfg.Invite, cfg.Measure.Root = "r01", i, t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(cfg.Measure.Root, "etc"), 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(cfg.Measure.Root, "etc", "os-release"), []byte("NAME=Debian\n"), 0o644))
	_, socket := start(t, l.ctx, cfg)
	robot := api.Dial("unix:" + socket)
	defer robot.Close()

	err = robot.Record(l.ctx, map[string]float64{"path_error_m": 0.12, "no name": 1, "idle": math.NaN(), "drift": math.Inf(1)})
	require.ErrorContains(t, err, `"no name"`)
	require.Equal(t, api.Usage, api.ProblemOf(err).Code)
	var facts *node.Facts
	require.Eventually(t, func() bool {
		facts, err = l.Facts(l.ctx)
		return err != nil || len(facts.Robots) > 0
	}, time.Minute, 20*time.Millisecond)
	require.NoError(t, err)
	require.Equal(t, map[member.ID]map[string]string{"r01": {"system": "Debian"}}, facts.Robots)

	v, err := l.Metrics(l.ctx, "r01", true)
	require.NoError(t, err)
	m, _ := v.Metric("path_error_m")
	require.Equal(t, 0.12, m.Value)
	require.Equal(t, new(float32(0.12)), m.Day.Hours[23])
	m, _ = v.Metric("drift")
	require.Equal(t, math.MaxFloat32, m.Value)

	python := &http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(context.Context, string, string) (net.Conn, error) { return net.Dial("unix", socket) }}}
	response, err := python.Post("http://localhost/v1/metrics", "application/json", strings.NewReader(`{"values": {"idle": NaN, "drift": -Infinity}}`))
	require.NoError(t, err)
	require.NoError(t, response.Body.Close())
	v, err = l.Metrics(l.ctx, "r01", true)
	require.NoError(t, err)
	m, _ = v.Metric("drift")
	require.Equal(t, -math.MaxFloat32, m.Value)

	v, err = l.Metrics(l.ctx, "", false)
	require.NoError(t, err)
	require.Equal(t, []any{member.ID("op"), 0, 0}, []any{v.Node, len(v.Metrics), len(v.Facts)}, "a node that was not told to measures nothing")
	_, err = l.Metrics(l.ctx, "r02", false)
	require.ErrorContains(t, err, "no such member")
}
