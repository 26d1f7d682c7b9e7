package rollout

import (
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

// maxLabelBytes bounds a label's value in a stratum, as in a roster.
const maxLabelBytes = 64

// NewExtract builds the extract of roster r for the given plan and the release rel. ref identifies
// the roster, and trust is the digest of the trust metadata that lists rel. Both must match the
// newest order, or the start of the rollout is rejected.
//
// Robots are grouped by variant, model, site and role. While there are more than MaxStrata groups,
// NewExtract ignores first the role, then the site, then the model. Errors wrap ErrImpossible:
// either no robot has a variant, or there are still too many groups.
func NewExtract(plan *Plan, rel *manifest.Release, r *member.Roster, ref order.RosterRef, trust manifest.Digest) (Extract, error) {
	x := Extract{Roster: ref, Trust: trust, Floors: make([]member.Set, len(plan.Floors))}
	robots := r.Robots()
	if err := x.stratify(rel, robots); err != nil {
		return Extract{}, err
	}
	fits := false
	for _, m := range robots {
		x.Robots = x.Robots.With(int(m.Index))
		x.Keys = append(x.Keys, m.Key[:]...)
		for f, floor := range plan.Floors {
			if m.Labels[floor.Label] == floor.Value {
				x.Floors[f] = x.Floors[f].With(int(m.Index))
			}
		}
		st := x.stratum(m.Index)
		fits = fits || (st.Variant != "" && !st.Bench)
	}
	if !fits {
		return Extract{}, fmt.Errorf("%w: no variant of %s %s matches any robot", ErrImpossible, rel.Component, rel.Version)
	}
	return x, nil
}

// stratify groups the robots by variant, model, site and role, and stores the groups in x.Table and
// x.Strata. While there are more than MaxStrata groups, it ignores first role, then site, then
// model.
func (x *Extract) stratify(rel *manifest.Release, robots []member.Member) error {
	all := make([]Stratum, len(robots))
	for i, m := range robots {
		all[i] = Stratum{Model: m.Labels["model"], Site: m.Labels["site"], Role: m.Labels["role"], Bench: m.Labels["role"] == "hil"}
		if v := rel.For(m.Labels); v != nil {
			all[i].Variant = v.Name
		}
	}
	for _, coarsen := range []func(*Stratum){func(*Stratum) {}, func(s *Stratum) { s.Role = "" }, func(s *Stratum) { s.Site = "" }, func(s *Stratum) { s.Model = "" }} {
		for i := range all {
			coarsen(&all[i])
		}
		table := slices.Clone(all)
		slices.SortStableFunc(table, compareStrata)
		table = slices.Compact(table)
		if len(table) > MaxStrata {
			continue
		}
		x.Table, x.Strata = table, make([]byte, len(all))
		for i := range all {
			at, _ := slices.BinarySearchFunc(table, all[i], compareStrata)
			x.Strata[i] = byte(at)
		}
		return nil
	}
	return fmt.Errorf("%w: the robots form more than %d groups by variant", ErrImpossible, MaxStrata)
}

func compareStrata(a, b Stratum) int {
	bench := func(s Stratum) string {
		if s.Bench {
			return "1"
		}
		return ""
	}
	return slices.Compare([]string{a.Variant, a.Model, a.Site, a.Role, bench(a)}, []string{b.Variant, b.Model, b.Site, b.Role, bench(b)})
}

// only returns a copy of x restricted to the robots in set.
func (x *Extract) only(set member.Set) Extract {
	out := *x
	out.Robots, out.Keys, out.Strata, out.Floors = intersect(x.Robots, set), nil, nil, slices.Clone(x.Floors)
	for n, i := range x.Robots.All() {
		if set.Has(i) {
			k := x.Key(member.Index(i))
			out.Keys, out.Strata = append(out.Keys, k[:]...), append(out.Strata, x.Strata[n])
		}
	}
	for i := range out.Floors {
		out.Floors[i] = intersect(out.Floors[i], set)
	}
	return out
}

// check returns the first problem that makes x unusable for the plan. Apply has no access to the
// roster, so each voter checks separately that x matches the roster.
func (x *Extract) check(p *Plan, rel *manifest.Release, s *State) error {
	if x.Roster != s.Roster {
		return fmt.Errorf("%w: the plan is based on member list %d, but the current list is %d; run the command again", ErrStale, x.Roster.Epoch, s.Roster.Epoch)
	}
	if x.Trust != s.Trust.Digest {
		return fmt.Errorf("%w: the plan is based on trust metadata %s, but the current metadata is %s; run the command again", ErrStale, x.Trust.Short(), s.Trust.Digest.Short())
	}
	if len(x.Floors) != len(p.Floors) {
		return fmt.Errorf("%w: the rollout's robot list has %d availability floors, but the plan has %d", ErrDecision, len(x.Floors), len(p.Floors))
	}
	for _, st := range x.Table {
		if st.Variant != "" && !slices.ContainsFunc(rel.Variants, func(v manifest.Variant) bool { return v.Name == st.Variant }) {
			return fmt.Errorf("%w: %s has no variant %q", ErrDecision, p.Release, st.Variant)
		}
	}
	return x.wellFormed()
}

// wellFormed checks the internal consistency of x.
func (x *Extract) wellFormed() error {
	n := x.Robots.Count()
	if !isNormalized(x.Robots) || n == 0 || len(x.Keys) != n*len(envelope.Key{}) || len(x.Strata) != n {
		return fmt.Errorf("%w: the rollout's robot list is inconsistent: %d robots, %d bytes of keys, %d group assignments", ErrDecision, n, len(x.Keys), len(x.Strata))
	}
	for i, st := range x.Table {
		if len(st.Variant) > maxLabelBytes || len(st.Model) > maxLabelBytes || len(st.Site) > maxLabelBytes || len(st.Role) > maxLabelBytes ||
			(i > 0 && compareStrata(x.Table[i-1], st) >= 0) || i >= MaxStrata {
			return fmt.Errorf("%w: the rollout's robot list: group %d is unsorted, too long or beyond the limit", ErrDecision, i)
		}
	}
	for _, at := range x.Strata {
		if int(at) >= len(x.Table) {
			return fmt.Errorf("%w: the rollout's robot list: group %d is out of range (%d groups)", ErrDecision, at, len(x.Table))
		}
	}
	seen := make(map[envelope.Key]bool, n)
	for k := range slices.Chunk(x.Keys, len(envelope.Key{})) {
		if key := envelope.Key(k); key.IsZero() || seen[key] {
			return fmt.Errorf("%w: the rollout's robot list: key %s is zero or a duplicate", ErrDecision, key.Short())
		} else {
			seen[key] = true
		}
	}
	for _, f := range x.Floors {
		if !isNormalized(f) || !subset(f, x.Robots) {
			return fmt.Errorf("%w: the rollout's robot list: an availability floor covers unknown robots", ErrDecision)
		}
	}
	return nil
}
