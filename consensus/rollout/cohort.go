package rollout

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

// candidate is a robot that is being assigned to a cohort.
type candidate struct {
	robot   member.Index
	variant string
	voter   bool
	late    int // 1 if the robot is in Choice.Last, else 0
	rank    manifest.Digest
}

// cohorts divides the robots into the canaries and one set per wave. It includes only robots for
// which the release has a variant. Hardware-in-the-loop test benches are returned separately in
// bench. Apart from the plan's Choice, the assignment is pseudorandom: robots are sorted by the
// SHA-256 of the plan digest, the seed and the robot's key. The computers of one robot share their
// rank and their cohort.
func cohorts(p *Plan, plan manifest.Digest, x *Extract, e *order.Electorate) (sets []member.Set, bench member.Set) {
	var field []candidate
	var together member.Set
	for _, n := range x.Robots.All() {
		i := member.Index(n)
		switch st := x.stratum(i); {
		case st.Variant == "" || !p.Choice.includes(n):
		case st.Bench:
			bench = bench.With(n)
		case p.Choice.Together.Has(n):
			together = together.With(n)
		default:
			robot := intersect(p.Choice.computersOf(i), x.Robots)
			c := candidate{i, st.Variant, votersIn(robot, e), 0, rank(plan, p.Seed, x.Key(members(robot)[0]))}
			if len(intersect(robot, p.Choice.Last)) > 0 {
				c.late = 1
			}
			field = append(field, c)
		}
	}
	slices.SortStableFunc(field, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(a.late, b.late), bytes.Compare(a.rank[:], b.rank[:]), cmp.Compare(a.robot, b.robot))
	})
	canaries := pickCanaries(p, field)
	if len(p.Choice.First) > 0 {
		canaries = p.Choice.First
	}
	canaries = intersect(p.Choice.WholeRobots(canaries), setOf(lists.Map(field, func(c candidate) member.Index { return c.robot })...))
	sets = append(sets, canaries)
	field = slices.DeleteFunc(field, func(c candidate) bool { return canaries.Has(int(c.robot)) })
	from := 0
	for _, share := range p.Waves {
		to := max(from, ceilPermille(len(field), share))
		for to > 0 && to < len(field) && field[to].rank == field[to-1].rank {
			to++
		}
		var wave member.Set
		for _, c := range field[from:to] {
			wave = wave.With(int(c.robot))
		}
		sets, from = append(sets, normalize(wave)), to
	}
	sets[len(sets)-1] = union(sets[len(sets)-1], together)
	return sets, normalize(bench)
}

// Canaries returns the canaries that p's seed and Choice select.
func Canaries(p *Plan, x Extract, e order.Electorate) member.Set {
	sets, _ := cohorts(p, p.Seal().Digest(), &x, &e)
	return sets[0]
}

func rank(plan manifest.Digest, seed [16]byte, key [32]byte) manifest.Digest {
	return manifest.Sum(slices.Concat(plan[:], seed[:], key[:]))
}

// ceilPermille returns n × share / 1000, rounded up.
func ceilPermille(n int, share uint16) int { return (n*int(share) + 999) / 1000 }

// pickCanaries selects each variant's quota of canaries from the ranked candidates. It prefers
// non-voters, and takes robots in Choice.Last only as a last resort. At most one voter is a canary,
// unless a variant has only voters.
func pickCanaries(p *Plan, field []candidate) member.Set {
	var canaries member.Set
	voters := 0
	for _, q := range quotas(p, field) {
		taken := 0
		for _, late := range []int{0, 1} {
			for _, c := range field {
				if c.late == late && c.variant == q.variant && !c.voter && taken < q.canaries {
					canaries, taken = canaries.With(int(c.robot)), taken+1
				}
			}
			for _, c := range field {
				if c.late == late && c.variant == q.variant && c.voter && taken < q.canaries && (taken == 0 || voters == 0) {
					canaries, taken, voters = canaries.With(int(c.robot)), taken+1, voters+1
				}
			}
		}
	}
	return normalize(canaries)
}

// quota is the number of canaries for one variant.
type quota struct {
	variant                     string
	robots, canaries, remainder int
}

// quotas distributes the canaries over the variants by the largest remainder method. Each variant
// gets at least one canary, even if the sum then exceeds the planned number of canaries. The result
// is sorted by variant name.
func quotas(p *Plan, field []candidate) []quota {
	if p.CanaryMin == 0 && p.CanaryPermille == 0 || len(field) == 0 {
		return nil
	}
	var out []quota
	for _, c := range field {
		i, found := slices.BinarySearchFunc(out, c.variant, func(q quota, v string) int { return cmp.Compare(q.variant, v) })
		if !found {
			out = slices.Insert(out, i, quota{variant: c.variant})
		}
		out[i].robots++
	}
	total := min(max(int(p.CanaryMin), ceilPermille(len(field), p.CanaryPermille)), len(field))
	left := total
	for i := range out {
		out[i].canaries, out[i].remainder = total*out[i].robots/len(field), total*out[i].robots%len(field)
		left -= out[i].canaries
	}
	byRest := make([]int, len(out))
	for i := range byRest {
		byRest[i] = i
	}
	slices.SortStableFunc(byRest, func(a, b int) int { return cmp.Compare(out[b].remainder, out[a].remainder) })
	for _, i := range byRest[:left] {
		out[i].canaries++
	}
	for i := range out {
		out[i].canaries = max(out[i].canaries, 1)
	}
	return out
}
