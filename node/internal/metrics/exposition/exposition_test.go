package exposition

import (
	"bytes"
	"context"
	"flag"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

var update = flag.Bool("update", false, "write testdata/page.txt")

// full returns a view that uses every family, with label values that need escaping.
func full() *view {
	release := &node.ReleaseName{Version: "1.5.0+\"a\\b\""}
	v := &view{
		status: &node.Status{
			Joined: true, Swarm: "orchard", Self: node.Self{ID: "base", Role: "base", Platform: "linux/arm64", Voter: true},
			Warnings: []node.Warning{{Code: "clone"}, {Code: "clone"}, {Code: "trust_expires"}}, Order: &node.OrderView{Index: 42, Level: 3},
			Quorum:  node.Quorum{Need: 3, Alive: 3, Leader: "r01", Voters: make([]node.Voter, 4)},
			Members: node.MemberCounts{Alive: 5, Suspect: 4, Dead: 3, Left: 2, Unheard: 1}, Components: []node.SwarmComponent{{Name: "nav", Active: release}, {Name: "maps"}},
			Rollout:  &node.RolloutView{ID: 7, Component: "nav", Release: *release, Stage: "canary", Status: "held", Counts: &node.RolloutCounts{Fetching: 1, Switching: 2, Committed: 3, Failed: 4, Deferred: 5, NotRunning: 6, Unknown: 7, Heard: 21}},
			Beside:   []node.RolloutView{{ID: 6, Component: "maps", Stage: "wave", Status: "running", Counts: &node.RolloutCounts{Unknown: 4}}},
			Here:     []node.ComponentView{{Name: "nav", Phase: "trial", Program: member.ProgramDown, Running: release, Result: "failed", HealthySeconds: 60, Crashes: 1, Failures: 2, Progress: 500}, {Name: "maps", Phase: "idle", Gate: node.GateView{Open: true}}},
			Transfer: node.Transfer{Faults: []node.PeerFaults{{Member: "r01", Kind: "wrong-bytes", Count: 2}, {Member: "r02", Kind: "wrong-bytes", Count: 1}}},
		},
		nodes: []node.NodeView{{ID: "r01", Role: "robot", State: "alive"}, {ID: "r02", Role: "robot", State: "dead"}, {ID: "r03", Role: "robot", State: "left", Goodbye: true}, {ID: "r04", Revoked: true}},
		alerts: &api.Alerts{
			Watches: "swarm", Rules: []string{"silent", "held", "disk"}, On: []api.Alert{{Rule: "silent", Code: "silent", Member: "r02"}, {Rule: "held", Name: "7"}},
			Ways: []api.AlertWay{{Way: "webhook", Sent: 3, Lost: 2, Waiting: 1}},
		},
		metrics: &node.MetricsView{
			Metrics:  []node.MetricView{{Name: "gone", Value: 1, AgeSeconds: maxMetricAge}},
			Breached: []node.MetricTrouble{{Name: "motor \"left\"\n> 80 \xff"}}, Failing: []node.MetricTrouble{{Name: `C:\ros`}},
		},
	}
	for i, name := range []string{"battery_percent", "pathErrorMm", "latency_ms", "laps_total", "scan_bucket", "wait_count", "__name__", "up", "temp_gauge"} {
		v.metrics.Metrics = append(v.metrics.Metrics, node.MetricView{Name: name, Value: -1.5e-3 * float64(i*i), AgeSeconds: int64(i)})
	}
	return v
}

// Dashboards depend on the names.
func TestPage(t *testing.T) {
	page := full().page()
	if *update {
		require.NoError(t, os.WriteFile("testdata/page.txt", page, 0o644))
	}
	want, err := os.ReadFile("testdata/page.txt")
	require.NoError(t, err)
	require.Equal(t, string(want), string(page), "-update writes it anew")
}

func TestSettingsHaveNoProgramMetrics(t *testing.T) {
	v := full()
	v.status.Here = []node.ComponentView{{Name: "fleet-config", Phase: "reverted", Result: "failed", Running: &node.ReleaseName{Version: "installed"}}}
	require.Equal(t, []string{
		`starling_component_info{component="fleet-config",phase="reverted"} 1`,
		`starling_component_failed{component="fleet-config"} 1`,
		`starling_component_progress_ratio{component="fleet-config"} 0`,
	}, regexp.MustCompile(`.*fleet-config.*`).FindAllString(string(v.page()), -1))
}

func TestRulesAndManualMatchTheMetrics(t *testing.T) {
	page := string(full().page())
	rules, err := os.ReadFile("../../../../cmd/starling/prometheus-rules.yml")
	require.NoError(t, err)
	for _, name := range regexp.MustCompile(`starling_\w+`).FindAllString(string(rules), -1) {
		require.Contains(t, page, "# TYPE "+name+" ")
	}
	manual, err := os.ReadFile("../../../../cmd/docs/guides/prometheus.md")
	require.NoError(t, err)
	for _, m := range regexp.MustCompile(`# TYPE starling_(\w+)`).FindAllStringSubmatch(page, -1) {
		require.Contains(t, string(manual), "`"+m[1]+"`")
	}
}

func TestPagePassesPromtool(t *testing.T) {
	if _, err := exec.LookPath("promtool"); err != nil {
		t.Skip("needs promtool: apt install prometheus")
	}
	unjoined := &view{status: &node.Status{}, alerts: &api.Alerts{Watches: "nothing"}, metrics: &node.MetricsView{}}
	for _, v := range []*view{full(), unjoined} {
		cmd := exec.CommandContext(t.Context(), "promtool", "check", "metrics")
		cmd.Stdin = bytes.NewReader(v.page())
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
		require.Empty(t, string(out))
	}
}

// still is a node that never changes.
type still struct {
	*view
	api.Alerter
}

func (s still) Status() *node.Status { return s.status }
func (s still) Nodes() *node.Nodes   { return &node.Nodes{Nodes: s.nodes} }
func (s still) Alerts() *api.Alerts  { return s.alerts }
func (s still) Metrics(context.Context, member.ID, bool) (*node.MetricsView, error) {
	return s.metrics, nil
}

// TestServer uses real sockets on loopback.
func TestServer(t *testing.T) {
	other, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	s, n := NewServer(other.Addr().String(), slog.New(slog.DiscardHandler)), still{view: full()}
	s.retry = 10 * time.Millisecond
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- s.Run(ctx, n, n) }()
	status := func() (to node.Status) {
		s.Amend(&to)
		return to
	}
	require.Eventually(t, func() bool { return status().Warnings != nil }, time.Minute, time.Millisecond)
	require.Contains(t, status().Warnings[0].Text, "address already in use")
	require.NoError(t, other.Close())
	require.Eventually(t, func() bool { return status().Prometheus != "" }, time.Minute, time.Millisecond)
	require.Empty(t, status().Warnings)

	url, client := status().Prometheus, &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	ask := func(method, url, host string) (int, string) {
		req, err := http.NewRequestWithContext(ctx, method, url, nil)
		require.NoError(t, err)
		req.Host = host
		resp, err := client.Do(req)
		if err != nil {
			return 0, err.Error()
		}
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		return resp.StatusCode, string(body)
	}
	_, body := ask("GET", url, "localhost")
	require.Equal(t, string(full().page()), body)
	for want, c := range map[int][3]string{404: {"GET", strings.Replace(url, "/metrics", "/v1/status", 1)}, 405: {"POST", url}, 421: {"GET", url, "page.test:7949"}} {
		code, _ := ask(c[0], c[1], c[2])
		require.Equal(t, want, code)
	}

	var idle []net.Conn
	for range maxConnections {
		c, err := net.Dial("tcp", other.Addr().String())
		require.NoError(t, err)
		idle = append(idle, c)
	}
	require.Eventually(t, func() bool { code, _ := ask("GET", url, ""); return code == 0 }, 5*time.Second, time.Millisecond, "one too many")
	for _, c := range idle {
		require.NoError(t, c.Close())
	}
	require.Eventually(t, func() bool { code, _ := ask("GET", url, ""); return code == 200 }, time.Minute, time.Millisecond)
	stop()
	require.NoError(t, <-done)
}
