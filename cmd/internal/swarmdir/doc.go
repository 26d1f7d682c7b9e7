// Package swarmdir defines the layout of a swarm directory, which holds a machine's keys, its
// configuration and the state of its node.
package swarmdir
