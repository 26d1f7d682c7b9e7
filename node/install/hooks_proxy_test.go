package install

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyHealthHooksRunWithoutAProxy(t *testing.T) {
	t.Setenv("http_proxy", "http://127.0.0.1:3128")
	h := Hooks{Dir: t.TempDir()}
	for point, test := range map[Point]string{Healthy: "-z", Committed: "-n"} {
		dir := filepath.Join(h.Dir, string(point))
		require.NoError(t, os.Mkdir(dir, 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(dir, "10-check"), []byte("#!/bin/sh\ntest "+test+` "$http_proxy"`), 0o755))
		require.NoError(t, h.Run(t.Context(), HookInput{Point: point}), point)
	}
}
