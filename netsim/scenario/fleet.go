package scenario

import "time"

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
}
