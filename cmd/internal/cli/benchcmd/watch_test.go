package benchcmd

import (
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/drill"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

func TestStepFailsIfProgramFailsAfterItsTrial(t *testing.T) {
	old := &node.ReleaseName{Component: "app", Version: "1.4", Digest: manifest.Sum([]byte("1.4"))}
	tested := &node.ReleaseName{Component: "app", Version: "1.5", Digest: manifest.Sum([]byte("1.5"))}
	report := func(r *node.ReleaseName, phase member.Phase, program member.ProgramState, cause string) *node.ReportView {
		return &node.ReportView{Component: "app", Running: r, Release: r, Phase: phase.String(), Program: program, ProgramCause: cause}
	}
	running := report(tested, member.Committed, member.ProgramRunning, "")
	for name, c := range map[string]struct {
		first  *node.ReportView // the report before the final one, in which the program is running
		passed bool
		output string
	}{
		"crash and restart":       {report(tested, member.Committed, member.ProgramDown, "exit status 3"), false, "the program was down: exit status 3"},
		"failed probes":           {report(tested, member.Committed, member.ProgramUnhealthy, ""), false, "the program was unhealthy"},
		"slow start":              {report(tested, member.Trial, member.ProgramUnhealthy, ""), true, "are healthy"},
		"previous release failed": {report(old, member.Committed, member.ProgramDown, "exit status 3"), true, "are healthy"},
	} {
		t.Run(name, func(t *testing.T) {
			var current atomic.Pointer[node.ReportView]
			current.Store(c.first)
			r := &node.RolloutView{ID: 1, Release: *tested}
			agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
				assert.NoError(t, json.NewEncoder(w).Encode(map[string]any{
					"/v1/status": node.Status{Rollout: r},
					"/v1/nodes":  node.Nodes{Nodes: []node.NodeView{{ID: "r05", State: "alive", Reports: []node.ReportView{*current.Load()}}}},
				}[req.URL.Path]))
			}))
			defer agent.Close()
			client := api.DialFunc("agent", func(ctx context.Context, _, _ string) (net.Conn, error) {
				return new(net.Dialer).DialContext(ctx, "tcp", agent.Listener.Addr().String())
			})
			defer client.Close()

			var out strings.Builder
			b := &benchRun{
				c: &cli.Env{Out: &out, Err: io.Discard}, v: &operator.Operator{Client: client},
				component: "app", robots: []string{"r05"}, r: r, record: drill.Record{Passed: true},
			}
			over := func([]node.NodeView) bool { return current.Swap(running) == running }
			require.NoError(t, b.observeSwitch(t.Context(), tested.Ref(), "installed 1.5", time.Time{}, time.Minute, false, over))
			require.Equal(t, c.passed, b.record.Passed)
			require.Contains(t, out.String(), c.output)
		})
	}
}
