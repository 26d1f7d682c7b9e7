package freezecmd

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A robot that has missed an unfreeze must not choose a freeze with a lower counter.
func TestUSBFreezeCounterExceedsMissedUnfreezes(t *testing.T) {
	now, path := time.Date(2027, 3, 1, 12, 0, 0, 0, time.UTC), filepath.Join(t.TempDir(), "stick")
	s := &Stick{Until: now.AddDate(0, 6, 0)}
	require.EqualValues(t, now.UnixNano(), s.missedCounter(path, now))
	require.Zero(t, s.missedCounter(path, now.AddDate(70, 0, 0)), "a wrong clock uses nothing up")
	used := now.Add(time.Hour).UnixNano()
	require.NoError(t, os.WriteFile(path+usedSuffix, fmt.Appendln(nil, used), 0o644))
	require.EqualValues(t, used, s.missedCounter(path, now))
	require.EqualValues(t, used, s.missedCounter(path, time.Unix(0, 0)))
}
