package config

// Network turns off features that a restrictive network may not allow.
type Network struct {
	// Unmarked turns off the DSCP marking of packets (CS6 for control, CS1 for images).
	Unmarked bool `yaml:"unmarked"`
	// Hidden turns off multicast DNS. If the addresses of all robots then change at once, you must
	// reconnect them with "starling node reach ADDRESS".
	Hidden bool `yaml:"hidden"`
}
