package netsim

import (
	"context"
	"io/fs"
	"sync"
	"time"

	"github.com/starling-swarm/starling/netsim/fabric"
	"github.com/starling-swarm/starling/netsim/scenario"
)

// moveEvery is the interval between position updates. That is half a metre at walking speed and
// five metres for a drone, too little to matter to a radio.
const moveEvery = 500 * time.Millisecond

// moves tracks the positions of machines. Each machine follows its track from the scenario, unless
// a fault has sent it on a trip.
type moves struct {
	tracks map[string]scenario.Track // immutable

	mu    sync.Mutex
	trips map[string]*trip // guarded by mu: machines that have left their track
}

// A trip is a movement away from a machine's track and back.
type trip struct {
	at    scenario.Point
	to    scenario.Point
	speed float64 // metres per second
	home  bool    // returning; the trip ends when the machine catches up with its track
}

func newMoves(s *scenario.Scenario, files fs.FS) (*moves, error) {
	all, err := tracks(s, files)
	return &moves{tracks: all, trips: map[string]*trip{}}, err
}

// place returns the current position of a machine.
func (v *moves) place(name string) fabric.Point {
	v.mu.Lock()
	defer v.mu.Unlock()
	return point(v.placeLocked(name))
}

// placeLocked is like place, but the caller holds mu.
func (v *moves) placeLocked(name string) scenario.Point {
	if t := v.trips[name]; t != nil {
		return t.at
	}
	return v.tracks[name].At(time.Since(Start))
}

// send starts a trip from the current position, either to a point or by an offset.
func (v *moves) send(name string, m *scenario.Move) {
	v.mu.Lock()
	defer v.mu.Unlock()
	t := &trip{at: v.placeLocked(name), speed: m.Speed}
	if t.to = t.at; m.By != nil {
		t.to = scenario.Point{X: t.at.X + m.By.X, Y: t.at.Y + m.By.Y, Z: t.at.Z + m.By.Z}
	} else if m.To != nil {
		t.to = *m.To
	}
	v.trips[name] = t
}

// recall makes a machine return to its track at the same speed.
func (v *moves) recall(name string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if t := v.trips[name]; t != nil {
		t.home = true
	}
}

// step advances a machine by d. It returns the new position, and false if the machine is
// stationary.
func (v *moves) step(name string, d time.Duration) (fabric.Point, bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	t := v.trips[name]
	if t == nil {
		if track := v.tracks[name]; !track.Still() {
			return point(track.At(time.Since(Start))), true
		}
		return fabric.Point{}, false
	}
	if t.home {
		t.to = v.tracks[name].At(time.Since(Start))
	}
	far, way := t.at.Distance(t.to), t.speed*d.Seconds()
	if far > way {
		share := way / far
		t.at = scenario.Point{X: t.at.X + (t.to.X-t.at.X)*share, Y: t.at.Y + (t.to.Y-t.at.Y)*share, Z: t.at.Z + (t.to.Z-t.at.Z)*share}
		return point(t.at), true
	}
	if t.at = t.to; t.home {
		delete(v.trips, name)
	}
	return point(t.at), true
}

// moveMachines updates the positions of all machines until ctx ends.
func (w *World) moveMachines(ctx context.Context) {
	for next := time.Now(); ; {
		if next = next.Add(moveEvery); sleepUntil(ctx, next) != nil {
			return
		}
		for _, m := range w.machines() {
			if at, moved := w.moves.step(m.name, moveEvery); moved {
				m.host.Move(at)
			}
		}
	}
}

// move sends machines on a trip, and recalls them when the fault ends.
func (w *World) move(_ context.Context, f *scenario.Fault, names []string) (func(), error) {
	for _, name := range names {
		w.moves.send(name, f.Move)
	}
	return func() {
		for _, name := range names {
			w.moves.recall(name)
		}
	}, nil
}

func point(p scenario.Point) fabric.Point { return fabric.Point(p) }

// tracks returns the track of every machine, by name. files holds the mobility traces that the
// scenario names, and may be nil if there are none.
func tracks(s *scenario.Scenario, files fs.FS) (map[string]scenario.Track, error) {
	traces, err := s.Traces(files)
	if err != nil {
		return nil, err
	}
	out := map[string]scenario.Track{}
	for _, m := range s.Machines() {
		var t scenario.Trace
		if m.Kind == scenario.Robots {
			t = traces[s.Fleet[m.Group].Mobility.Trace]
		}
		way, err := s.Track(m, t)
		if err != nil {
			return nil, err
		}
		out[m.Name] = way
	}
	return out, nil
}
