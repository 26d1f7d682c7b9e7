// Package nodecmd implements "starling node" and "starling pin", which manage the members of a
// swarm.
package nodecmd
