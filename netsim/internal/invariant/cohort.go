package invariant

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"sort"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/netsim/internal/format"
)

// This file is a reference model of the cohort selection in package rollout. It is deliberately
// simple and independent of that code.

// A candidate is a robot that a plan can update.
type candidate struct {
	member  *member.Member
	variant string
	votes   bool
	rank    [sha256.Size]byte
}

// candidates returns the robots of a roster for which a release has a variant. It omits
// hardware-in-the-loop benches, revoked robots and robots that the plan does not select. The sort
// key is a SHA-256 hash over the plan's digest, the plan's seed and the robot's key. The robots in
// Choice.Last come after all others.
func candidates(p *rollout.Plan, plan manifest.Digest, rel *manifest.Release, r *member.Roster, votes func(member.Index) bool) []candidate {
	var list []candidate
	for i := range r.Members {
		m := &r.Members[i]
		v := rel.For(m.Labels)
		if m.Revoked || m.Role != member.Robot || v == nil || m.Labels["role"] == "hil" || p.Choice.Only.Count() > 0 && !p.Choice.Only.Has(int(m.Index)) {
			continue
		}
		list = append(list, candidate{m, v.Name, votes(m.Index), sha256.Sum256(slices.Concat(plan[:], p.Seed[:], m.Key[:]))})
	}
	sort.Slice(list, func(i, j int) bool {
		a, b := list[i], list[j]
		if late := p.Choice.Last.Has(int(a.member.Index)); late != p.Choice.Last.Has(int(b.member.Index)) {
			return !late
		}
		return bytes.Compare(a.rank[:], b.rank[:]) < 0
	})
	return list
}

// canaryShares divides the total number of canaries among the variants by the largest remainder
// method. Every variant gets at least one canary.
func canaryShares(total int, list []candidate) map[string]int {
	robots := map[string]int{}
	for _, a := range list {
		robots[a.variant]++
	}
	names := slices.Sorted(maps.Keys(robots))
	seats, left := map[string]int{}, total
	for _, v := range names {
		seats[v] = total * robots[v] / len(list)
		left -= seats[v]
	}
	rest := func(v string) int { return total * robots[v] % len(list) }
	byRest := slices.Clone(names)
	sort.SliceStable(byRest, func(i, j int) bool { return rest(byRest[i]) > rest(byRest[j]) })
	for i := range left {
		seats[byRest[i]]++
	}
	for _, v := range names {
		seats[v] = max(seats[v], 1)
	}
	return seats
}

// plannedCohorts computes, for a roster and its voters, which robots belong to each stage of a plan
// (the cohorts). It also finds the robots that each of the plan's floors covers. A floor is a
// minimum number of robots with a given label that must stay in service.
func plannedCohorts(p *rollout.Plan, digest manifest.Digest, rel *manifest.Release, r *member.Roster, e *order.Electorate) *signedPlan {
	list := candidates(p, digest, rel, r, e.Has)
	s := &signedPlan{plan: p, floors: make([]member.Set, len(p.Floors)), cohorts: expectedCohorts(p, list), voters: e.Version, variants: map[int]string{}, off: map[*Machine]int{}}
	for _, a := range list {
		s.eligible, s.variants[int(a.member.Index)] = s.eligible.With(int(a.member.Index)), a.variant
	}
	for i, f := range p.Floors {
		for _, m := range r.Robots() {
			if m.Labels[f.Label] == f.Value {
				s.floors[i] = s.floors[i].With(int(m.Index))
			}
		}
	}
	return s
}

