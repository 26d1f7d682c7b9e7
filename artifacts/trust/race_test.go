//go:build race

package trust

// raced is true under the race detector, which makes JSON ten times slower.
const raced = true
