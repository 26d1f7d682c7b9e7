package netsim

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/netsim/fabric"
	"github.com/starling-swarm/starling/node"
)

// beforeAnswer is a log that calls do when a leader has applied a proposal of a kind, and not yet answered.
type beforeAnswer struct {
	kind rollout.Kind
	do   func()
}

func (beforeAnswer) Enabled(_ context.Context, l slog.Level) bool { return l >= slog.LevelInfo }
func (h beforeAnswer) WithAttrs([]slog.Attr) slog.Handler         { return h }
func (h beforeAnswer) WithGroup(string) slog.Handler              { return h }

func (h beforeAnswer) Handle(_ context.Context, r slog.Record) error {
	said := map[string]string{}
	for a := range r.Attrs {
		said[a.Key] = a.Value.String()
	}
	if r.Message == "proposal" && said["kind"] == h.kind.String() && said["verdict"] == "0" {
		h.do()
	}
	return nil
}

func TestAStepWhoseAnswerIsLostCountsOnceAndEnds(t *testing.T) {
	const ship = `{after: joined, ship: {version: "1.1", soak: 2s, waves: [100%], batch: 2`
	for _, c := range []struct {
		step, story string
		kind        rollout.Kind
	}{
		{"ship", ship + `}}`, rollout.KindStart},
		{"renew", ship + `}}, {after: canary 1.1, renew: still here}`, rollout.KindIntent},
		{"skip", ship + `}}, {after: canary 1.1, skip: cart-1}`, rollout.KindIntent},
		{"rollback", ship + `}}, {after: done 1.1, rollback: {reason: bad}}`, rollout.KindIntent},
	} {
		t.Run(c.step, func(t *testing.T) {
			applied := make(chan struct{}, 100)
			text := strings.Replace(small, "duration: 3m", "duration: 4m", 1) + "story: [" + c.story + "]"
			s := runPrepared(t, text, nil, func(w *World) {
				cutOff := sync.OnceFunc(func() {
					heal, err := w.apply(fabric.Partition{Groups: [][]string{{"operator"}}})
					assert.NoError(t, err)
					time.AfterFunc(3*patience, heal)
				})
				w.log = slog.New(beforeAnswer{c.kind, func() { applied <- struct{}{}; cutOff() }})
			})
			s.first("operator", "step-failed", c.step+": "+node.ErrNoQuorum.Error())
			require.Empty(t, s.report.Untold)
			require.Len(t, applied, 1)
			for _, n := range s.notes("operator", "step-failed") {
				require.NotContains(t, n.Text, "\n")
			}
		})
	}
}

func TestALaptopLeavesOnTimeThoughAStepFails(t *testing.T) {
	s := runScenario(t, small+`
story:
  - {after: joined, skip: cart-1}
  - {after: done 1.1, halt: never}
  - {at: 1m, leave: operator}
  - {at: 2m, return: operator}
`, nil)
	require.InDelta(t, time.Minute, s.first("operator", "step", "leave").At, float64(retryPause+stopping))
	require.Equal(t, []string{
		"story[0], skip, was given up: operator had to leave, and its last try ended with: no rollout is open",
		"story[1], halt, was given up: it comes after the step above",
	}, s.report.Untold)
}

func TestAStepThatComesLateIsNamed(t *testing.T) {
	s := runScenario(t, small+`story: [{after: joined +1m, publish: "1.1"}, {at: 10s, leave: operator}]`, nil)
	require.Regexp(t, `story\[1\], leave, came at .+ instead of 10.0 s`, strings.Join(s.report.Hints, "\n"))
}

func TestASecondTryGoesOnWhereTheFirstFailed(t *testing.T) {
	var a attempt
	var tried []string
	do := func(name string) error {
		if tried = append(tried, name); len(tried) == 2 {
			return errOff
		}
		return nil
	}
	require.ErrorIs(t, a.each([]string{"a", "b", "c"}, do), errOff)
	require.NoError(t, a.each([]string{"d"}, do))
	require.Equal(t, []string{"a", "b", "b", "c"}, tried)
}

func TestAShipKnowsOnlyItsOwnRollout(t *testing.T) {
	showing := func(plan byte) *order.Order {
		return &order.Order{Rollout: &order.Rollout{Plan: manifest.Digest{plan}}}
	}
	var a attempt
	for plan := range byte(3) {
		a.proposes(manifest.Digest{plan}, showing(0))
	}
	require.True(t, a.began(showing(1)), "of any try")
	require.False(t, a.began(showing(3)), "somebody else's")
	require.False(t, a.began(showing(0)), "it ran before this step")
}
