package exact

import (
	"errors"
	"fmt"
	"go/version"
	"strings"
	"testing"
)

// madeFor is the Go release with which the patches were tested: the toolchain in go.mod.
const madeFor = "go1.27.5"

// ErrUnfit is wrapped by the UnfitError that Overlay returns when a patch does not apply to the
// installed toolchain, usually because of another Go version. The caller should build without the
// overlay and report the patches whose Err is set.
var ErrUnfit = errors.New("exact: the runtime patches do not apply to this Go version")

// An UnfitError reports that the patches do not work with a Go release.
type UnfitError struct {
	Go      string  // the release, such as "go1.27.0"
	Patches []Patch // all patches; those that do not apply have Err set
	Err     error   // the compiler's error, if all patches apply but the result does not compile
}

// maxNamed is the maximum number of patches that the error message names.
const maxNamed = 3

// Error explains the problem, its consequences and the remedy.
func (e *UnfitError) Error() string {
	var unfit []string
	for _, p := range e.Patches {
		if p.Err != nil {
			unfit = append(unfit, fmt.Sprintf("%s in %s: %s", p.Name, p.File, p.Why))
		}
	}
	text := fmt.Sprintf("exact replay needs %d patches to the Go runtime, written for %s, and %d of them apply to %s", len(e.Patches), madeFor, len(e.Patches)-len(unfit), e.Go)
	switch more := len(unfit) - maxNamed; {
	case len(unfit) == 0:
		text += fmt.Sprintf(", but the patched runtime does not compile (%v)", e.Err)
	case more > 0:
		text += fmt.Sprintf("; failed: %s; and %d more", strings.Join(unfit[:maxNamed], "; "), more)
	default:
		text += "; failed: " + strings.Join(unfit, "; ")
	}
	return text + ". Runs still use virtual time and check every invariant, but the same seed may give different results, and machines have no simulated clocks or disks. " +
		"For exact runs set GOTOOLCHAIN=" + madeFor
}

// Unwrap returns ErrUnfit and the compiler's error, if any.
func (e *UnfitError) Unwrap() []error {
	if e.Err == nil {
		return []error{ErrUnfit}
	}
	return []error{ErrUnfit, e.Err}
}

// Need stops a test that requires a deterministic build if that build failed. The argument why is
// the error in Built.Why. If it is nil, Need does nothing. If the build's patches were made for
// another Go version, Need skips the test. Any other error fails the test.
func Need(t testing.TB, why error) {
	t.Helper()
	var unfit *UnfitError
	switch {
	case why == nil:
	case errors.As(why, &unfit) && version.Lang(unfit.Go) != version.Lang(madeFor):
		t.Skip("this test requires exact replay: ", why)
	default:
		t.Fatal("runs are not exact: ", why)
	}
}
