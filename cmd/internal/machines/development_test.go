//go:build linux

package machines

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// TestDevelopmentSwarm goes from the installation to a first change with four commands. It then ships
// changes without a terminal, so that any prompt would fail. It prints the time from each edit until
// the last robot has started the change.
func TestDevelopmentSwarm(t *testing.T) {
	s := newSwarm(New(t), 3)
	t.Parallel()
	s.Boot(s.all()...)
	s.foundOnOneTerminal("starling init lab --development")
	s.Until(time.Minute, "all robots are online", s.whole)
	for change := 1; change <= 4; change++ {
		began, version := time.Now(), fmt.Sprint("dev.", change)
		s.laptop.Run(fmt.Sprintf("mkdir -p build && printf '#!/bin/sh\\necho change %d\\nexec sleep infinity\\n' >build/run && chmod +x build/run", change))
		s.laptop.Run("starling ship ./build")
		ended, last := time.Since(began), time.Duration(0)
		for _, r := range s.robots {
			require.NoError(t, runs(r, version))
			output, err := os.Stat(r.Path("/var/lib/starling/slots/app/log"))
			require.NoError(t, err)
			require.True(t, output.ModTime().After(began), "%s has not started %s", r.Name, version)
			last = max(last, output.ModTime().Sub(began))
		}
		t.Logf("%s runs on all robots after %.1f s, and ship has ended after %.1f s", version, last.Seconds(), ended.Seconds())
	}
}
