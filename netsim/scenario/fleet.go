package scenario

import (
	"math"
	"slices"
	"strconv"
	"time"
)

// A Group is a set of identical robots, named <group>-1 to <group>-<count>.
type Group struct {
	Name  string `yaml:"name"`
	Count int    `yaml:"count" default:"1" min:"1" max:"5000"`
	// Model is the hardware model that release variants match.
	Model string `yaml:"model" default:"robot"`
	// Labels are the labels in the robots' invitation, in addition to the model.
	Labels map[string]string `yaml:"labels"`
	// Radio is the name of a radio preset of package fabric.
	Radio string `yaml:"radio" default:"lan" oneof:"lan wifi wifi-mesh tactical lte satellite xbee-900"`
	// Range overrides the preset's range, in metres. Zero keeps the preset.
	Range float64 `yaml:"range" min:"0"`
	// Up and Down override the preset's rates. Zero keeps the preset. A shared channel has a single
	// rate, which is Up.
	Up         Rate `yaml:"up"`
	Down       Rate `yaml:"down"`
	Connection `yaml:",inline"`
	Device     Device   `yaml:"device"`
	Place      Place    `yaml:"place"`
	Mobility   Mobility `yaml:"mobility"`
	// Late robots are absent at the start, and join when a story step invites them.
	Late bool `yaml:"late"`
}

// A Device sets the simulated speed of a robot's computer. Without it, computation would take no
// virtual time. The defaults match a small ARM board with an SD card.
type Device struct {
	Hash  Bytes `yaml:"hash" default:"200MiB" min:"1KiB"` // bytes read back from flash and hashed per second
	Flash Bytes `yaml:"flash" default:"20MiB" min:"1KiB"` // bytes written per second
	// Receive is the number of image bytes that the CPU can process per second, including packet
	// handling, decryption and hashing.
	Receive Bytes `yaml:"receive" default:"32MiB" min:"1KiB"`
	// Slow is a slowdown factor for the whole device.
	Slow int `yaml:"slow" default:"1" min:"1" max:"1000"`
	// Switch is the time needed to stop a program, persist the change, and start the next program.
	Switch time.Duration `yaml:"switch" default:"100ms" max:"10m"`
	// Boot is the time from power-on until the node is running.
	Boot time.Duration `yaml:"boot" default:"2s" max:"1h"`
}

// A Place sets the initial positions of robots. At most one field is set, and the default is [0,
// 0]. On a line, grid or circle, robots are placed in the order of their numbers.
type Place struct {
	At     *Point  `yaml:"at"`     // all at one point
	Area   *Span   `yaml:"area"`   // randomly within a rectangle
	Line   *Span   `yaml:"line"`   // evenly spaced along a line
	Grid   *Grid   `yaml:"grid"`   // evenly spaced in rows
	Circle *Circle `yaml:"circle"` // evenly spaced on a circle
}

// A Span is the two ends of a line, or two opposite corners of a rectangle.
type Span struct {
	From Point `yaml:"from"`
	To   Point `yaml:"to"`
}

// A Grid is a rectangle with Columns positions in each row.
type Grid struct {
	Span    `yaml:",inline"`
	Columns int `yaml:"columns" default:"1" min:"1" max:"5000"`
}

// A Circle is a centre and a radius in metres.
type Circle struct {
	Center Point   `yaml:"center"`
	Radius float64 `yaml:"radius" min:"0"`
}

// Mobility sets how robots move. At most one field is set, and by default robots stand still. With
// waypoints or a patrol, the group moves in formation: each robot keeps its initial offset from the
// group's first robot.
type Mobility struct {
	// Waypoints are reached at their given times, without pausing. Robots stay at the last
	// waypoint.
	Waypoints []Waypoint `yaml:"waypoints"`
	// RandomWaypoint moves each robot independently to random points in the world's area (Johnson
	// and Maltz, DSR, 1996).
	RandomWaypoint *RandomWaypoint `yaml:"random_waypoint"`
	// Patrol moves the robots endlessly along a closed route.
	Patrol *Patrol `yaml:"patrol"`
	// Trace names a CSV file in the scenario's directory, with the columns t,id,x,y,z: seconds, a
	// robot's name, and metres. See ParseTrace.
	Trace string `yaml:"trace"`
}

// A Waypoint is the position of the group's first robot at a given time.
type Waypoint struct {
	At time.Duration `yaml:"at"`
	To Point         `yaml:"to"`
}

// RandomWaypoint makes a robot travel from one random point to the next. It sets the speed in
// metres per second, and the pause at each point.
type RandomWaypoint struct {
	Speed float64       `yaml:"speed" default:"1" min:"0.001" max:"1000"`
	Pause time.Duration `yaml:"pause"`
}

// A Patrol is a closed route and a speed in metres per second.
type Patrol struct {
	Points []Point `yaml:"points"`
	Speed  float64 `yaml:"speed" default:"1" min:"0.001" max:"1000"`
}

// Base describes the base stations, which run no program. They are named base-1 to base-<count>.
type Base struct {
	Count int     `yaml:"count" max:"100"`
	Radio string  `yaml:"radio" default:"lan" oneof:"lan wifi wifi-mesh tactical lte satellite xbee-900"`
	Range float64 `yaml:"range" min:"0"`
	// Up and Down override the preset's rates, as in Group.
	Up         Rate  `yaml:"up"`
	Down       Rate  `yaml:"down"`
	Place      Place `yaml:"place"`
	Connection `yaml:",inline"`
	// PerSite puts base-1 at the first site of the world, base-2 at the second, and so on.
	PerSite bool `yaml:"per_site"`
}

