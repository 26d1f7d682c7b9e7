package crashlog

import (
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node/internal/machine/statedir"
)

// TestMain acts as a node that ends in a given way.
func TestMain(m *testing.M) {
	end := os.Getenv("CRASHLOG_END")
	if end == "" {
		os.Exit(m.Run())
	}
	var r Recorder
	if err := r.Start(statedir.Dir(os.Args[1]), true); err != nil {
		os.Exit(9)
	}
	switch end {
	case "panic":
		panic("out of range")
	case "kill":
		_ = syscall.Kill(os.Getpid(), syscall.SIGKILL) // the test fails otherwise
	}
	if r.Stop() != nil {
		os.Exit(9)
	}
}

func TestTheNextStartRecordsACrash(t *testing.T) {
	for name, c := range map[string]struct {
		end     string
		managed bool
		reboot  bool
		trace   string
	}{
		"clean exit":             {end: "exit", managed: true},
		"panic":                  {end: "panic", trace: "panic: out of range"},
		"panic, then a reboot":   {end: "panic", reboot: true, trace: "crashlog_test.go"},
		"killed as a service":    {end: "kill", managed: true, trace: "out of memory"},
		"killed from a terminal": {end: "kill"},
		"power cut":              {end: "kill", managed: true, reboot: true},
	} {
		t.Run(name, func(t *testing.T) {
			dir := statedir.Dir(t.TempDir())
			node := exec.Command(os.Args[0], string(dir))
			node.Env = append(os.Environ(), "CRASHLOG_END="+c.end)
			require.Equal(t, c.end == "exit", node.Run() == nil)
			if c.reboot {
				data, err := os.ReadFile(dir.Path(outputFile))
				require.NoError(t, err)
				require.NoError(t, os.WriteFile(dir.Path(outputFile), append([]byte("earlier-"), data...), 0o600))
			}

			var r, second Recorder
			require.NoError(t, r.Start(dir, c.managed))
			require.NoError(t, second.Start(dir, true), "a second process must not take the first for a crash")
			require.NoError(t, r.Stop())
			if c.trace == "" {
				require.Empty(t, Load(dir))
				return
			}
			require.Equal(t, 1, Load(dir).Recent(time.Now()))
			require.Zero(t, Load(dir).Recent(time.Now().Add(Window+time.Minute)))
			trace, err := os.ReadFile(dir.Path(TraceFile))
			require.NoError(t, err)
			require.Contains(t, string(trace), c.trace)
		})
	}
}
