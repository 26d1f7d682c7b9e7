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
	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/netsim/fabric"
)

// beforeAnswer is a log handler that calls do after a leader has applied a proposal of the given
// kind, and before it responds.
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

func TestStepWithALostResponseIsAppliedOnce(t *testing.T) {
	slowtest.Skip(t)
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
					time.AfterFunc(3*commandTimeout, heal)
				})
				w.log = slog.New(beforeAnswer{c.kind, func() { applied <- struct{}{}; cutOff() }})
			})
			if c.step != "rollback" { // it succeeds without a quorum
				s.first("operator", "step-failed", c.step+": no robot is reachable")
			}
			require.Empty(t, s.report.Untold)
			require.Len(t, applied, 1)
		})
	}
}

func TestLaptopLeavesOnTimeDespiteAFailingStep(t *testing.T) {
	slowtest.Skip(t)
	s := runScenario(t, small+`
story:
  - {after: joined, skip: cart-1}
  - {after: done 1.1, halt: never}
  - {at: 1m, leave: operator}
  - {at: 2m, return: operator}
`, nil)
	require.InDelta(t, time.Minute, s.first("operator", "step", "leave").At, float64(retryPause+shutdownTimeout))
	require.Equal(t, []string{
		"story[0] (skip) was abandoned: operator had to leave, and the last attempt failed: no rollout is in progress",
		"story[1] (halt) was abandoned: the step comes after story[0], which was abandoned",
	}, s.report.Untold)
}

func TestStepsOfOperatorsAreIndependent(t *testing.T) {
	slowtest.Skip(t)
	s := runScenario(t, small+`
operators: [{name: north}, {name: south}]
story:
  - {at: 25s, halt: wind}
  - {ship: {version: "1.1"}}
  - {at: 30s, by: south, publish: "1.1"}
  - {leave: south}
  - {at: 80s, leave: north}
faults: [{from: 20s, partition: {groups: [north]}}]
`, nil)
	require.Less(t, s.first("south", "step", "leave").At, 80*time.Second)
	require.Equal(t, []string{
		"story[0] (halt) was abandoned: north had to leave, and the last attempt failed: no robot has received the freeze yet; the laptop forwards it when it reaches a robot",
		"story[1] (ship) was abandoned: the step comes after story[0], which was abandoned",
	}, s.report.Untold)
	require.Equal(t, []string{`1.1 was never shipped: see "did not happen" below`}, s.report.Answers)
}

func TestTimesCountFromTheSuccessfulAttempt(t *testing.T) {
	slowtest.Skip(t)
	r := runScenario(t, small+`
story: [{after: joined, publish: "1.1"}, {at: 25s, ship: {version: "1.1", soak: 2s, waves: [100%]}}]
faults: [{at: 20s, for: 50s, partition: {groups: [operator]}}]
`, nil).report
	require.Greater(t, r.Rollouts[0].Asked, 50.0)
	require.Equal(t, r.Rollouts[0].Asked, r.Seeding[0].Shipped)
}

func TestHintsNameTheCause(t *testing.T) {
	slowtest.Skip(t)
	const ship = `story: [{after: joined, ship: {version: "1.1", soak: 2s, waves: [100%]`
	for name, c := range map[string]struct{ text, hint string }{
		"frozen":  {ship + `}}, {halt: wind}]`, "1.1 cannot continue while updates are frozen"},
		"cut off": {ship + "}}]\nfaults: [{at: 1s, for: 2m, pick: operator, bandwidth: {factor: 1%}}, {when: canary 1.1, for: 1h, partition: {groups: [operator]}}]", "the laptop must stay within range"},
		"died": {ship + ", first: cart-1, install_deadline: 70s}}]\nfaults: [{when: joined, pick: cart-2, power_cut: {step: app/trial}}]",
			"cart-2 stopped reporting while updating to 1.1: the swarm cannot determine the cause, so it waits for --silence-deadline"},
	} {
		t.Run(name, func(t *testing.T) {
			swarm := strings.Replace(small, "64KiB, shared: 50%", "8MiB", 1)
			hints := strings.Join(runScenario(t, swarm+c.text, nil).report.Hints, "\n")
			require.Contains(t, hints, c.hint)
			require.NotContains(t, hints, "does not need to wait")
		})
	}
}

func TestHintForADelayedStep(t *testing.T) {
	slowtest.Skip(t)
	s := runScenario(t, small+`story: [{after: joined +1m, publish: "1.1"}, {at: 10s, leave: operator}]`, nil)
	require.Regexp(t, `story\[1\] \(leave\) started at .+ instead of 10.0 s`, strings.Join(s.report.Hints, "\n"))
}

func TestRetryResumesAtTheFailedItem(t *testing.T) {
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

func TestShipStepRecognizesOnlyItsOwnRollout(t *testing.T) {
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
