package daemon

import (
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

func TestCheckWarnsAboutHooksAndVariables(t *testing.T) {
	dir := t.TempDir()
	invite(t, dir, "orchard-3")
	hooks := filepath.Join(dir, "hooks")
	require.NoError(t, os.CopyFS(hooks, fstest.MapFS{
		"quiesce/10-park": {Mode: 0o755}, "quiesce/README": {}, "lib/common.sh": {Mode: 0o755},
		"halt/10-brake": {}, "preactivate/10-park": {Mode: 0o755}, "quiesce/land.sh": {Mode: 0o755},
	}))
	notes, err := Check(load(t, dir, "dir: state\njoin: invite.json\ncomponents: {app: {hooks: hooks, env: {A: '$STARLING_SLOT/bin:${PATH}', B: $STARLING_DATA, C: pa$word}}}\n"))
	require.NoError(t, err)
	at := "warning: components.app.hooks: " + hooks
	require.Equal(t, []string{
		at + "/halt/10-brake always fails: make it executable with chmod +x",
		at + "/preactivate/10-park never runs: its directory must be one of [precheck quiesce pre-activate health commit pre-revert post-revert halt]",
		at + "/quiesce/land.sh never runs: its name must start with two digits and a dash, as in 10-name",
		"warning: components.app.env.A: ${PATH} is not expanded, so the program receives it literally: replace it with its value",
	}, notes[1:])
}
