// Package swarmcmd implements the commands that create, bootstrap and upgrade a swarm: "starling
// init", "starling bootstrap" and "starling swarm".
package swarmcmd
