package netsim

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/netsim/exact"
	"github.com/starling-swarm/starling/netsim/internal/invariant"
	"github.com/starling-swarm/starling/netsim/scenario"
)

// aWorld returns a world with two robots that run app 1.0, and releases 1.0 and 1.1 for any model.
func aWorld(t *testing.T, e scenario.Expect) (*World, []*invariant.PayloadState) {
	t.Helper()
	s := &scenario.Scenario{Duration: 3 * time.Minute, Expect: e, Fleet: []scenario.Group{{Name: "cart", Count: 2, Model: "m"}}}
	w := &World{scenario: s, expect: &s.Expect, trace: exact.NewWriter(nil), observer: newObserver(), byName: map[string]*machine{}}
	w.truth, w.violationCounts = newGroundTruth(w), map[string]int{}
	for i, ref := range []manifest.Ref{old, fresh} {
		rel := &manifest.Release{Component: "app", Version: ref.Version, Counter: uint64(i + 1)}
		w.releases = append(w.releases, &release{Release: rel, spec: &scenario.Release{Component: "app", Version: ref.Version}, files: map[string]map[string][]byte{"": nil}})
	}
	var list []*invariant.PayloadState
	for _, name := range []string{"cart-1", "cart-2"} {
		r := &robot{machine: machine{name: name}, model: "m", group: &s.Fleet[0]}
		r.payloads = []*payload{{r: r, w: w, component: "app"}}
		w.robots = append(w.robots, r)
		w.byName[name] = &r.machine
		st := w.truth.stateLocked(r.payloads[0])
		*st = *runs(w, 0)
		list = append(list, st)
	}
	return w, list
}

// runs returns the state of a payload that has run all releases up to index i and committed the
// last.
func runs(w *World, i int) *invariant.PayloadState {
	s := &invariant.PayloadState{}
	for _, r := range w.releases[:i+1] {
		s.Ran = append(s.Ran, r.Digest())
		s.Running = r.Ref()
	}
	s.Committed = s.Running
	return s
}

