package invariant

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
)

// limits holds the deadlines of the liveness invariants. They count from the time when faults have
// ended and the topology is stable.
type limits struct {
	leader, order, members, settle, voters time.Duration
}

// limitsOf returns the limits for a profile and n machines.
func limitsOf(profile string, n int) limits {
	scale := math.Max(1, math.Log10(float64(n)))
	// The first term is memberlist's longest suspicion timeout, 6 × mult × log10(n) × probe
	// interval. The second is two push/pull intervals, which grow above 32 members.
	heal := func(mult, probe, sync, rejoin float64) time.Duration {
		grow := math.Max(1, 1+math.Log2(math.Max(1, float64(n)/32)))
		return time.Duration((6*mult*scale*probe + 2*sync*grow + rejoin) * float64(time.Second))
	}
	switch profile {
	case "mesh":
		return limits{50 * time.Second, 5 * time.Minute, heal(5, 3, 120, 180), 15 * time.Minute, 30 * time.Minute}
	case "narrow":
		return limits{200 * time.Second, 10 * time.Minute, heal(4, 15, 300, 720), 20 * time.Minute, 30 * time.Minute}
	case "local":
		return limits{5 * time.Second, 20 * time.Second, heal(4, 0.2, 5, 30), 3 * time.Minute, 3 * time.Minute}
	}
	return limits{30 * time.Second, time.Minute, heal(4, 2, 60, 180), 5 * time.Minute, 15 * time.Minute}
}

// An overdueTimer records since when each liveness condition has been false.
type overdueTimer map[string]time.Duration

// overdue reports whether a liveness condition has been false for too long. The argument what names
// the condition, the argument so is its current value, and the argument within is the time limit.
// Time before the instant given as since does not count. The timer restarts whenever overdue
// returns true.
func (s overdueTimer) overdue(what string, so bool, now, since, within time.Duration) bool {
	from, late := s[what]
	switch {
	case so:
		delete(s, what)
		return false
	case !late || from < since:
		s[what] = now
		return false
	case now-from <= within:
		return false
	}
	s[what] = now
	return true
}

// A coreMember is one machine of the core, the largest group of honest, running members that can
// reach each other.
type coreMember struct {
	name  string
	order order.Pointer
	alive []string // the members that it sees alive, sorted; nil if not queried
}

// outdated returns the newest order in the largest connected group (see Core), and the machines of
// that group that lack this order.
func outdated(core []coreMember) (newest order.Pointer, list []string) {
	for _, m := range core {
		if newest.Before(m.order) {
			newest = m.order
		}
	}
	for _, m := range core {
		if m.order.Before(newest) {
			list = append(list, m.name+" at "+m.order.String())
		}
	}
	return newest, list
}

// membershipProblem compares each machine's list of alive members with the expected list, want. It
// describes the first machine whose list differs, or returns "" if all match.
func membershipProblem(core []coreMember, want []string) string {
	for _, m := range core {
		if m.alive != nil && !slices.Equal(m.alive, want) {
			var wrong []string
			if missing := difference(want, m.alive); len(missing) > 0 {
				wrong = append(wrong, fmt.Sprintf("does not see %v", missing))
			}
			if extra := difference(m.alive, want); len(extra) > 0 {
				wrong = append(wrong, fmt.Sprintf("wrongly sees %v as online", extra))
			}
			return m.name + " " + strings.Join(wrong, ", and ")
		}
	}
	return ""
}

// difference returns the elements of a that are not in b.
func difference(a, b []string) []string {
	return lists.Filter(a, func(x string) bool { return !slices.Contains(b, x) })
}

// stallLimit returns how long a running rollout may go without a new order. The limit applies only
// while all robots that run the rollout's release are reachable.
func stallLimit(p *rollout.Plan) time.Duration {
	soak := max(p.CanaryGate.SoakSeconds, p.WaveGate.SoakSeconds, p.SoakGate.SoakSeconds)
	exposure := max(p.CanaryGate.ExposureSeconds, p.WaveGate.ExposureSeconds, p.SoakGate.ExposureSeconds)
	s := uint64(p.InstallDeadlineSeconds+p.SilenceDeadlineSeconds+p.HealthyDeadlineSeconds+soak) + exposure
	return time.Duration(s)*time.Second + 10*time.Minute // the pause before deferred robots are retried
}

// ElectionLimit returns the longest time that a swarm with the given profile may be leaderless.
func ElectionLimit(profile string) time.Duration { return limitsOf(profile, 1).leader }