// expectedCohorts returns the canaries followed by the robots of each wave.
func expectedCohorts(p *rollout.Plan, all []candidate) []member.Set {
	var together member.Set
	var list []candidate
	for _, a := range all {
		if p.Choice.Together.Has(int(a.member.Index)) {
			together = together.With(int(a.member.Index))
		} else {
			list = append(list, a)
		}
	}
	canaries := p.Choice.First
	if canaries.Count() == 0 {
		canaries = drawnCanaries(p, list)
	}
	out := []member.Set{canaries}
	rest := slices.DeleteFunc(slices.Clone(list), func(a candidate) bool { return canaries.Has(int(a.member.Index)) })
	from := 0
	for _, share := range p.Waves {
		var wave member.Set
		to := permilleOf(len(rest), share)
		for _, a := range rest[from:to] {
			wave = wave.With(int(a.member.Index))
		}
		out, from = append(out, wave), to
	}
	out[len(out)-1] = out[len(out)-1].Union(together)
	return out
}

// permilleOf returns n*share/1000, rounded up.
func permilleOf(n int, share uint16) int { return (n*int(share) + 999) / 1000 }

// drawnCanaries selects the canaries of a plan that does not name them.
func drawnCanaries(p *rollout.Plan, list []candidate) (canaries member.Set) {
	if (p.CanaryMin > 0 || p.CanaryPermille > 0) && len(list) > 0 {
		total := min(max(int(p.CanaryMin), permilleOf(len(list), p.CanaryPermille)), len(list))
		seats := canaryShares(total, list)
		voters := 0
		names := slices.Sorted(maps.Keys(seats))
		for _, v := range names {
			taken := 0
			for _, kind := range []struct{ last, votes bool }{{false, false}, {false, true}, {true, false}, {true, true}} {
				for _, a := range list {
					i := int(a.member.Index)
					if a.variant != v || a.votes != kind.votes || p.Choice.Last.Has(i) != kind.last || taken == seats[v] || (a.votes && taken > 0 && voters > 0) {
						continue
					}
					canaries = canaries.With(i)
					taken++
					if a.votes {
						voters++
					}
				}
			}
		}
	}
	return canaries
}

// skippedCanaries counts the skipped canaries of each variant. Each may be replaced by another
// robot of that variant.
func (p *signedPlan) skippedCanaries(skipped member.Set) map[string]int {
	out := map[string]int{}
	for _, i := range skipped.All() {
		if p.cohorts[0].Has(i) {
			out[p.variants[i]]++
		}
	}
	return out
}

// hasSubstitute reports whether another robot could replace one of the skipped canaries.
func (p *signedPlan) hasSubstitute(skipped member.Set) bool {
	missing := p.skippedCanaries(skipped)
	return slices.ContainsFunc(p.eligible.Minus(skipped).Minus(p.plan.Choice.Together).All(), func(i int) bool { return missing[p.variants[i]] > 0 })
}

// outsideCohorts describes the robots that have been in a batch although the plan assigns them to
// neither the current stage nor an earlier stage. Robots that replace a skipped canary are allowed.
// So are robots that take the place of a robot in the set away. It returns "" if there are no such
// robots.
func (p *signedPlan) outsideCohorts(r *order.Rollout, skipped, away member.Set) string {
	cohorts, standIns := p.cohorts, p.skippedCanaries(skipped)
	last := -1
	switch r.Stage {
	case order.Canary:
		last = 0
	case order.Wave:
		last = int(r.Wave)
	case order.Soak, order.Done:
		last = len(cohorts) - 1
	case order.HIL:
		return "" // benches are in no cohort
	}
	var allowed member.Set
	for i := 0; i <= last && i < len(cohorts); i++ {
		allowed = allowed.Union(cohorts[i])
	}
	out := r.Opened.Minus(allowed)
	for _, i := range out.All() {
		if v := p.variants[i]; standIns[v] > 0 {
			standIns[v]--
			out = out.Without(i)
		}
	}
	vacant := allowed.Minus(r.Opened)
	if out = p.withoutSubstitutes(r.Stage, out, vacant.Minus(vacant.Minus(away))); out.Count() > 0 {
		return fmt.Sprintf("rollout %d opened a batch for the robots with IDs %v in %s, but these robots are not assigned to its stages", r.ID, out.All(), format.Stage(r))
	}
	return ""
}
