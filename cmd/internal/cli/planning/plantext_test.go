package planning

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/operator"
)

// draftFor returns the default plan for an update of four robots, after applying change to it.
func draftFor(t *testing.T, change func(*rollout.Plan)) (*operator.Operator, *Plan) {
	roster := &member.Roster{}
	for i := range 4 {
		roster.Members = append(roster.Members, member.Member{Index: member.Index(i), ID: member.ID(fmt.Sprint("r", i+1)), Key: envelope.Key{byte(i + 1)}, Role: member.Robot})
	}
	release := &manifest.Release{Format: manifest.ReleaseFormat, Component: "app", Version: "1.1", Counter: 2,
		Variants: []manifest.Variant{{Name: "all", Manifest: manifest.Sum(nil), ManifestBytes: 1, Bytes: 2 << 20, Driver: "dirslot"}}}
	plan := rollout.DefaultPlan()
	plan.Swarm, plan.Component, plan.Release = "orchard", "app", release.Ref()
	plan.From = manifest.Ref{Version: "1.0", Counter: 1, Digest: manifest.Sum(nil)}
	plan.Created = time.Date(2026, 5, 1, 12, 0, 0, 0, time.Local).Unix()
	plan.Expires, plan.Waves = plan.Created+14*24*3600, []uint16{1000}
	change(&plan)
	x, err := rollout.NewExtract(&plan, release, roster, order.RosterRef{Epoch: 1, Digest: manifest.Sum(nil)}, manifest.Sum(nil))
	require.NoError(t, err)
	preview, err := rollout.NewPreview(&plan, x, order.Electorate{Version: 1})
	require.NoError(t, err)
	cost := operator.Cost{Robots: 4, Most: 2 << 20, Total: 8 << 20}
	return &operator.Operator{Status: &node.Status{}, Roster: roster}, &Plan{Draft: &operator.Draft{Plan: &plan, Release: release, Preview: preview, Cost: cost}}
}

func planText(v *operator.Operator, p *Plan, verbose bool) string {
	var out bytes.Buffer
	Print(&cli.Env{Out: &out, Verbose: verbose}, v, p)
	return out.String()
}

func TestPlanLayout(t *testing.T) {
	v, p := draftFor(t, func(p *rollout.Plan) { p.SoakGate.SoakSeconds, p.CanaryGate.OnPass = 3600, rollout.Hold })
	require.Regexp(t, `^Rollout plan: app 1.0 → 1.1 \(2.0 MiB\) on 4 robots, one at a time

STAGE        ROBOTS     SOAK TIME                              ON FAILURE
canary       r\d         2h each, 20h in total, then approval   roll back
wave 1       r\d r\d r\d   30m                                    hold
final soak   all 4      1h                                     hold

Download:  8.0 MiB before compression \(4 robots, up to 2.0 MiB each\)
Transfer:  unknown, no link speed has been measured yet
Duration:  at least 21h\d+m
Expires:   2026-05-15 12:00

$`, planText(v, p, false))
}

func TestOnlyRisksAreWarnings(t *testing.T) {
	v, p := draftFor(t, func(*rollout.Plan) {})
	require.NotEmpty(t, p.view(v).Warnings, "JSON keeps the detection notes")
	require.Empty(t, p.risks(v))
	verbose := planText(v, p, true)
	require.Contains(t, verbose, "\nCoverage:  canary: ")
	require.Contains(t, verbose, "BATCHES   EARLIEST START\n")
	require.NotContains(t, verbose, "warning")
	p.Undeliverable = "r1: refused; rarer faults can pass"
	require.Equal(t, []string{p.Undeliverable}, p.risks(v), "the wording does not decide")

	v, p = draftFor(t, func(p *rollout.Plan) { p.CanaryPermille, p.CanaryMin = 0, 0 })
	require.Contains(t, planText(v, p, false), "\nwarning: no canaries")
}
