//go:build !race

package trust

// raced is true under the race detector.
const raced = false
