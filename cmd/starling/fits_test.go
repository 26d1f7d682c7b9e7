package main

import (
	"context"
	"iter"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

func TestWavesMustGrowToAll(t *testing.T) {
	require.NoError(t, rising("", []uint16{100, 500, 1000}))
	for want, waves := range map[string][]uint16{
		"20 % cannot follow 50 %":     {500, 200, 1000},
		"10 % cannot follow 10 %":     {100, 100, 1000},
		"0 % cannot follow the start": {0, 1000},
		"or 50 % of the robots would": {500},
		"17 waves, the limit is 16":   {1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 1000},
	} {
		require.ErrorContains(t, rising("x", waves), want)
	}
}

// Adopted programs are not replaced on all robots at once, as is what a swarm starts with.
func TestAdoptedProgramsWaitForTheStart(t *testing.T) {
	started := &node.Status{Order: &node.OrderView{}}
	waiting := &node.Status{Adopted: 2, Quorum: node.Quorum{Text: "3 have joined"}}
	then := func(all ...*node.Status) func(context.Context) iter.Seq2[*node.Status, error] {
		return func(context.Context) iter.Seq2[*node.Status, error] {
			return func(yield func(*node.Status, error) bool) {
				for _, s := range all {
					if !yield(s, nil) {
						return
					}
				}
			}
		}
	}
	c := &cli{quiet: true}
	require.NoError(t, c.awaitStart(t.Context(), &node.Status{}, nil), "new robots run nothing that it could take the place of")
	require.NoError(t, c.awaitStart(t.Context(), started, nil))
	require.NoError(t, c.awaitStart(t.Context(), waiting, then(waiting, started)))
	err := c.awaitStart(t.Context(), waiting, then(waiting, waiting))
	require.ErrorContains(t, err, "3 have joined")
	require.Equal(t, api.NoQuorum, api.ProblemOf(err).Code)
}

func TestARefusedGateSaysHowToConfigureOne(t *testing.T) {
	for _, tt := range []struct{ mode, action, want string }{
		{"", "hold", "there is none"}, {"", "release", "there is none"}, {"permit", "hold", "its mode is permit"}, {"hold", "permit", "its mode is hold"},
		{"hold", "hold", ""}, {"permit", "permit", ""}, {"hold", "release", ""},
	} {
		err := (&cli{}).lockTakes(&node.GateView{Component: "nav", Mode: tt.mode}, tt.action)
		if tt.want == "" {
			require.NoError(t, err, "%+v", tt)
			continue
		}
		require.ErrorContains(t, err, tt.want, "%+v", tt)
		require.Contains(t, api.ProblemOf(err).Next, "nav: {gate: {mode: ")
	}
}

// Everything that a report holds is shown.
func TestAReportIsShownWhole(t *testing.T) {
	r := &node.ReportView{
		Component: "app", AgeSeconds: 3, Running: &node.ReleaseName{Version: "1.1"}, Release: &node.ReleaseName{Version: "1.2", Digest: manifest.Sum([]byte("1.2"))},
		Phase: "reverted", Result: "failed", Reason: "crash loop, 5 exits: exit status 3", Crashes: 5, Failures: 1, Order: "g1/36",
	}
	require.Equal(t, [][]string{
		{"app", "runs 1.1; 1.2 is at phase reverted, result failed; reported 3s ago"},
		{"", "healthy for 0s; since its node started: 5 crashes, 1 failed probes"},
		{"", "knows order 36"},
		{"", "its words: crash loop, 5 exits: exit status 3"},
	}, reportRows(r))
	r.Release, r.Phase, r.Result, r.Reason = r.Running, "committed", "good", ""
	require.Equal(t, []string{"app", "runs 1.1, phase committed, result good; reported 3s ago"}, reportRows(r)[0])
	require.Len(t, reportRows(r), 3)
}

func TestWhyOfARolloutIsNeverEmpty(t *testing.T) {
	require.Equal(t, "every stage passed", whyWords(&node.RolloutView{Status: "done"}))
	require.Equal(t, "-", whyWords(&node.RolloutView{Status: "running"}))
	require.Equal(t, "canary failed", whyWords(&node.RolloutView{Status: "reverted", Reason: "canary failed"}))
	for _, s := range rolloutStates {
		require.NotEmpty(t, operator.NextStep(&node.RolloutView{Status: s}))
	}
}
