// Package promotecmd implements "starling promote", which ships the images of another swarm's release.
//
// A release names counters and other releases of its swarm, and its provenance covers them. The target
// therefore gets a new release with the same variants, which package shipping builds like any other.
package promotecmd
