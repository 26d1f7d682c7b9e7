//go:build linux

package machines

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// TestMisbehavingProgramsAreRolledBackCleanly ships programs that damage their environment, and
// prints the outcome for each. In the end, the previous program must be running and nothing of the
// others may remain.
func TestMisbehavingProgramsAreRolledBackCleanly(t *testing.T) {
	s := newSwarm(New(t), 1)
	t.Parallel()
	s.Boot(s.all()...)
	s.found()
	s.ship("1.0", "--quick")
	s.laptop.Type("starling bootstrap --voters 1")
	r := s.robots[0]
	s.arrives("1.0")
	require.Contains(t, r.Run("cat /proc/$(pgrep --full '^sleep infinity 1.0')/cgroup"), "/starling-app-", "it has a cgroup of its own")

	flood := "3G"
	if testing.Short() {
		flood = "200M"
	}
	for i, x := range []struct{ what, run, flags string }{
		{"forks away", "setsid sleep infinity 1.1 & exit 0", ""},
		{"kills the daemon, again and again", "while :; do pkill -KILL starlingd; sleep 1; done", ""},
		// The trial must outlast the writing, which takes minutes on a busy machine.
		{"fills the disk with its log, and ends", "head -c " + flood + " /dev/zero | tr '\\0' '\\n'; exit 1", " --min-healthy 170s"},
	} {
		version := fmt.Sprintf("1.%d", i+1)
		s.laptop.Run("mkdir -p build && cat >build/run <<'END' && chmod +x build/run\n#!/bin/sh\n" + x.run + "\nEND")
		began := time.Now()
		s.shipBy("starling ship ./build --version " + version + " --quick --detach" + x.flags)
		s.Until(5*time.Minute, "the robot is back from a program that "+x.what, func() error {
			st, err := status(s.laptop)
			if err != nil {
				return err
			}
			if ro := st.Rollout; ro == nil || ro.Release.Version != version || ro.Status != "reverted" {
				return errors.New(st.Summary)
			}
			if err := runs(r, "1.0"); err != nil && !strings.Contains(err.Error(), "reverted") {
				return err
			}
			left, err := r.Try("pgrep --list-full --full '^(sleep infinity|head -c|/bin/sh /.*/run)'")
			if err != nil || strings.Count(left, "\n") != 1 || !strings.Contains(left, " 1.0") {
				return fmt.Errorf("there run: %s (%v)", left, err)
			}
			return nil
		})
		why, err := status(s.laptop)
		require.NoError(t, err)
		t.Logf("a program that %s: back after %s: %s", x.what, time.Since(began).Round(time.Second), why.Rollout.Reason)
	}
}
