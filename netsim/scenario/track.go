package scenario

import (
	"fmt"
	"maps"
	"slices"
	"sort"
	"strings"
	"time"
)

// maxWaypoints limits the length of a random track. A robot stands still after the last waypoint.
const maxWaypoints = 10_000

// A Knot is the position of a machine at a given time.
type Knot struct {
	At time.Duration
	To Point
}

// A Track is the trajectory of one machine. The machine moves between knots in straight lines at
// constant speed. It stands still before the first knot and after the last, unless the track is a
// loop.
type Track struct {
	waypoints []Knot // not empty; ordered by At
	closed    bool   // the track is a loop: the last knot has the position of the first
}

// Still reports whether the machine never moves.
func (t Track) Still() bool { return len(t.waypoints) == 1 }

// At returns the machine's position at the given time.
func (t Track) At(at time.Duration) Point {
	k := t.waypoints
	last := k[len(k)-1].At
	if t.closed && last > 0 {
		at %= last
	}
	i := sort.Search(len(k), func(i int) bool { return k[i].At > at })
	switch {
	case i == 0:
		return k[0].To
	case i == len(k):
		return k[i-1].To
	}
	a, b := k[i-1], k[i]
	return interpolate(a.To, b.To, float64(at-a.At)/float64(b.At-a.At))
}

// Track returns the trajectory of m. trace is the parsed trace file of m's group, and may be nil if
// the group has none.
func (s *Scenario) Track(m Machine, trace Trace) (Track, error) {
	start := s.Start(m)
	still := Track{waypoints: []Knot{{0, start}}}
	if m.Kind != Robots {
		return still, nil
	}
	g := &s.Fleet[m.Group]
	offset := start.minus(s.Start(Machine{Name: g.Robot(0), Kind: Robots, Group: m.Group}))
	switch mob := &g.Mobility; {
	case len(mob.Waypoints) > 0:
		t := still
		for _, w := range mob.Waypoints {
			if w.At == 0 {
				t.waypoints = nil
			}
			t.waypoints = append(t.waypoints, Knot{w.At, w.To.plus(offset)})
		}
		return t, nil
	case mob.Patrol != nil:
		return mob.Patrol.track(offset), nil
	case mob.RandomWaypoint != nil:
		return s.randomTrack(mob.RandomWaypoint, m.Name, start), nil
	case mob.Trace != "":
		waypoints := trace[m.Name]
		if len(waypoints) == 0 {
			return Track{}, fmt.Errorf("%w: %s has no row for %s; the IDs in the file are %.100s",
				ErrScenario, mob.Trace, m.Name, strings.Join(slices.Sorted(maps.Keys(trace)), ", "))
		}
		return Track{waypoints: waypoints}, nil
	}
	return still, nil
}

// travelTime returns the time needed to move from a to b, which is at least one nanosecond.
func travelTime(a, b Point, speed float64) time.Duration {
	return max(1, time.Duration(a.Distance(b)/speed*float64(time.Second)))
}

func (p *Patrol) track(offset Point) Track {
	t := Track{waypoints: []Knot{{0, p.Points[0].plus(offset)}}, closed: true}
	for i := range p.Points {
		from, to := p.Points[i], p.Points[(i+1)%len(p.Points)]
		if from != to {
			t.waypoints = append(t.waypoints, Knot{t.waypoints[len(t.waypoints)-1].At + travelTime(from, to, p.Speed), to.plus(offset)})
		}
	}
	return t
}

// randomTrack returns a track through random waypoints that lasts until the end of the run.
func (s *Scenario) randomTrack(w *RandomWaypoint, name string, at Point) Track {
	r := generator(s.Seed, "wander "+name, 0)
	t := Track{waypoints: []Knot{{0, at}}}
	for now := time.Duration(0); now < s.Duration && len(t.waypoints) < maxWaypoints; {
		to := Point{r.Float64() * s.World.Area.X, r.Float64() * s.World.Area.Y, at.Z}
		now += travelTime(at, to, w.Speed)
		t.waypoints = append(t.waypoints, Knot{now, to})
		if w.Pause > 0 {
			now += w.Pause
			t.waypoints = append(t.waypoints, Knot{now, to})
		}
		at = to
	}
	return t
}
