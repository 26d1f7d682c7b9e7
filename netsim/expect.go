package netsim

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/terms"
	"github.com/starling-swarm/starling/netsim/internal/format"
	"github.com/starling-swarm/starling/netsim/internal/invariant"
	"github.com/starling-swarm/starling/netsim/scenario"
)

// unmet lists the scenario's expectations that are not met. It has no side effects and uses only
// recorded state, so it can run after the nodes have stopped.
func (w *World) unmet() []string {
	e := w.expect
	var list []string
	for _, ref := range e.Active {
		list = append(list, w.notActive(ref)...)
	}
	for _, ref := range e.Reverted {
		list = append(list, w.notReverted(ref)...)
	}
	list = append(list, w.unmetUntouched()...)
	list = append(list, w.unmetOutcome()...)
	if e.QuorumWithin > 0 {
		if o := w.checks.LongestOutage(); o.Length > e.QuorumWithin {
			list = append(list, fmt.Sprintf("quorum_within %s: no quorum for %s from %s on, although four possible voters were on", e.QuorumWithin, o.Length, format.Seconds(o.From.Seconds())))
		}
	}
	w.truth.mu.Lock()
	worst := w.truth.maxOut
	if e.NoProgramStops {
		for _, robot := range slices.Sorted(maps.Keys(w.truth.stops)) {
			n := w.truth.stops[robot]
			list = append(list, fmt.Sprintf("no_program_stops: %s %s at %s", robot, n.Text, format.Seconds(n.At.Seconds())))
		}
	}
	w.truth.mu.Unlock()
	if most := e.MaxOutOfService; most != nil && worst > most.Of(len(w.allRobots())) {
		list = append(list, fmt.Sprintf("max_out_of_service: %s out of service at once, but the limit is %d", human.Count(worst, "robot"), most.Of(len(w.allRobots()))))
	}
	return append(list, w.outcomes.unmet(e, w.scenario.Duration, w.observer.seedSent())...)
}

// notConverged checks each payload with the given function, which returns a problem or "". It lists
// the first problem of each robot, and ignores revoked robots.
func (w *World) notConverged(is func(p *payload, s invariant.PayloadState) string) (list []string) {
	for _, r := range w.allRobots() {
		if w.observer.isRevoked(r.name) {
			continue
		}
		for _, p := range r.payloads {
			if text := is(p, w.restingState(p)); text != "" {
				list = append(list, r.name+" "+text)
				break
			}
		}
	}
	return list
}

// tolerated applies the scenario's left_behind expectation to a list of robots with problems. If
// the list is no longer than the expectation allows, it returns nil. Otherwise it returns the list,
// with the argument what as a prefix of each entry.
func (w *World) tolerated(what string, list []string) []string {
	if most := w.expect.LeftBehind.Of(len(w.allRobots())); len(list) <= most {
		return nil
	}
	for i := range list {
		list[i] = what + ": " + list[i]
	}
	return list
}

// notActive lists the robots that the given release applies to, but that do not run it or have not
// committed it. The list is empty if the scenario's left_behind expectation allows that many
// robots.
func (w *World) notActive(ref scenario.Ref) []string {
	want, err := w.releaseNamed(ref)
	if err != nil {
		return []string{fmt.Sprintf("active %s: %v", ref, err)}
	}
	return w.tolerated("active "+string(ref), w.notConverged(func(p *payload, s invariant.PayloadState) string {
		switch {
		case p.component != want.Component || !want.fits(p.r.model):
			return ""
		case s.Running.Digest != want.Digest():
			return "runs " + s.Running.String()
		case s.Committed.Digest != want.Digest():
			return "has not committed the release (still on trial)"
		case p.isSettings():
			return p.r.settings.staleValues()
		}
		return ""
	}))
}

// notReverted checks that a release ran on some robots and was then rolled back on all of them.
func (w *World) notReverted(ref scenario.Ref) []string {
	bad, err := w.releaseNamed(ref)
	if err != nil {
		return []string{fmt.Sprintf("reverted %s: %v", ref, err)}
	}
	ran := len(w.touched(ref))
	on := w.notConverged(func(p *payload, s invariant.PayloadState) string {
		if s.Running.Digest == bad.Digest() || s.Committed.Digest == bad.Digest() {
			return "still runs the release"
		}
		if p.isSettings() && bad.settings != nil {
			return p.r.settings.staleValues()
		}
		return ""
	})
	if ran == 0 {
		return []string{fmt.Sprintf("reverted %s: the release never ran on any robot", ref)}
	}
	list := w.tolerated("reverted "+string(ref), on)
	if most := w.expect.RevertedRanOn; most != nil && ran > most.Of(len(w.allRobots())) {
		list = append(list, fmt.Sprintf("reverted_ran_on %d: %d robots ran %s", most.Of(len(w.allRobots())), ran, ref))
	}
	return list
}

// unmetUntouched checks the scenario's "untouched" expectation, which requires robots to stay on
// their initial releases and values. It lists those robots that ran an update anyway.
func (w *World) unmetUntouched() (list []string) {
	names := w.pick(w.expect.Untouched, w.random("untouched").number())
	if len(names) == 0 {
		return nil
	}
	first := map[string]manifest.Digest{}
	for _, r := range w.built() {
		if _, ok := first[r.Component]; !ok {
			first[r.Component] = r.Digest()
		}
	}
	for _, p := range w.payloadsOf(names...) {
		if p.r.settings.given(p).changed {
			list = append(list, "untouched: "+p.r.name+" ran "+p.component+" with other values than its initial values")
		}
		if !p.isSettings() && slices.ContainsFunc(w.truth.stateOf(p).Ran, func(d manifest.Digest) bool { return d != first[p.component] }) {
			list = append(list, "untouched: "+p.r.name+" ran another release of "+p.component+" than its initial release")
		}
	}
	return list
}

