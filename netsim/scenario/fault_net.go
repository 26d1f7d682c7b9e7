package scenario

import "time"

// Ends restricts a network fault to part of the traffic of the machines that the fault selects: by
// the peer at the other end of the link, and by direction.
type Ends struct {
	// To restricts the fault to links with these machines. Nil means all links.
	To *Pick `yaml:"to"`
	// Direction is relative to the picked machines.
	Direction string `yaml:"direction" default:"both" oneof:"both in out"`
}

// A Partition splits the swarm, including operators and base machines, into groups that cannot
// reach each other. Exactly one of Shares, Groups, X, Y and Circle is set. Machines that are in no
// group form an additional group.
type Partition struct {
	// Shares gives the group sizes as fractions of all machines, which are assigned randomly.
	Shares []Share `yaml:"shares"`
	Groups []Pick  `yaml:"groups"`
	// X and Y split the machines by their current position, at these coordinates in metres. Circle
	// separates the machines inside it from the others.
	X      []float64 `yaml:"x,one"`
	Y      []float64 `yaml:"y,one"`
	Circle *Circle   `yaml:"circle"`
	// OneWay lets packets pass from a later group to an earlier one, but not in reverse.
	OneWay bool `yaml:"one_way"`
}

// A Clog is a network fault that queues packets instead of delivering them, until the fault ends.
// Packets are lost only if the queue overflows.
type Clog struct {
	Ends `yaml:",inline"`
}

// A Swizzle is a network fault that applies a Clog, which queues packets instead of delivering
// them, to the selected machines one by one, at intervals of Gap. After the fault's duration (For),
// it removes the clogs one by one in a different order. FoundationDB's simulator calls this
// swizzle-clogging.
type Swizzle struct {
	Gap time.Duration `yaml:"gap" default:"1s"`
}

// Loss drops packets.
type Loss struct {
	Rate Share `yaml:"rate"`
	// Burst is the mean number of consecutive lost packets. 1 selects independent (Bernoulli) loss,
	// and larger values the two-state Gilbert-Elliott model.
	Burst int `yaml:"burst" default:"1" min:"1" max:"10000"`
	Ends  `yaml:",inline"`
}

// Bandwidth is a network fault that reduces the data rate of links to a fraction of its normal
// value.
type Bandwidth struct {
	Factor Share `yaml:"factor"`
	Ends   `yaml:",inline"`
}

// Delay increases the latency by Add, plus a random delay scaled by Jitter.
type Delay struct {
	Add    time.Duration `yaml:"add" max:"10m"`
	Jitter time.Duration `yaml:"jitter" max:"10m"`
	Ends   `yaml:",inline"`
}

// Duplicate delivers packets twice.
type Duplicate struct {
	Rate Share `yaml:"rate"`
	Ends `yaml:",inline"`
}

// Reorder delays packets so that later packets overtake them.
type Reorder struct {
	Rate Share         `yaml:"rate"`
	By   time.Duration `yaml:"by" default:"50ms" min:"1ms" max:"1m"`
	Ends `yaml:",inline"`
}

// Garble flips a bit in packets.
type Garble struct {
	Rate Share `yaml:"rate"`
	Ends `yaml:",inline"`
}

// MTU drops packets larger than Bytes.
type MTU struct {
	Bytes Bytes `yaml:"bytes" default:"576B" min:"64B" max:"64KiB"`
	Ends  `yaml:",inline"`
}
