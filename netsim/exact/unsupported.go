package exact

import (
	"errors"
	"fmt"
	"go/version"
	"strings"
	"testing"
)

// madeFor is the Go release that the patches were tried with.
const madeFor = "go1.26.8"

// ErrUnfit is returned by Overlay when a patch does not fit the installed
// toolchain: another Go version, most likely. Build without the overlay and
// report the patches whose Err is set. It comes as an UnfitError.
var ErrUnfit = errors.New("exact: the pins do not fit this Go version")

// An UnfitError says which patches do not fit a Go release, and what that means.
type UnfitError struct {
	Go      string  // the release, "go1.27.0"
	Patches []Patch // all; those that do not fit have an Err
	Err     error   // of the compiler, if all fit and the result does not compile
}

// maxNamed bounds the patches in a message; the others are counted.
const maxNamed = 3

// Error is for whoever runs a simulation with this Go.
func (e *UnfitError) Error() string {
	var unfit []string
	for _, p := range e.Patches {
		if p.Err != nil {
			unfit = append(unfit, fmt.Sprintf("%s in %s: %s", p.Name, p.File, p.Why))
		}
	}
	text := fmt.Sprintf("of %d changes to Go's runtime that replay needs, made for %s, %d fit %s", len(e.Patches), madeFor, len(e.Patches)-len(unfit), e.Go)
	switch more := len(unfit) - maxNamed; {
	case len(unfit) == 0:
		text += fmt.Sprintf(", but it does not compile with them (%v)", e.Err)
	case more > 0:
		text += fmt.Sprintf("; not %s; nor %d more", strings.Join(unfit[:maxNamed], "; not "), more)
	default:
		text += "; not " + strings.Join(unfit, "; not ")
	}
	return text + ". Runs are in virtual time and check every promise, but the same seed may go another way, and machines have no clocks and disks of their own. " +
		"For exact runs set GOTOOLCHAIN=" + madeFor
}

// Unwrap is ErrUnfit, and what the compiler said.
func (e *UnfitError) Unwrap() []error {
	if e.Err == nil {
		return []error{ErrUnfit}
	}
	return []error{ErrUnfit, e.Err}
}

// Need skips a test that needs exact runs if why, a Built's or nil, is another Go release than
// the patches were made for. With that release anything but nil fails the test.
func Need(t testing.TB, why error) {
	t.Helper()
	var unfit *UnfitError
	switch {
	case why == nil:
	case errors.As(why, &unfit) && version.Lang(unfit.Go) != version.Lang(madeFor):
		t.Skip("this needs runs that replay exactly: ", why)
	default:
		t.Fatal("runs are not exact: ", why)
	}
}
