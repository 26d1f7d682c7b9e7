package main_test

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node"
)

// A robot that cannot read an image's manifest defers the release, reports the reason and stays
// healthy. It installs the next release that it can read. Robots with a later version install both.
func TestReleasedSwarmDefersNamesWithABackslash(t *testing.T) {
	released := build(os.Getenv(releasedEnv))
	if released == "" {
		t.Skipf("%s names no folder with the released starling and starlingd: bash .ci/promise/check builds them and runs this", releasedEnv)
	}
	t.Parallel()
	s := newTerminal(t, released)
	old := s.leader()
	canary := s.robots[slices.IndexFunc(s.robots, func(r *machine) bool { return r != old })]

	s.source("1.1")
	require.NoError(t, os.WriteFile(s.path("1.1", `system-systemd\x2dcryptsetup.slice`), []byte("[Slice]\n"), 0o644))
	s.types(0, "starling ship ./1.1 --version 1.1 --plan quick.yaml --canary %s --yes --detach", canary.name)
	for _, r := range s.robots {
		if r != old {
			r.until("runs 1.1", runs("app", "1.1"))
		}
	}
	if !old.runsFirstRelease() {
		old.until("runs 1.1", runs("app", "1.1"))
		return
	}
	old.until("puts 1.1 off", func(st *node.Status) bool {
		return slices.ContainsFunc(st.Here, func(c node.ComponentView) bool {
			return c.Name == "app" && c.Running != nil && c.Running.Version == "1.0" && c.Result == "deferred" && strings.Contains(c.Reason, manifest.BackslashRequirement)
		})
	})
	s.operator.until("sees the end of the rollout, without that robot", func(st *node.Status) bool {
		return st.Rollout != nil && st.Rollout.Status == "done" && slices.Equal(st.Rollout.Missing, []string{old.name})
	})
	require.Equal(t, []string{"1.0"}, old.starts())

	s.source("1.2")
	s.types(0, "starling ship ./1.2 --version 1.2 --plan quick.yaml --canary %s --yes", canary.name)
	s.version = "1.2"
	s.settle()
	require.Equal(t, []string{"1.0", "1.2"}, old.starts())
}
