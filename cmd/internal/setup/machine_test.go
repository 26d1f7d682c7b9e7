package setup

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node/api"
)

func TestWhyUnreachableExplainsTheServiceState(t *testing.T) {
	bin := t.TempDir()
	t.Setenv("PATH", bin+string(os.PathListSeparator)+os.Getenv("PATH"))
	joining := t.TempDir() // a robot on which join --service did not complete
	require.NoError(t, os.MkdirAll(filepath.Dir(joining+ConfigFile), 0o755))
	require.NoError(t, os.WriteFile(joining+ConfigFile, nil, 0o644))
	for name, c := range map[string]struct{ says, reason, next string }{
		"stopped":     {"LoadState=loaded\nActiveState=failed\nStatusText=\n", "the node is not running: starlingd.service is failed", "sudo systemctl start starlingd.service"},
		"off at boot": {"LoadState=loaded\nActiveState=inactive\nUnitFileState=disabled\nStatusText=\n", "the node is not running: starlingd.service is inactive", "sudo systemctl enable --now starlingd.service"},
		"waits":       {"LoadState=loaded\nActiveState=active\nStatusText=the port is taken (:7946) → stop it\n", "starlingd.service is running, but cannot start the node yet: the port is taken (:7946)", "stop it"},
		"refused":     {"LoadState=loaded\nActiveState=active\nStatusText=[join_refused] no → get an invite\n", "starlingd.service is running, but cannot start the node yet: no", "get an invite; then run on this robot: sudo starling join INVITE --service"},
		"not there":   {"LoadState=not-found\nActiveState=inactive\nStatusText=\n", "the node is not running: starlingd.service is not installed", "sudo starling join INVITE --service"},
		"masked":      {"LoadState=masked\nActiveState=inactive\nStatusText=\n", "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			require.NoError(t, os.WriteFile(filepath.Join(bin, "systemctl"), []byte("#!/bin/sh\ncat <<'E'\n"+c.says+"E\n"), 0o755))
			p := Machine{Root: joining}.WhyUnreachable(t.Context())
			if c.reason == "" {
				require.Nil(t, p)
				return
			}
			require.Equal(t, api.Unreachable, p.Code)
			require.Equal(t, c.reason, p.Reason)
			require.Equal(t, c.next, p.Next)
		})
	}
}

func TestStartReportsATimeoutAsOne(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	require.Equal(t, api.TimedOut, api.ProblemOf(Machine{}.Start(ctx)).Code)
}
