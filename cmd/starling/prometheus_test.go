package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/cmd/internal/demo"
	"github.com/starling-swarm/starling/node/api"
)

func needsPrometheus(t *testing.T, program string) {
	if _, err := exec.LookPath(program); err != nil {
		t.Skipf("needs %s: apt install prometheus", program)
	}
}

// Every rule has a test, and fires when it should and not earlier.
func TestPrometheusRules(t *testing.T) {
	const file = "testdata/prometheus-rules-test.yml"
	tests, err := os.ReadFile(file)
	require.NoError(t, err)
	handwritten, _, _ := strings.Cut(prometheusRules, "# Generated") // package status tests the generated rules
	for _, m := range regexp.MustCompile(`alert: (\w+)`).FindAllStringSubmatch(handwritten, -1) {
		require.Contains(t, string(tests), "alertname: "+m[1]+"\n        exp_alerts:")
	}
	needsPrometheus(t, "promtool")
	for _, args := range [][]string{{"check", "rules", "--lint-fatal", "prometheus-rules.yml"}, {"test", "rules", file}} {
		out, err := exec.CommandContext(t.Context(), "promtool", args...).CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
}

// A real Prometheus scrapes the demo's swarm, and the rules fire as they are shipped.
func TestPrometheusScrapesTheDemo(t *testing.T) {
	needsPrometheus(t, "prometheus")
	if os.Getenv("STARLING_LONG") == "" {
		t.Skip("takes two minutes: STARLING_LONG=1")
	}
	const robots = 6
	out, err := exec.CommandContext(t.Context(), "starling", "demo", "--robots", fmt.Sprint(robots), "--prometheus").CombinedOutput()
	require.NoError(t, err, "%s", out)
	dir := string(regexp.MustCompile(`demo --stop (\S+)`).FindSubmatch(out)[1])
	t.Cleanup(func() { require.NoError(t, demo.Stop(dir, io.Discard)) })
	query := startPrometheus(t, dir)
	becomes := func(expr, label string, want ...string) {
		t.Helper()
		require.EventuallyWithT(t, func(c *assert.CollectT) {
			got, err := query(expr, label)
			require.NoError(c, err)
			require.Equal(c, want, got)
		}, patience, 500*time.Millisecond, expr)
	}
	becomes(fmt.Sprintf(`count by (job) (up == 1) == %d`, robots+1), "job", "starling")
	becomes(`starling:watcher * 0 + on (instance) group_left (role) starling_node_info`, "role", "operator")
	becomes(`ALERTS{alertname!~"StarlingDiskFull|StarlingBatteryLow|StarlingRolloutHeld"}`, "alertname") // the first two depend on the test machine

	operator := api.Dial(filepath.Join(dir, "home", "node", "api.sock"))
	defer operator.Close()
	s, err := operator.Status(t.Context())
	require.NoError(t, err)
	resp, err := http.Get(s.Prometheus)
	require.NoError(t, err)
	defer resp.Body.Close()
	check := exec.CommandContext(t.Context(), "promtool", "check", "metrics")
	check.Stdin = resp.Body
	out, err = check.CombinedOutput()
	require.NoError(t, err, "%s", out)

	// Freeze updates, and kill enough voters to lose the quorum.
	freeze := exec.CommandContext(t.Context(), "starling", "freeze", "--reason", "a test", "--yes")
	freeze.Env = append(os.Environ(), "STARLING_PASSPHRASE="+demo.Passphrase, "STARLING_HOME="+filepath.Join(dir, "home"))
	out, err = freeze.CombinedOutput()
	require.NoError(t, err, "%s", out)
	data, err := os.ReadFile(filepath.Join(dir, "pids"))
	require.NoError(t, err)
	var all demo.PIDFile // the operator's, then those of r01, r02, …
	require.NoError(t, json.Unmarshal(data, &all))
	var killed []string
	for _, w := range s.Quorum.Voters[s.Quorum.Need-1:] {
		var number int
		_, err := fmt.Sscanf(string(w.ID), "r%02d", &number)
		require.NoError(t, err)
		require.NoError(t, syscall.Kill(all.Pids[number], syscall.SIGKILL))
		killed = append(killed, string(w.ID))
	}
	slices.Sort(killed)
	becomes(`ALERTS{alertname="StarlingRobotSilent",alertstate="pending"}`, "member", killed...)
	becomes(`ALERTS{alertname=~"StarlingUpdatesFrozen|StarlingQuorum.*",alertstate="firing"}`, "alertname", "StarlingQuorumLost", "StarlingUpdatesFrozen")
}

// startPrometheus runs Prometheus with the configuration that the demo wrote. query returns the
// value of one label for each series.
func startPrometheus(t *testing.T, dir string) (query func(expr, label string) ([]string, error)) {
	l, err := net.Listen("tcp", "127.0.0.1:0") // find a free port; Prometheus would not report its own choice
	require.NoError(t, err)
	require.NoError(t, l.Close())
	var log bytes.Buffer
	ctx, stop := context.WithCancel(t.Context())
	cmd := exec.CommandContext(ctx, "prometheus", "--config.file", filepath.Join(dir, "prometheus.yml"), "--storage.tsdb.path", t.TempDir(), "--web.listen-address", l.Addr().String())
	cmd.Stderr = &log
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		stop()
		_ = cmd.Wait() // it was killed
		if t.Failed() {
			t.Log(log.String())
		}
	})
	return func(expr, label string) (values []string, err error) {
		resp, err := http.Get("http://" + l.Addr().String() + "/api/v1/query?query=" + url.QueryEscape(expr))
		if err != nil {
			return nil, err
		}
		defer resp.Body.Close()
		var answer struct {
			Error string
			Data  struct {
				Result []struct{ Metric map[string]string }
			}
		}
		if err := json.NewDecoder(resp.Body).Decode(&answer); err != nil || answer.Error != "" {
			return nil, fmt.Errorf("%s: %v", strings.TrimSpace(resp.Status+" "+answer.Error), err)
		}
		for _, r := range answer.Data.Result {
			values = append(values, r.Metric[label])
		}
		slices.Sort(values)
		return values, nil
	}
}
