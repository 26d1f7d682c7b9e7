package report

import (
	"fmt"
	"maps"
	"slices"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/netsim/internal/format"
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

// A Seeding describes how long the operator had to stay to upload a release. Times count from the
// start of the run.
type Seeding struct {
	Release string  `json:"release"`
	Shipped float64 `json:"shipped"`
	// SafeToLeave is when the operator's node reported that it could leave. Left is when the last
	// laptop went off for good. Each is nil if it never happened.
	SafeToLeave *float64 `json:"safe_to_leave"`
	Left        *float64 `json:"left"`
	// CutOff is when the laptops lost contact with all robots while they were still needed, if that
	// lasted until Left or the end of the run.
	CutOff *float64 `json:"cut_off,omitempty"`
	// Sent is the share of the release's new data that had been uploaded by SafeToLeave, Left or
	// the end of the run.
	Sent float64 `json:"sent"`
	// Most is the largest share of the image that any robot has at the end. It can be below Sent,
	// because data may be lost or sent twice.
	Most float64 `json:"most"`
	// Stranded lists the models whose image was never fully uploaded and is complete on no robot.
	// The model "" stands for all robots.
	Stranded []string `json:"stranded"`
}

// seedingOf returns the Seeding of a release, or nil.
func (r *Report) seedingOf(release string) *Seeding {
	return lists.FirstPointer(r.Seeding, func(s Seeding) bool { return s.Release == release })
}

// sentence describes how long the operator's laptop was needed to seed the release.
func (s *Seeding) sentence() string {
	if s.CutOff != nil {
		return s.need() + "; the laptop lost contact with all robots after " + formatSince(s.CutOff, &s.Shipped)
	}
	return s.need()
}

func (s *Seeding) need() string {
	switch {
	case s.SafeToLeave != nil && s.Left != nil:
		return fmt.Sprintf("safe to leave after %s; the laptop left after %s", formatSince(s.SafeToLeave, &s.Shipped), formatSince(s.Left, &s.Shipped))
	case s.SafeToLeave != nil:
		return "safe to leave after " + formatSince(s.SafeToLeave, &s.Shipped)
	case s.Left == nil && s.Most < 1:
		return fmt.Sprintf("the laptop is still needed: no robot has more than %d%% of the image", int(100*s.Most))
	case s.Left == nil:
		return fmt.Sprintf("the laptop is still needed: it has uploaded %d%% of the release", int(100*s.Sent))
	}
	text := fmt.Sprintf("the laptop left after %s with %d%% uploaded", formatSince(s.Left, &s.Shipped), int(100*s.Sent))
	switch {
	case len(s.Stranded) == 0:
		return text + ", before its node reported that it was safe to leave"
	case s.Stranded[0] == "":
		text += ": no robot can finish the download"
	default:
		text += ": no robot of model " + format.Names(s.Stranded) + " can finish the download"
	}
	if s.Most < s.Sent/2 {
		text += fmt.Sprintf("; no robot has more than %d%% of the image", int(100*s.Most))
	} else if s.Sent >= 0.05 && s.CutOff == nil {
		text += "; at that rate the full upload would take about " + format.Seconds((*s.Left-s.Shipped)/min(s.Sent, s.Most))
	}
	return text
}
