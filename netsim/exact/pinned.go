package exact

import (
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"strconv"
	"strings"
	"testing"
	_ "unsafe" // for go:linkname
)

// These variables are defined and initialized by the patched runtime. In a plain build they are
// ordinary variables with zero values.
var (
	//go:linkname rtPins runtime.exactPins
	rtPins uint32
	//go:linkname rtSeed runtime.exactSeed
	rtSeed uint64
	//go:linkname rtStall runtime.exactStall
	rtStall int64
	//go:linkname rtLost runtime.exactLost
	rtLost uint32
	//go:linkname rtDraws runtime.exactDraws
	rtDraws uint64
	//go:linkname rtSettle runtime.exactSettle
	rtSettle func()
)

// allPins is the value of rtPins when all determinism patches are enabled.
const allPins = 0x1ff

// SeedVariable is the environment variable in which Env passes the seed.
const SeedVariable = "STARLING_SIM_SEED"

// environment holds the settings that the runtime needs at startup.
var environment = []string{
	"GOMAXPROCS=1", // goroutines never run in parallel
	"GOGC=off",     // only Quiet collects, because a collection at any other time breaks determinism
	"GOMEMLIMIT=off",
	// Mark and sweep with the world stopped, and never shrink stacks. A shrunken stack outside the
	// bubble would grow again at a real time and shift the simulation's pages. With 100 nodes this
	// costs no extra memory.
	"GODEBUG=gcstoptheworld=2,gcshrinkstackoff=1",
	"TZ=UTC",
	"LANG=C",
}

// Env returns the complete environment for a deterministic child process. The child must inherit
// nothing, because the number and length of variables determine heap addresses and thereby the
// order of maps with pointer keys. A caller that adds variables must add the same ones for every
// run.
func Env(seed uint64) []string {
	return append([]string{SeedVariable + "=" + strconv.FormatUint(seed, 10)}, environment...)
}

// Seed returns the seed that Env passed to this process.
func Seed() (uint64, error) {
	s, err := strconv.ParseUint(os.Getenv(SeedVariable), 10, 64)
	if err != nil {
		return 0, fmt.Errorf("read %s: %w", SeedVariable, err)
	}
	return s, nil
}

// Pinned reports whether this process is deterministic. It tests the patched runtime and checks the
// environment.
func Pinned() bool { return len(Loose()) == 0 }

// Loose returns one sentence for each source of nondeterminism in this process. In a program built
// by Build and started with Env, the list is empty.
func Loose() []string {
	var loose []string
	if rtPins != allPins {
		loose = append(loose, "the Go runtime is not patched: scheduling and map order are random")
	} else if n := rtDraws; rand.Uint64() == 0 || rtDraws != n+1 {
		loose = append(loose, "the Go runtime is patched, but math/rand does not use its seeded generator")
	}
	if rtLost != 0 {
		loose = append(loose, "virtual time stood still for so long that a goroutine was preempted")
	}
	if !testing.Testing() {
		loose = append(loose, "not linked as a test binary: crypto/rand reads from the kernel")
	}
	for _, want := range environment {
		name, value, _ := strings.Cut(want, "=")
		if strings.HasPrefix(name, "GO") && os.Getenv(name) != value {
			loose = append(loose, fmt.Sprintf("%s is %q instead of %q", name, os.Getenv(name), value))
		}
	}
	if n := runtime.GOMAXPROCS(0); n != 1 {
		loose = append(loose, fmt.Sprintf("goroutines run on %d processors instead of one", n))
	}
	return loose
}
