// Package shipcmd implements "starling ship", which builds, signs, imports and rolls out a release
// in one step.
package shipcmd
