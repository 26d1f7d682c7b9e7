package exact

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/slowtest"
)

// Equal seeds give equal runs and different seeds give different runs, even while goroutines
// outside the bubble wake hundreds of times a second.
func TestReplay(t *testing.T) {
	slowtest.Skip(t)
	pinned, _ := needChild(t)
	c := runChild(t, pinned, 1)
	require.Contains(t, c.out, "pinned: true\n")

	first := map[uint64]string{}
	for seed := uint64(1); seed <= 2; seed++ {
		dir := t.TempDir()
		for i := range 10 {
			record := filepath.Join(dir, fmt.Sprintf("run%d", i))
			digest := digests(t, pinned, 1, seed, "-noise=5ms", "-record", record)[0]
			if i == 0 {
				first[seed] = digest
			} else if digest != first[seed] {
				t.Errorf("seed %d, run %d: %s", seed, i, whereTheyPart(t, filepath.Join(dir, "run0"), record))
			}
		}
	}
	require.NotEqual(t, first[1], first[2], "the seed changes nothing")
}

// Hundreds of goroutines wake before the first collection. Without noise, the state of the scheduler after
// startup differs in about one run of five.
func TestSchedulingBeforeTheBubbleHasNoEffect(t *testing.T) {
	slowtest.Skip(t)
	pinned, _ := needChild(t)
	all := digests(t, pinned, 20, 1, "-parts=crowd")
	require.True(t, alike(all), all)
}

// whereTheyPart shows the first difference of two recorded runs.
func whereTheyPart(t *testing.T, one, other string) string {
	a, err := os.Open(one)
	require.NoError(t, err)
	defer a.Close()
	b, err := os.Open(other)
	require.NoError(t, err)
	defer b.Close()
	d, err := Compare(a, b, 5)
	require.NoError(t, err)
	require.NotNil(t, d, "digests differ and records do not")
	return d.String()
}

// TestPlainBuildDiffers shows that TestReplay can fail, and that a plain build reports that it is
// not pinned.
func TestPlainBuildDiffers(t *testing.T) {
	_, plain := needChild(t)
	c := runChild(t, plain, 1)
	require.Contains(t, c.out, "pinned: false\n")
	require.Contains(t, c.out, "loose: the Go runtime is not patched")
	require.False(t, alike(digests(t, plain, 4, 1)))
}

// TestEachPinMatters disables one group of patches at a time. Then either runs with one seed
// differ, or runs with different seeds are equal.
func TestEachPinMatters(t *testing.T) {
	slowtest.Skip(t)
	pinned, _ := needChild(t)
	const ( // as in runtime.go.txt
		pinRand = 1 << iota
		pinSelect
		pinTimer
		pinRetake
		pinTick
		pinMutex
		pinApart
		pinEntropy
		pinCache
	)
	for _, c := range []struct {
		name  string
		pin   int
		parts string
		deaf  bool // with all patches, the part does not depend on the seed
	}{
		{"rand", pinRand, "maps", false},
		{"select", pinSelect, "select", false},
		{"timer", pinTimer, "timers", false},
		{"retake", pinRetake, "spin", true},
		{"tick", pinTick, "crowd", true},
		{"mutex", pinMutex, "mutex", true},
		{"apart", pinApart, "swarm,crowd", false},
		{"cache", pinCache, "swarm,types", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			args := []string{"-noise=37us", "-parts", c.parts}
			on := digests(t, pinned, 3, 1, args...)
			require.True(t, alike(on), "with all pins: %v", on)
			other := digests(t, pinned, 1, 2, args...)
			require.Equal(t, c.deaf, alike(append(other, on...)), "another seed, with all pins")

			// The missing patch shows only in some runs.
			args = append(args, "-off", fmt.Sprint(c.pin))
			off := digests(t, pinned, 1, 1, args...)
			if !c.deaf && alike(append(off, digests(t, pinned, 1, 2, args...)...)) {
				return
			}
			for range 30 {
				if off = append(off, digests(t, pinned, 1, 1, args...)...); !alike(off) {
					return
				}
			}
			t.Errorf("without the pin 31 runs were equal, and depend on the seed")
		})
	}
}

func TestStall(t *testing.T) {
	pinned, plain := needChild(t)
	for name, path := range map[string]string{"pinned": pinned, "plain": plain} {
		for _, part := range []string{"stuck", "blocked"} {
			t.Run(name+"/"+part, func(t *testing.T) {
				c := runChild(t, path, 1, "-parts", part, "-stall", "400ms")
				require.Equal(t, ExitStalled, c.code, c.errs)
				require.Contains(t, c.errs, "virtual time has been stuck at 2000-01-01T00:00:00Z")
				require.Contains(t, c.errs, "main."+part, "the stack of the stalled goroutine")
			})
		}
	}
}

// A process that is suspended or starved of CPU time for longer than Stall continues, and produces
// the same output as without the pauses.
func TestAPauseIsNoStall(t *testing.T) {
	slowtest.Skip(t)
	pinned, _ := needChild(t)
	const stall = 2 * time.Second
	run := func(part string, pauses int, pause time.Duration) string {
		var out, errs bytes.Buffer
		cmd := exec.CommandContext(t.Context(), pinned, "-parts", part, "-stall", stall.String())
		cmd.Env, cmd.Stdout, cmd.Stderr = Env(1), &out, &errs
		require.NoError(t, cmd.Start())
		for range pauses {
			var status syscall.WaitStatus
			_, err := syscall.Wait4(cmd.Process.Pid, &status, syscall.WUNTRACED, nil)
			require.NoError(t, err)
			require.True(t, status.Stopped(), "it ended with %d", status.ExitStatus())
			time.Sleep(pause)
			require.NoError(t, cmd.Process.Signal(syscall.SIGCONT))
		}
		require.NoError(t, cmd.Wait(), &errs)
		require.Contains(t, out.String(), "digest: ")
		return out.String()
	}
	require.Equal(t, run("paused", 2, 0), run("paused", 2, stall*5/4))
	require.Equal(t, run("starved", 12, 0), run("starved", 12, stall/6))
}

func TestRunExitsAtTheVirtualTimeLimit(t *testing.T) {
	pinned, _ := needChild(t)
	c := runChild(t, pinned, 1, "-parts", "forever", "-limit", "1h")
	require.Equal(t, ExitOverran, c.code, c.errs)
	require.Contains(t, c.errs, "virtual time passed the limit of 1h0m0s")
	require.Contains(t, c.errs, "main.forever")
}

// Automatic garbage collection is off, so only Quiet bounds the memory.
func TestQuietBoundsMemory(t *testing.T) {
	pinned, _ := needChild(t)
	mib := func(args ...string) (n int) {
		c := runChild(t, pinned, 1, append(args, "-parts", "garbage")...)
		_, err := fmt.Sscanf(c.errs[strings.Index(c.errs, "sys "):], "sys %d MiB", &n)
		require.NoError(t, err, c.errs)
		return n
	}
	with, without := mib(), mib("-quiet=false")
	t.Logf("1 GiB of garbage: %d MiB with Quiet each virtual second, %d MiB without", with, without)
	require.Less(t, with, 128)
	require.Greater(t, without, 1000)
}

func TestShortcutsChangeNoResult(t *testing.T) {
	pinned, plain := needChild(t)
	require.Equal(t, digests(t, plain, 1, 1, "-parts=shortcuts"), digests(t, pinned, 1, 1, "-parts=shortcuts"))
}
