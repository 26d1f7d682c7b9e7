package follow

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cmdtest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// In a downloadStep, these take the place of a robot's progress.
const (
	robotUnreachable = -1
	robotUpdated     = -2
)

// A downloadStep is the progress in per mille of the robots r1, r2, … at one moment.
type downloadStep struct {
	second   int64
	permille []int
}

var (
	downloadedRelease = &manifest.Release{Format: manifest.ReleaseFormat, Component: "app", Version: "1.1", Counter: 2,
		Variants: []manifest.Variant{{Name: "all", Manifest: manifest.Sum(nil), ManifestBytes: 1, Bytes: 1000 << 10, Driver: "dirslot"}}}
	downloadedRollout = node.RolloutView{ID: 1, Component: "app", Release: node.ReleaseName{Version: "1.1"}, Status: "running", Stage: "canary", Text: "in canary",
		Counts: &node.RolloutCounts{Robots: 4, Committed: 1}}
)

func (s downloadStep) nodes() *node.Nodes {
	all := &node.Nodes{Time: time.Unix(s.second, 0)}
	for i, permille := range s.permille {
		rep := node.ReportView{Component: "app", Release: &downloadedRollout.Release, Phase: "fetching", Progress: uint16(max(permille, 0))}
		n := node.NodeView{ID: member.ID(fmt.Sprint("r", i+1)), State: "alive"}
		switch permille {
		case robotUnreachable:
			n.State = "dead"
		case robotUpdated:
			rep.Phase, rep.Running = "committed", rep.Release
		}
		n.Reports = []node.ReportView{rep}
		all.Nodes = append(all.Nodes, n)
	}
	return all
}

func TestDownloadsOfSeveralRobotsAreCombined(t *testing.T) {
	const off, done = robotUnreachable, robotUpdated
	d := downloads{release: downloadedRelease}
	for _, tt := range []struct {
		step downloadStep
		want string
	}{
		{downloadStep{0, []int{0, 0, done}}, "downloading 0%, 0 B of 2.0 MiB, 2 robots"},
		{downloadStep{5, []int{100, 0, done}}, "downloading 5%, 100.0 KiB of 2.0 MiB, 2 robots"},
		{downloadStep{10, []int{300, 100, done}}, "downloading 20%, 40.0 KiB/s, 400.0 KiB of 2.0 MiB, 2 robots"},
		{downloadStep{15, []int{500, 150, done}}, "downloading 32%, 50.0 KiB/s, 1m25s left for the slowest, 650.0 KiB of 2.0 MiB, 2 robots"},
		{downloadStep{20, []int{700, off, done}}, "downloading 70%, 40.0 KiB/s, 8s left, 700.0 KiB of 1000.0 KiB, r1, 1 unreachable"},
		{downloadStep{35, []int{900, 150, done}}, "downloading 52%, 26.7 KiB/s, r2 stalled for 20s, 1.0 MiB of 2.0 MiB, 2 robots"},
		{downloadStep{40, []int{done, 150, done}}, "downloading 57%, r2 stalled for 25s, 1.1 MiB of 2.0 MiB, r2"},
		{downloadStep{45, []int{done, off, done}}, "download waiting for 1 robot (unreachable)"},
		{downloadStep{50, []int{done, done, done}}, "<nil>"},
		{downloadStep{55, []int{done, done, 100}}, "downloading 10%, 100.0 KiB of 1000.0 KiB, r3"},
	} {
		assert.Equal(t, tt.want, fmt.Sprint(d.update(tt.step.nodes(), &downloadedRollout)), "second %d", tt.step.second)
	}
}

var oneDownload = []downloadStep{{0, []int{0}}, {5, []int{100}}, {10, []int{300}}, {15, []int{500}}, {20, []int{700}}}

// followDownload follows a rollout on an agent that plays steps and then completes the rollout.
// If release is nil, the agent does not have it.
func followDownload(t *testing.T, c *cli.Env, release *manifest.Release, steps []downloadStep) {
	var played atomic.Int64
	cl := api.Dial(cmdtest.Agent(t, func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/v1/watch":
			for i := range len(steps) + 1 {
				rollout := downloadedRollout
				if i == len(steps) {
					rollout.Status, rollout.Final, rollout.Text = "done", true, "completed"
				}
				data, err := json.Marshal(node.Status{Rollout: &rollout})
				assert.NoError(t, err)
				fmt.Fprintf(w, "data: %s\n\n", data)
			}
		case r.URL.Path == "/v1/nodes":
			assert.NoError(t, json.NewEncoder(w).Encode(steps[min(int(played.Add(1)), len(steps))-1].nodes()))
		case strings.HasPrefix(r.URL.Path, "/v1/documents/release/") && release != nil:
			_, err := w.Write(release.Encode())
			assert.NoError(t, err)
		default:
			http.NotFound(w, r)
		}
	}))
	defer cl.Close()
	_, err := Rollout(t.Context(), c, cl, 1, nil)
	require.NoError(t, err)
}

func TestDownloadProgressInAPipe(t *testing.T) {
	follow := func(c *cli.Env, release *manifest.Release) (stdout, stderr string) {
		var out, errs bytes.Buffer
		c.Out, c.Err = &out, &errs
		followDownload(t, c, release, oneDownload)
		return regexp.MustCompile(`(?m)^\d\d:\d\d:\d\d  `).ReplaceAllString(out.String(), ""), errs.String()
	}
	out, errs := follow(&cli.Env{}, downloadedRelease)
	require.Equal(t, `in canary
  r1 is downloading 1.1
  downloading 30%, 40.0 KiB/s, 18s left, 300.0 KiB of 1000.0 KiB, r1
  downloading 70%, 40.0 KiB/s, 8s left, 700.0 KiB of 1000.0 KiB, r1
completed
`, out)
	require.Empty(t, errs)

	out, errs = follow(&cli.Env{}, nil)
	require.Contains(t, out, "  downloading 30%, 18s left, r1\n")
	require.Equal(t, 1, strings.Count(errs, "cannot show download sizes and rates"))

	out, _ = follow(&cli.Env{Quiet: true}, downloadedRelease)
	require.Equal(t, "in canary\n  r1 is downloading 1.1\ncompleted\n", out)

	out, _ = follow(&cli.Env{JSON: true}, downloadedRelease)
	require.Equal(t, 3, strings.Count(out, "\n"))
	require.NotContains(t, out, "KiB")
}
