package main_test

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node"
)

// Released robots ignore a recorded package that they lack, and defer a release that declares one.
func TestReleasedSwarmAndSystemPackages(t *testing.T) {
	released := build(os.Getenv(releasedEnv))
	if released == "" {
		t.Skipf("%s names no folder with the released starling and starlingd: bash .ci/promise/check builds them and runs this", releasedEnv)
	}
	t.Parallel()
	todays := buildToday(t)
	s := newMixed(t, released)
	require.NoError(t, os.WriteFile(s.path("packages.txt"), []byte("libdatum1 9.3.0-1\n"), 0o644))
	start := func(version, attributes string) {
		s.source(version)
		require.NoError(t, os.WriteFile(s.path(version, "package.xml"), []byte("<package><depend"+attributes+">libdatum1</depend></package>"), 0o644))
		star := s.path(version + ".star")
		s.cli(todays, "release", "build", s.path(version), "--version", version, "--packages-from", s.path("packages.txt"), "-o", star)
		s.cli(todays, "release", "sign", star)
		s.cli(todays, "release", "import", star)
		s.cli(todays, "rollout", "start", version, "--yes", "--soak", "1s", "--exposure", "1s", "--wave-soak", "0s", "--final-soak", "0s",
			"--min-healthy", "1s", "--waves", "100%", "--batch", "50%", "--prefetch", "all")
	}
	start("1.1", "")
	s.cli(todays, "rollout", "wait", "--for", "done")
	s.version = "1.1"
	s.settle()

	start("1.2", ` version_gte="9.3"`)
	for _, r := range s.robots {
		r.until("defers the release", func(st *node.Status) bool {
			return len(st.Here) > 0 && strings.Contains(st.Here[0].Reason, "newer-starling.packages")
		})
		require.Equal(t, "1.1", r.starts()[len(r.starts())-1], r.name)
	}
}
