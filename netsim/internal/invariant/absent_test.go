package invariant

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWaitingForAnOfflineRobotIsDetected(t *testing.T) {
	absent, next := rolloutRobot{absent: true, opened: true}, rolloutRobot{present: true}
	runs := rolloutRobot{present: true, opened: true, runs: true}
	for name, c := range map[string]struct {
		robots []rolloutRobot
		waits  bool
	}{
		"only for who is absent":                   {[]rolloutRobot{absent, runs, next}, true},
		"nobody is left who could go on":           {[]rolloutRobot{absent, runs}, false},
		"nobody is absent":                         {[]rolloutRobot{runs, next}, false},
		"also for one on its way":                  {[]rolloutRobot{absent, next, {present: true, opened: true}}, false},
		"also for one that was switched off since": {[]rolloutRobot{absent, next, {opened: true, runs: true}}, false},
		"those whose turn it is not are off too":   {[]rolloutRobot{absent, next, {}}, true},
	} {
		require.Equal(t, c.waits, waitsForAbsent(c.robots), name)
	}
}
