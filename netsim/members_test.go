package netsim

import (
	"fmt"
	"math"
	"os"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestBytesOfAMember measures the memory that each node retains per additional member. It reads the
// heap profile of the whole process, so run it alone:
//
//	STARLING_MEMBERS=1 go test -v -run TestBytesOfAMember ./netsim
func TestBytesOfAMember(t *testing.T) {
	if os.Getenv("STARLING_MEMBERS") == "" {
		t.Skip("STARLING_MEMBERS is not set")
	}
	rate := runtime.MemProfileRate
	runtime.MemProfileRate = 4 << 10
	defer func() { runtime.MemProfileRate = rate }()
	// The total is n*own + voters + n*n*each, so the second difference of three equally spaced
	// sizes gives each.
	const step = 70
	measure := func(members int) (kept float64) { // in a subtest, because a test retains its worlds until it ends
		require.True(t, t.Run(fmt.Sprint(members), func(t *testing.T) { kept = bytesOfNodes(t, members) }))
		return kept
	}
	a, b, c := measure(step), measure(2*step), measure(3*step)
	each := (c - 2*b + a) / (2 * step * step)
	t.Logf("%d, %d and %d nodes keep %.1f, %.1f and %.1f MiB: %.0f bytes for each further member", step, 2*step, 3*step, a/(1<<20), b/(1<<20), c/(1<<20), each)
	require.Positive(t, each)
	require.LessOrEqual(t, each, 2048.0)
}

// bytesOfNodes returns the memory that all nodes of an idle swarm retain.
func bytesOfNodes(t *testing.T, members int) (kept float64) {
	runScenario(t, fmt.Sprintf(`
name: members
about: They join, and nothing happens.
seed: 3
duration: 6m
world: {profile: lan}
fleet: [{name: cart, count: %d}]
releases: [{version: "1.0", size: 64KiB}]
story: [{at: 350s, leave: operator}]
`, members-1), func(_ *World, n Note) {
		if n.Kind == "step" && kept == 0 {
			kept = keptByNodes()
		}
	})
	require.Positive(t, kept)
	return kept
}

// keptByNodes returns the live heap bytes that the simulator itself did not allocate.
func keptByNodes() (sum float64) {
	runtime.GC()
	runtime.GC() // the profile lags by one collection
	records := make([]runtime.MemProfileRecord, 1<<20)
	n, ok := runtime.MemProfile(records, false)
	if !ok {
		return 0
	}
	for _, r := range records[:n] {
		if r.InUseObjects() == 0 || !isOfNode(r.Stack()) {
			continue
		}
		size := float64(r.InUseBytes()) / float64(r.InUseObjects())
		seen := 1 - math.Exp(-size/float64(runtime.MemProfileRate)) // the sampling probability for objects of this size
		sum += float64(r.InUseBytes()) / seen
	}
	return sum
}

// isOfNode reports whether an allocation was made by a node or by a library on its behalf. It
// excludes compression buffers, which are large, exist only on some nodes, and do not grow with the
// swarm.
func isOfNode(stack []uintptr) bool {
	for frames, more := runtime.CallersFrames(stack), true; more; {
		var f runtime.Frame
		if f, more = frames.Next(); strings.HasPrefix(f.Function, "github.com/") {
			return !strings.Contains(f.Function, "/netsim") && !strings.Contains(f.Function, "/compress/")
		}
	}
	return false
}