func TestUnmetExpectations(t *testing.T) {
	one, two := scenario.Named("cart-1"), scenario.Amount{Count: 1}
	rolledOut := func(s order.Status, reason string) *order.Order {
		return &order.Order{Rollout: &order.Rollout{ID: 1, Component: "app", Release: fresh, Status: s, Reason: reason}}
	}
	both := func(w *World, s []*invariant.PayloadState) { *s[0], *s[1] = *runs(w, 1), *runs(w, 1) }
	went := func(w *World, s []*invariant.PayloadState) { // update to 1.1 and roll back
		both(w, s)
		s[0].Running, s[0].Committed = w.releases[0].Ref(), w.releases[0].Ref()
		s[1].Running, s[1].Committed = s[0].Running, s[0].Committed
	}
	for name, c := range map[string]struct {
		expect scenario.Expect
		is     func(w *World, s []*invariant.PayloadState)
		want   []string
	}{
		"nothing":                {scenario.Expect{}, nil, nil},
		"active":                 {scenario.Expect{Active: []scenario.Ref{"1.1"}}, both, nil},
		"active, one is behind":  {scenario.Expect{Active: []scenario.Ref{"1.1"}}, func(w *World, s []*invariant.PayloadState) { *s[0] = *runs(w, 1) }, []string{"active 1.1: cart-2 runs 1.0"}},
		"active, one may be":     {scenario.Expect{Active: []scenario.Ref{"1.1"}, LeftBehind: two}, func(w *World, s []*invariant.PayloadState) { *s[0] = *runs(w, 1) }, nil},
		"active, one is revoked": {scenario.Expect{Active: []scenario.Ref{"1.1"}}, func(w *World, s []*invariant.PayloadState) { *s[0] = *runs(w, 1); w.observer.revoke("cart-2") }, nil},
		"active, on trial":       {scenario.Expect{Active: []scenario.Ref{"1.1"}}, func(w *World, s []*invariant.PayloadState) { both(w, s); s[0].Committed = w.releases[0].Ref() }, []string{"active 1.1: cart-1 has not committed the release (still on trial)"}},
		"active, not for m":      {scenario.Expect{Active: []scenario.Ref{"1.1"}}, func(w *World, s []*invariant.PayloadState) { w.releases[1].files = nil }, nil},
		"active, never built":    {scenario.Expect{Active: []scenario.Ref{"2.0"}}, nil, []string{"active 2.0: release 2.0 has not been built"}},
		"reverted":               {scenario.Expect{Reverted: []scenario.Ref{"1.1"}}, went, nil},
		"reverted, never ran":    {scenario.Expect{Reverted: []scenario.Ref{"1.1"}}, nil, []string{"reverted 1.1: the release never ran on any robot"}},
		"reverted, still runs":   {scenario.Expect{Reverted: []scenario.Ref{"1.1"}}, func(w *World, s []*invariant.PayloadState) { *s[1] = *runs(w, 1) }, []string{"reverted 1.1: cart-2 still runs the release"}},
		"untouched":              {scenario.Expect{Untouched: &one}, func(w *World, s []*invariant.PayloadState) { *s[1] = *runs(w, 1) }, nil},
		"untouched, but was":     {scenario.Expect{Untouched: &one}, went, []string{"untouched: cart-1 ran another release of app than its initial release"}},
		"holds": {scenario.Expect{Holds: "canary"}, func(w *World, _ []*invariant.PayloadState) {
			w.observer.setOrder(rolledOut(order.Held, "canary failed"), nil)
		}, nil},
		"holds, for another": {scenario.Expect{Holds: "lease"}, func(w *World, _ []*invariant.PayloadState) {
			w.observer.setOrder(rolledOut(order.Held, "canary failed"), nil)
		}, []string{`holds "lease": rollout 1 is held: canary failed`}},
		"holds, but runs": {scenario.Expect{Holds: "canary"}, func(w *World, _ []*invariant.PayloadState) {
			w.observer.setOrder(rolledOut(order.Running, "canary"), nil)
		}, []string{`holds "canary": rollout 1 is in progress: canary`}},
		"holds, no rollout": {scenario.Expect{Holds: "canary"}, nil, []string{`holds "canary": there was no rollout`}},
		"says": {scenario.Expect{Says: "2 of 2"}, func(w *World, _ []*invariant.PayloadState) {
			w.observer.setOrder(rolledOut(order.Reverted, "2 of 2 failed"), nil)
		}, nil},
		"says, not over": {scenario.Expect{Says: "2 of 2"}, func(w *World, _ []*invariant.PayloadState) {
			w.observer.setOrder(rolledOut(order.RollingOff, "2 of 2 failed"), nil)
		}, []string{`says "2 of 2": rollout 1 is rolling back: 2 of 2 failed`}},
		"out of service":      {scenario.Expect{MaxOutOfService: &two}, func(w *World, _ []*invariant.PayloadState) { w.truth.maxOut = 1 }, nil},
		"too many":            {scenario.Expect{MaxOutOfService: &two}, func(w *World, _ []*invariant.PayloadState) { w.truth.maxOut = 2 }, []string{"max_out_of_service: 2 robots out of service at once, but the limit is 1"}},
		"at once":             {scenario.Expect{AtOnce: 2}, func(w *World, _ []*invariant.PayloadState) { w.outcomes.maxConcurrent = 2 }, nil},
		"one after the other": {scenario.Expect{AtOnce: 2}, func(w *World, _ []*invariant.PayloadState) { w.outcomes.maxConcurrent = 1 }, []string{"at_once 2: the highest number of concurrent rollouts was 1"}},
		"converges":           {scenario.Expect{ConvergeWithin: time.Minute}, func(w *World, _ []*invariant.PayloadState) { w.outcomes.unsettledAt = time.Minute }, nil},
		"converges too late": {scenario.Expect{ConvergeWithin: time.Minute}, func(w *World, _ []*invariant.PayloadState) {
			w.outcomes.unsettledAt, w.outcomes.why = 61*time.Second, "cart-1 did"
		}, []string{"converge_within 1m0s: not converged at 1m1s: cart-1 did"}},
		"never converges": {scenario.Expect{ConvergeWithin: 3 * time.Minute}, func(w *World, _ []*invariant.PayloadState) {
			w.outcomes.unsettledAt, w.outcomes.why = 3*time.Minute, "cart-1 did"
		}, []string{"converge_within 3m0s: not converged at 3m0s: cart-1 did"}},
	} {
		t.Run(name, func(t *testing.T) {
			w, s := aWorld(t, c.expect)
			if c.is != nil {
				c.is(w, s)
			}
			got := w.unmet()
			require.Len(t, got, len(c.want), "%v", got)
			for i := range got {
				require.Contains(t, got[i], c.want[i])
			}
			require.Equal(t, got, w.unmet(), "asking changes nothing")
		})
	}
}

