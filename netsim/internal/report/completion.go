package report

import (
	"maps"
	"slices"

	"github.com/starling-swarm/starling/netsim/scenario"
)

// A Completion gives the times at which a release reached the robots that it targets.
type Completion struct {
	Release string `json:"release"`
	For     int    `json:"for"`    // robots for which it has a variant, except for revoked robots
	Robots  int    `json:"robots"` // how many of those have it committed at the end
	// Shipped is when its rollout started. It is nil for the release that robots join with.
	Shipped *float64 `json:"shipped"`
	// Fetched is when the last robot had the whole image, or nil if some never had.
	Fetched *float64 `json:"fetched"`
	// P50, P90 and Last are when 50 %, 90 % and all of the robots had committed the release. Each
	// is nil if that share was never reached.
	P50  *float64 `json:"p50"`
	P90  *float64 `json:"p90"`
	Last *float64 `json:"last"`
}

// A CurvePoint is the number of robots that have a release committed from a given time on.
type CurvePoint struct {
	At      float64 `json:"at"`
	Release string  `json:"release"`
	Robots  int     `json:"robots"`
}

// complete computes the fields Curve, Completion and Completed from Switches. The argument goals is
// Facts.Targets, and the argument whole is Facts.Downloaded.
func (r *Report) complete(goals map[string]map[string]bool, whole map[string]map[string]float64) {
	r.Curve, r.Completion = []CurvePoint{}, []Completion{}
	has := map[string]string{}              // committed release, by robot and component
	on := map[string]int{}                  // number of robots, by release
	reached := map[string]map[int]float64{} // first time, by release and number of robots
	count := func(at float64, release, robot string, by int) {
		if !goals[release][robot] {
			return
		}
		on[release] += by
		r.Curve = append(r.Curve, CurvePoint{at, release, on[release]})
		if reached[release] == nil {
			reached[release] = map[int]float64{}
		}
		if _, was := reached[release][on[release]]; !was {
			reached[release][on[release]] = at
		}
	}
	for _, s := range r.Switches {
		payload := s.Robot + " " + component(s.Release)
		before := has[payload]
		if s.Did == Activated || before == s.Release {
			continue
		}
		has[payload] = s.Release
		if before != "" {
			count(s.At, before, s.Robot, -1)
		}
		count(s.At, s.Release, s.Robot, +1)
	}
	for _, release := range slices.Sorted(maps.Keys(goals)) {
		n := len(goals[release])
		c := Completion{Release: release, For: n, Robots: on[release]}
		when := func(robots int) *float64 {
			if at, ok := reached[release][robots]; ok && n > 0 {
				return &at
			}
			return nil
		}
		c.P50, c.P90, c.Last = when((n+1)/2), when((9*n+9)/10), when(n)
		c.Fetched = lastOf(goals[release], whole[release])
		if x := r.rolloutOf(release); x != nil {
			at := x.began()
			c.Shipped = &at
		}
		if c.Last != nil {
			r.Completed[release] = *c.Last
		}
		r.Completion = append(r.Completion, c)
	}
}

// lastOf looks up each of the given robots in the map of times, and returns the latest time. It
// returns nil if any robot is missing from the map.
func lastOf(robots map[string]bool, at map[string]float64) *float64 {
	var last *float64
	for robot := range robots {
		t, ok := at[robot]
		if !ok {
			return nil
		}
		if last == nil || t > *last {
			last = &t
		}
	}
	return last
}

// component returns the component of a release name.
func component(release string) string {
	c, _ := scenario.Ref(release).Split()
	return c
}
