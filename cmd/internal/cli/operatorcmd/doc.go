// Package operatorcmd implements "starling operator", which adds and removes the people who run a
// swarm.
package operatorcmd
