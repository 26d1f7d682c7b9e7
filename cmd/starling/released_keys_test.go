package main_test

import (
	"os"
	"testing"

	"github.com/starling-swarm/starling/node"
)

// All robots run the released version, which may not support key rotation. They still accept the
// new keys, and can read their stored state after a restart.
func TestReleasedSwarmFollowsARotation(t *testing.T) {
	released := build(os.Getenv(releasedEnv))
	if released == "" {
		t.Skipf("%s names no folder with the released starling and starlingd: bash .ci/promise/check builds them and runs this", releasedEnv)
	}
	t.Parallel()
	s := newTerminal(t, released)
	s.restart(released, s.robots...)
	s.settle()
	s.types(0, "starling key rotate operator owner --yes")
	anew := func(st *node.Status) bool { return st.Order != nil && st.Order.Generation == 2 }
	for _, r := range s.robots {
		r.until("has the new start", anew)
	}
	s.restart(released, s.robots[0])
	s.robots[0].until("still has it", anew)
	s.source("1.1")
	s.types(0, "starling ship ./1.1 --version 1.1 --plan quick.yaml --yes")
	s.version = "1.1"
	s.settle()
}