// unmetOutcome checks the scenario's "holds" and "says" expectations, which specify the reason why
// the last rollout is held or has ended. It lists those that are not met.
func (w *World) unmetOutcome() (list []string) {
	e, o := w.expect, w.observer.order()
	if e.Holds != "" && !w.holds() {
		list = append(list, fmt.Sprintf("holds %q: %s", e.Holds, w.describeRollout(o)))
	}
	if e.Says != "" && (o == nil || o.Rollout == nil || !o.Rollout.Status.Final() || !w.reasonContains(o.Rollout, e.Says)) {
		list = append(list, fmt.Sprintf("says %q: %s", e.Says, w.describeRollout(o)))
	}
	return list
}

// holds reports whether the last rollout is held for the expected reason.
func (w *World) holds() bool {
	text, o := w.expect.Holds, w.observer.order()
	return text != "" && o != nil && o.Rollout != nil && o.Rollout.Status == order.Held && w.reasonContains(o.Rollout, text)
}

// reasonContains reports whether the reason of a rollout contains text, either as the replicated
// log stores it or as reports display it.
func (w *World) reasonContains(r *order.Rollout, text string) bool {
	// search by a user: the keys "holds" and "says" of a scenario
	return strings.Contains(r.Reason, text) || strings.Contains(w.nameRobots(r.Reason), text)
}

// describeRollout describes the status of the last rollout.
func (w *World) describeRollout(o *order.Order) string {
	if o == nil || o.Rollout == nil {
		return "there was no rollout"
	}
	return fmt.Sprintf("rollout %d is %s%s", o.Rollout.ID, terms.Status(o.Rollout.Status.String()), human.WithCause("", w.nameRobots(o.Rollout.Reason)))
}

// outcomes records the facts that expectations need and that are visible only during the run. The
// observer's goroutine owns it.
type outcomes struct {
	unsettledAt   time.Duration // when the swarm was last seen unsettled; 0 means never
	why           string
	ships         []shippedRelease // oldest first
	maxConcurrent int              // highest number of concurrent rollouts
}

// observe records the current state.
func (x *outcomes) observe(w *World, now time.Duration) {
	if why := w.unsettledRobot(); why != "" {
		x.unsettledAt, x.why = now, why
	}
	if o := w.observer.order(); o != nil {
		x.maxConcurrent = max(x.maxConcurrent, len(w.checks.UnderWay(o)))
	}
	x.ships = append(x.ships, clone(w, &w.shipped)[len(x.ships):]...)
	for i := range x.ships {
		x.ships[i].observe(w, now)
	}
}

// unmet checks the expectations about convergence, concurrent rollouts and seeding. If the swarm
// was not settled at the end of the run (see unsettledRobot), it counts as never having converged.
func (x *outcomes) unmet(e *scenario.Expect, lasts time.Duration, seedSent map[string]float64) (list []string) {
	if e.ConvergeWithin > 0 && (x.unsettledAt > e.ConvergeWithin || x.unsettledAt >= lasts) {
		list = append(list, fmt.Sprintf("converge_within %s: not converged at %s: %s", e.ConvergeWithin, x.unsettledAt.Round(time.Second), x.why))
	}
	if x.maxConcurrent < e.AtOnce {
		list = append(list, fmt.Sprintf("at_once %d: the highest number of concurrent rollouts was %d", e.AtOnce, x.maxConcurrent))
	}
	for _, s := range x.ships {
		if sent := seedSent[string(s.ref)]; e.SeedSends > 0 && sent > e.SeedSends {
			list = append(list, fmt.Sprintf("seed_sends %g: the operator uploaded %s %.2f times", e.SeedSends, s.ref, sent))
		}
		switch most := e.SafeToLeaveWithin; {
		case most == 0:
		case s.safe == 0:
			list = append(list, fmt.Sprintf("safe_to_leave_within %s: the operator's laptop is still needed to seed %s", most, s.ref))
		case s.safe-s.at > most:
			list = append(list, fmt.Sprintf("safe_to_leave_within %s: the operator's laptop was needed to seed %s for %s", most, s.ref, (s.safe-s.at).Round(time.Second)))
		}
	}
	return list
}

// unsettledRobot returns why the swarm is not settled, or "" if it is. It considers only the
// running robots in the largest connected group. A held rollout counts as settled.
func (w *World) unsettledRobot() string {
	o := w.observer.order()
	if o == nil {
		return "the swarm was not bootstrapped yet"
	}
	for _, r := range w.checks.UnderWay(o) {
		if r.Status == order.Running || r.Status == order.RollingOff {
			return fmt.Sprintf("rollout %d was %s", r.ID, terms.Status(r.Status.String()))
		}
	}
	for _, m := range w.checks.Core() {
		for _, p := range m.Payloads {
			if text := p.State().Transition(); text != "" && m.Node() != nil {
				return m.Name + " " + text
			}
		}
	}
	return ""
}
