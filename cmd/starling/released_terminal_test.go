package main_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// A terminal runs the operator's commands of the current build against a mixed swarm. Its working
// directory holds the sources, the invites and the plan.
type terminal struct {
	*mixed
	todays build
}

// twoComponents is the configuration of a robot with the components app and maps.
const twoComponents = releasedConfig + "  maps: {grace: 1s, min_healthy: 1s, healthy_deadline: 60s}\n"

// quick is a plan that takes seconds.
const quick = `soak: 1s
robot-hours: 1s
wave-soak: 0s
final-soak: 0s
min-healthy: 1s
waves: 100%
batch: 50%
`

// newTerminal creates a swarm of four robots in which only the leader runs the released build. Only
// r4 has the label site=south.
func newTerminal(t *testing.T, released build) *terminal {
	todays := buildToday(t)
	s := &terminal{found(t, todays), todays}
	s.config = twoComponents
	require.NoError(t, os.WriteFile(s.path("quick.yaml"), []byte(quick), 0o600))
	s.types(0, "starling ship ./1.0 --version 1.0 --component maps --yes")
	s.types(0, "starling invite --uses 3 --label site=north -o north.json")
	s.types(0, "starling invite --label site=south -o south.json")
	for _, name := range []string{"r1", "r2", "r3"} {
		s.join(released, name, s.path("north.json"))
	}
	s.join(released, "r4", s.path("south.json"))
	s.settle()
	s.arrange(released, todays)
	return s
}

// types runs a command line in a shell and returns its combined output. The command must exit with
// code.
func (s *terminal) types(code int, format string, args ...any) string {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	line := fmt.Sprintf(format, args...)
	cmd := exec.CommandContext(ctx, "sh", "-c", line)
	cmd.Dir = s.dir
	cmd.WaitDelay = patience // the timeout ends only the shell, and its child keeps the output open
	cmd.Env = append(append(os.Environ(), s.env()...), "PATH="+string(s.todays)+string(os.PathListSeparator)+os.Getenv("PATH"))
	out, err := cmd.CombinedOutput()
	s.t.Logf("$ %s\n%s", line, out)
	if _, ok := errors.AsType[*exec.ExitError](err); !ok {
		require.NoError(s.t, err, line)
	}
	require.Equal(s.t, code, cmd.ProcessState.ExitCode(), "%s\n%s", line, out)
	return string(out)
}

// refuses runs a command line that the swarm must reject. The output must contain words, and
// nothing may be signed, built or started.
func (s *terminal) refuses(line string, words ...string) {
	s.t.Helper()
	knew, had := s.operator.remembers(), s.files()
	out := s.types(9, "%s", line)
	for _, w := range words {
		require.Contains(s.t, out, w)
	}
	require.Equal(s.t, knew, s.operator.remembers(), line)
	require.Equal(s.t, had, s.files(), line)
}

// files returns the digests of the operator's files by path, excluding the node's state.
func (s *terminal) files() map[string]string {
	s.t.Helper()
	out, home := map[string]string{}, s.path("home")
	require.NoError(s.t, filepath.WalkDir(home, func(path string, e fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case path == filepath.Join(home, "node"):
			return fs.SkipDir
		case e.IsDir():
			return nil
		}
		data, err := os.ReadFile(path)
		out[path] = manifest.Sum(data).String()
		return err
	}))
	return out
}

// last returns the version that each robot started most recently, by name.
func (s *terminal) last() map[string]string {
	s.t.Helper()
	out := map[string]string{}
	for _, r := range s.robots {
		all := r.started()
		out[r.name] = all[len(all)-1]
	}
	return out
}

// first returns the robot whose most recent application start is the earliest.
func (s *terminal) first() string {
	s.t.Helper()
	var first fs.FileInfo
	var name string
	for _, r := range s.robots {
		info, err := os.Stat(filepath.Join(r.data, "starts"))
		require.NoError(s.t, err)
		if first == nil || info.ModTime().Before(first.ModTime()) {
			first, name = info, r.name
		}
	}
	return name
}
