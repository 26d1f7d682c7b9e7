package cli

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/setup"
	"github.com/starling-swarm/starling/node/api"
)

// Systemd is queried even if the local service's socket was given explicitly with --addr.
func TestExplicitLocalSocketAlsoQueriesSystemd(t *testing.T) {
	bin := t.TempDir()
	t.Setenv("PATH", bin+string(os.PathListSeparator)+os.Getenv("PATH"))
	require.NoError(t, os.WriteFile(filepath.Join(bin, "systemctl"), []byte("#!/bin/sh\nprintf 'LoadState=loaded\\nActiveState=active\\nStatusText=the key is damaged → restore it\\n'\n"), 0o755))
	m := setup.Machine{Root: t.TempDir()}
	_, err := api.Dial(filepath.Join(bin, "none")).Status(t.Context())
	for addr, want := range map[string]string{
		"unix:" + m.Path(setup.StateDir) + "/api.sock": "starlingd.service is running, but cannot start the node yet: the key is damaged",
		"unix:/tmp/r07.sock":                           "cannot connect to the agent",
	} {
		p := (&Env{Addr: addr, Machine: m}).ExplainUnreachable(problem.Of(err))
		require.Contains(t, p.Reason, want)
	}
}

// A CI job works in an empty directory, which must not be blamed if the job reaches no member.
func TestOnlyAFailedConnectionToTheAgentIsExplained(t *testing.T) {
	c := &Env{Dir: t.TempDir()}
	_, err := api.Dial(filepath.Join(c.Dir, "none")).Status(t.Context())
	require.Contains(t, c.ExplainUnreachable(problem.Of(err)).Reason, "no swarm found")

	own := problem.Make(api.Unreachable, "add --peer HOST", "no member is reachable")
	require.Same(t, own, c.ExplainUnreachable(own))
}
