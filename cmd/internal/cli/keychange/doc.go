// Package keychange changes and renews a swarm's trust metadata, and re-bootstraps the swarm if a
// change requires it.
package keychange