// Existing scenarios quote a reason as the replicated log stores it. New scenarios may quote it as
// a report displays it.
func TestReasonMatchesAsStoredAndAsDisplayed(t *testing.T) {
	const (
		stored    = "soak failed: 1 of 3 robots failed (limit 0): robot 2: went back"
		displayed = "final soak failed: 1 of 3 robots failed (limit 0): robot 2: rolled back"
	)
	for text, matches := range map[string]bool{stored: true, displayed: true, "canary failed": false} {
		for status, expect := range map[order.Status]scenario.Expect{order.Held: {Holds: text}, order.Reverted: {Says: text}} {
			w, _ := aWorld(t, expect)
			w.observer.setOrder(&order.Order{Rollout: &order.Rollout{ID: 1, Component: "app", Release: fresh, Status: status, Reason: stored}}, nil)
			unmet := w.unmet()
			if matches {
				require.Empty(t, unmet, "%s: %s", status, text)
				continue
			}
			require.Len(t, unmet, 1, "%s: %s", status, text)
			require.Contains(t, unmet[0], displayed)
		}
	}
}

func TestUnmetExpectationsOfSeeding(t *testing.T) {
	x, seen := outcomes{}, newObserver()
	x.ships = []shippedRelease{{ref: "1.1", digest: fresh.Digest, at: 10 * time.Second}}
	e := &scenario.Expect{SeedSends: 1.5, SafeToLeaveWithin: time.Minute}
	require.Equal(t, []string{"safe_to_leave_within 1m0s: the operator's laptop is still needed to seed 1.1"}, x.unmet(e, time.Hour, seen.seedSent()))
	x.ships[0].safe = 70 * time.Second
	require.Empty(t, x.unmet(e, time.Hour, seen.seedSent()))
	x.ships[0].safe = 71 * time.Second
	require.Equal(t, []string{"safe_to_leave_within 1m0s: the operator's laptop was needed to seed 1.1 for 1m1s"}, x.unmet(e, time.Hour, seen.seedSent()))
	a, b := new(nodeRun), new(nodeRun)
	seen.sent[a], seen.sent[b] = map[string]float64{"1.1": 0.75, "1.0": 9}, map[string]float64{"1.1": 0.75}
	x.ships[0].safe = 20 * time.Second
	require.Empty(t, x.unmet(e, time.Hour, seen.seedSent()), "what joining robots take is not asked")
	seen.sent[b]["1.1"] = 0.76
	require.Equal(t, []string{"seed_sends 1.5: the operator uploaded 1.1 1.51 times"}, x.unmet(e, time.Hour, seen.seedSent()), "over two lives of the laptop")
	require.Empty(t, x.unmet(&scenario.Expect{}, time.Hour, seen.seedSent()))
}

// Violations of unchecked invariants are dropped, and those of checked invariants are capped.
func TestViolations(t *testing.T) {
	w, _ := aWorld(t, scenario.Expect{Safety: []string{"one-order"}})
	for range maxViolations + 5 {
		w.violate("one-leader", "x")
		w.violate("one-order", "seen by a")
	}
	got := w.breaches()
	require.Len(t, got, maxViolations)
	require.Equal(t, "one-order", got[0].Invariant)
	require.Equal(t, "seen by a", got[0].Detail)
	require.Len(t, got[19].Trace, traceBefore, "what happened before is told too")
}

var (
	old   = manifest.Ref{Version: "1.0", Counter: 1, Digest: manifest.Sum([]byte("1.0"))}
	fresh = manifest.Ref{Version: "1.1", Counter: 2, Digest: manifest.Sum([]byte("1.1"))}
)
