package setup

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestWatchdogTimeoutStaysWithinTheDevicesLimit(t *testing.T) {
	for name, c := range map[string]struct {
		sysfs    map[string]string
		accepted time.Duration
		refusal  string // of a timeout of one minute
	}{
		"Raspberry Pi":           {map[string]string{"max_timeout": "15\n", "timeout": "15\n"}, 15 * time.Second, "accepts at most 15s"},
		"extended by a kernel":   {map[string]string{"max_timeout": "0\n", "timeout": "15\n"}, time.Hour, ""},
		"no sysfs":               {nil, 15 * time.Second, "does not report its limit"},
		"only a timeout":         {map[string]string{"timeout": "30\n"}, 30 * time.Second, "does not report its limit"},
		"limit below any use":    {map[string]string{"max_timeout": "8\n"}, 0, "only busy"},
		"minimum of two minutes": {map[string]string{"min_timeout": "120\n", "max_timeout": "600\n"}, 2 * time.Minute, "at least 2m"},
	} {
		m := Machine{Root: t.TempDir()}
		require.NoError(t, os.MkdirAll(m.Path(watchdogDevice), 0o755))
		require.NoError(t, os.MkdirAll(m.Path(watchdogInfo), 0o755))
		for file, text := range c.sysfs {
			require.NoError(t, os.WriteFile(filepath.Join(m.Path(watchdogInfo), file), []byte(text), 0o644))
		}
		require.NoError(t, m.CheckWatchdog(c.accepted), name)
		if c.refusal != "" {
			require.ErrorContains(t, m.CheckWatchdog(time.Minute), c.refusal, name)
		}
	}
}
