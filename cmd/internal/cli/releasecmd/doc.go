// Package releasecmd implements "starling release", and the build flags that "starling ship"
// shares.
package releasecmd
