// Package drill observes a swarm during a failure drill, and keeps signed records of the results.
package drill
