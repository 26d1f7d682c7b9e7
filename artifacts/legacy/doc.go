// Package legacy converts between causes and the frozen texts of released builds.
//
// Released builds send and store sentences, and match them. This package is the only one that knows
// those sentences. It turns them into causes on arrival, and writes them where a released build
// reads them, or where all replicas must write the same bytes. It exists for Starling's own packages.
//
// Deprecated: Only Starling itself needs this. It keeps working, but other programs should not use it.
package legacy
