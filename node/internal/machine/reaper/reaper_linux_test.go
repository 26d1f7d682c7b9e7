package reaper

import (
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

func TestOrphansAreReapedAndChildrenKeepTheirStatus(t *testing.T) {
	require.NoError(t, unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)) // like process 1
	go Run(t.Context(), time.Second)
	out, err := exec.Command("sh", "-c", "sleep 0.1 >/dev/null 2>&1 & echo $!; exit 3").Output()
	require.EqualError(t, err, "exit status 3")
	require.Eventually(t, func() bool {
		_, err := os.Stat("/proc/" + strings.TrimSpace(string(out)))
		return err != nil
	}, time.Minute, 10*time.Millisecond)
}
