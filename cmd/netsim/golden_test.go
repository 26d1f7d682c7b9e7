package main

import (
	"bytes"
	"flag"
	"fmt"
	"io"
	"os"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/cpu"

	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/netsim"
)

var (
	update = flag.Bool("update", false, "write the golden transcript anew")
	strict = flag.Bool("strict", false, "compare the golden transcript event for event")
)

// goldenDemo is the expected transcript and report of the library's demo scenario.
const goldenDemo = "../../netsim/testdata/demo.golden"

// howLong matches the parts of a report that depend on the host rather than on the scenario and
// seed.
var howLong = regexp.MustCompile(` in [0-9.]+ s \([0-9.]+ x\)|\n  CPU time [^\n]*`)

// stages matches the rollout states in a transcript.
var stages = regexp.MustCompile(`rollout \d+ of \S+: \w+( back)?( in (wave \d+|\w+))?`)

// TestDemoMatchesGoldenTranscript runs the demo scenario in the exact build. Its rollouts must pass
// through the stages of the golden transcript, and with -strict every event must match. Any change to
// the nodes' behaviour or messages changes the transcript, so review the diff before updating it.
//
// Libraries select code paths by CPU features. The strict comparison is therefore skipped on a CPU
// whose features differ from those in the golden file.
func TestDemoMatchesGoldenTranscript(t *testing.T) {
	slowtest.Skip(t)
	if testing.Short() {
		t.Skip("builds this program with a pinned runtime")
	}
	want, err := os.ReadFile(goldenDemo)
	require.NoError(t, err)
	of := fmt.Sprintf("# %s %s/%s%s", runtime.Version(), runtime.GOOS, runtime.GOARCH, features())
	written, _, _ := strings.Cut(string(want), "\n")
	demo, err := open("demo", io.Discard)
	require.NoError(t, err)
	e := exactEngine(t)
	var notes []netsim.Note
	r, err := e.run(t.Context(), demo, runOptions{seed: demo.Seed, onNote: func(n netsim.Note) { notes = append(notes, n) }})
	require.NoError(t, err)
	require.True(t, r.Exact, "%v", r.Loose)

	got := []byte(of + "\n" + transcript(t, notes, r))
	if *update {
		require.NoError(t, os.WriteFile(goldenDemo, got, 0o644))
		return
	}
	require.Equal(t, stagePath(want), stagePath(got))
	switch {
	case !*strict:
		return
	case written != of:
		t.Logf("%s was written with %s; this is %s", goldenDemo, strings.TrimPrefix(written, "# "), strings.TrimPrefix(of, "# "))
		return
	}
	require.Equal(t, string(want), string(got), "the demo goes otherwise than before; if it should: go test ./cmd/netsim -run DemoMatchesGolden -update")
}

// features returns the names of the CPU features that libraries check.
func features() (list string) {
	x := cpu.X86
	for _, f := range []struct {
		name string
		has  bool
	}{
		{"aes", x.HasAES}, {"sse4.1", x.HasSSE41}, {"sse4.2", x.HasSSE42}, {"avx", x.HasAVX}, {"avx2", x.HasAVX2}, {"avx512", x.HasAVX512F},
		{"bmi1", x.HasBMI1}, {"bmi2", x.HasBMI2}, {"adx", x.HasADX}, {"erms", x.HasERMS}, {"fma", x.HasFMA}, {"popcnt", x.HasPOPCNT},
	} {
		if f.has {
			list += " " + f.name
		}
	}
	return list
}

// stagePath returns the stages that the rollouts passed through. It omits verification and
// rollback, which may end before an order shows them.
func stagePath(transcript []byte) []string {
	all := slices.DeleteFunc(stages.FindAllString(string(transcript), -1), func(s string) bool {
		return strings.Contains(s, ": rolling back in ") || strings.HasSuffix(s, ": running in verify")
	})
	return slices.Compact(all)
}

// transcript returns the notes in time order, followed by the report. It omits the robots' phases
// but includes the events of their programs.
func transcript(t *testing.T, notes []netsim.Note, r *netsim.Report) string {
	var b bytes.Buffer
	slices.SortStableFunc(notes, func(x, y netsim.Note) int { return int(x.At - y.At) })
	for _, n := range notes {
		if n.Kind != "phase" {
			fmt.Fprintf(&b, "%9.3fs %-12s %-13s %s\n", n.At.Seconds(), n.Machine, n.Kind, n.Text)
		}
	}
	b.WriteString("\n")
	require.NoError(t, netsim.Text(&b, []*netsim.Report{r}))
	return howLong.ReplaceAllString(b.String(), "")
}
