//go:build race

package artifacts_test

// slow is true if the race detector is enabled. Tests then use smaller images.
const slow = true
