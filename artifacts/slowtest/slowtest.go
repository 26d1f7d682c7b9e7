// Package slowtest keeps tests that take several seconds out of a plain "go test ./...". They run if
// STARLING_SLOW is set, as it is in CI, or if the flag -run selects them. With STARLING_SLOW=0, they
// are skipped even then.
//
// Deprecated: Only Starling itself needs this. It keeps working, but other programs should not use it.
package slowtest

import (
	"flag"
	"os"
	"testing"
)

// Enabled reports whether slow tests run.
func Enabled() bool {
	if slow := os.Getenv("STARLING_SLOW"); slow != "" {
		return slow != "0"
	}
	run := flag.Lookup("test.run")
	return run != nil && run.Value.String() != ""
}

// Skip skips the calling test unless slow tests run.
func Skip(t testing.TB) {
	t.Helper()
	if !Enabled() {
		t.Skip("slow: set STARLING_SLOW=1, or select it with -run")
	}
}