// An Operator is a laptop with the operator's keys and a node.
type Operator struct {
	Name  string  `yaml:"name"`
	Radio string  `yaml:"radio" default:"lan" oneof:"lan wifi wifi-mesh tactical lte satellite xbee-900"`
	Range float64 `yaml:"range" min:"0"`
	// Up and Down override the preset's rates, as in Group.
	Up         Rate  `yaml:"up"`
	Down       Rate  `yaml:"down"`
	At         Point `yaml:"at"`
	Connection `yaml:",inline"`
	// Start is the time from the command until the swarm has committed the rollout, excluding
	// network delays. It covers starting the command, decrypting the key, and the voters' disk
	// writes.
	Start time.Duration `yaml:"start" default:"300ms" max:"20s"`
	// CI makes the operator a CI job with a credential and a release key. Its node runs only during its
	// steps and their rollouts, and keeps no state.
	CI bool `yaml:"ci"`
}

// Start returns the initial position of m.
func (s *Scenario) Start(m Machine) Point {
	switch m.Kind {
	case Operators:
		return s.Operators[m.Group].At
	case Bases:
		return s.position(&s.Base.Place, m.Index, s.Base.Count, m.Name)
	}
	g := &s.Fleet[m.Group]
	return s.position(&g.Place, m.Index, g.Count, m.Name)
}

// position returns the position of machine i of n. A random position depends only on the seed and
// the machine's name.
func (s *Scenario) position(p *Place, i, n int, name string) Point {
	switch {
	case p.At != nil:
		return *p.At
	case p.Area != nil:
		r := generator(s.Seed, "spot "+name, 0)
		return Point{between(p.Area.From.X, p.Area.To.X, r.Float64()), between(p.Area.From.Y, p.Area.To.Y, r.Float64()),
			between(p.Area.From.Z, p.Area.To.Z, r.Float64())}
	case p.Line != nil:
		return interpolate(p.Line.From, p.Line.To, fraction(i, n))
	case p.Grid != nil:
		rows := (n + p.Grid.Columns - 1) / p.Grid.Columns
		spot := interpolate(p.Grid.From, p.Grid.To, fraction(i/p.Grid.Columns, rows))
		spot.X = between(p.Grid.From.X, p.Grid.To.X, fraction(i%p.Grid.Columns, min(n, p.Grid.Columns)))
		return spot
	case p.Circle != nil:
		sin, cos := math.Sincos(2 * math.Pi * float64(i) / float64(n))
		c := p.Circle.Center
		return Point{c.X + p.Circle.Radius*cos, c.Y + p.Circle.Radius*sin, c.Z}
	}
	return Point{}
}

// fraction maps the index i of n items to the range 0 to 1. A single item maps to 0.
func fraction(i, n int) float64 { return float64(i) / float64(max(1, n-1)) }

func between(a, b, at float64) float64 { return a + (b-a)*at }

// interpolate returns the point that lies the given fraction of the way from a to b.
func interpolate(a, b Point, at float64) Point {
	return Point{between(a.X, b.X, at), between(a.Y, b.Y, at), between(a.Z, b.Z, at)}
}

func (p Point) plus(q Point) Point  { return Point{p.X + q.X, p.Y + q.Y, p.Z + q.Z} }
func (p Point) minus(q Point) Point { return Point{p.X - q.X, p.Y - q.Y, p.Z - q.Z} }

// A Machine is one computer of a scenario.
type Machine struct {
	Name  string
	Kind  string // Robots, Bases or Operators
	Group int    // index in Fleet for a robot, in Operators for an operator; otherwise 0
	Index int    // zero-based index within the group, or among the base machines
}

// Machines returns all machines: operators, then base machines, then robots by group.
func (s *Scenario) Machines() []Machine {
	var list []Machine
	for i, o := range s.Operators {
		list = append(list, Machine{Name: o.Name, Kind: Operators, Group: i})
	}
	for i := range s.Base.Count {
		list = append(list, Machine{Name: "base-" + strconv.Itoa(i+1), Kind: Bases, Index: i})
	}
	for g := range s.Fleet {
		for i := range s.Fleet[g].Count {
			list = append(list, Machine{Name: s.Fleet[g].Robot(i), Kind: Robots, Group: g, Index: i})
		}
	}
	return list
}

// Robot returns the name of the group's robot with the zero-based index i.
func (g *Group) Robot(i int) string { return g.Name + "-" + strconv.Itoa(i+1) }

// Who returns the names of the machines that match t, in the order of Machines. The result is empty
// if t depends on run-time state (see Term.Truth) or matches no machine.
func (s *Scenario) Who(t Term) []string { return s.machinesOf(s.Machines(), t) }

func (s *Scenario) machinesOf(machines []Machine, t Term) (names []string) {
	for _, m := range machines {
		if s.matches(m, t) {
			names = append(names, m.Name)
		}
	}
	return names
}

func (s *Scenario) matches(m Machine, t Term) bool {
	switch {
	case t.Truth():
		return false
	case t.Value == "":
		return t.Key == All || t.Key == m.Kind || t.Key == m.Name || m.Kind == Robots && t.Key == s.Fleet[m.Group].Name && !s.hasMachine(t.Key)
	case m.Kind != Robots:
		return false
	case t.Key == keySite && s.Fleet[m.Group].Labels[keySite] == "":
		return s.Fleet[m.Group].Site == t.Value
	case t.Key == keyModel:
		return s.Fleet[m.Group].Model == t.Value
	case t.Key == keyGroup:
		return s.Fleet[m.Group].Name == t.Value
	}
	return s.Fleet[m.Group].Labels[t.Key] == t.Value
}

// hasMachine reports whether a machine has the given name. A machine name takes precedence over a
// group name.
func (s *Scenario) hasMachine(name string) bool {
	return slices.ContainsFunc(s.Machines(), func(m Machine) bool { return m.Name == name })
}
