package rollout

import (
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/artifacts/planted"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

// skip removes robots from a rollout. No batch waits for them, no gate counts them, and they catch
// up after the rollout ends. A canary that is skipped before the canary stage ends is replaced by
// another robot of the same variant.
func (s *State) skip(set member.Set) error {
	r := s.Rollout
	if err := r.checkInProgress(); err != nil {
		return err
	}
	if !isNormalized(set) || len(set) == 0 || !subset(set, r.Extract.Robots) {
		return fmt.Errorf("%w: only robots of this rollout can be skipped", ErrDecision)
	}
	if switching := intersect(set, s.switching()); len(switching) > 0 {
		return busyRobot("cannot skip " + robots(switching) + " in the middle of an update; wait until the update has ended")
	}
	if left := minus(union(r.all(), r.Bench), set); len(left) == 0 {
		return fmt.Errorf("%w: cannot skip all robots; roll back instead", ErrImpossible)
	}
	canaries := intersect(r.Cohorts[0], set)
	r.Cohorts = slices.Clone(r.Cohorts)
	for i := range r.Cohorts {
		r.Cohorts[i] = minus(r.Cohorts[i], set)
	}
	r.Bench, r.Open, r.Opened = minus(r.Bench, set), minus(r.Open, set), minus(r.Opened, set)
	r.Deferred, r.Excused, r.Skipped = minus(r.Deferred, set), minus(r.Excused, set), union(r.Skipped, set)
	r.Recalled = minus(r.Recalled, set)
	r.Records = slices.DeleteFunc(r.Records, func(rec Record) bool { return set.Has(int(rec.Robot)) })
	if r.Stage <= order.Canary && !planted.Is("skip-the-canaries") {
		r.replaceCanaries(canaries, union(s.Offline, r.Plan.Choice.Fixed), &s.Electorate)
	}
	return nil
}

// replaceCanaries replaces each canary in the set gone with a robot of the same variant from a
// later wave, if there is such a robot. It prefers robots outside the set unavailable, and then
// non-voters.
func (r *Rollout) replaceCanaries(gone, unavailable member.Set, e *order.Electorate) {
	better := func(a, b int) bool {
		if unavailable.Has(a) != unavailable.Has(b) {
			return unavailable.Has(b)
		}
		return e.Has(member.Index(b)) && !e.Has(member.Index(a))
	}
	for _, i := range members(gone) {
		best, from := -1, 0
		for w := 1; w < len(r.Cohorts); w++ {
			for _, n := range minus(r.Cohorts[w], r.Plan.Choice.Together).All() {
				if r.Extract.stratum(member.Index(n)).Variant == r.Extract.stratum(i).Variant && (best < 0 || better(n, best)) {
					best, from = n, w
				}
			}
		}
		if best >= 0 {
			one := setOf(member.Index(best))
			r.Cohorts[0], r.Cohorts[from] = union(r.Cohorts[0], one), minus(r.Cohorts[from], one)
		}
	}
}
