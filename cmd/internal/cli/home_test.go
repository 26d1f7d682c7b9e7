package cli

import (
	"io"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/cmd/internal/setup"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
)

func TestAFileAmongTheSwarmsIsNoDamagedOne(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("XDG_CONFIG_HOME counts on Linux")
	}
	t.Setenv("STARLING_HOME", "")
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	base, err := swarmdir.Base()
	require.NoError(t, err)
	require.NoError(t, os.MkdirAll(base, 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(base, "builder.key"), nil, 0o600))
	m := setup.Machine{Root: t.TempDir()}
	_, err = (&Env{Machine: m}).Home()
	require.ErrorContains(t, err, "no swarm in")
}

// A laptop that cannot write its counter file can still freeze updates.
func TestCounterThatCannotBeKeptStopsNobody(t *testing.T) {
	c := &Env{Err: io.Discard, Dir: filepath.Join(t.TempDir(), "gone")}
	n, err := c.NewOperator(nil).Keys.NextCounter("halt", 0)
	require.NoError(t, err)
	require.NotZero(t, n)
}

func TestOnlyRootChangesServices(t *testing.T) {
	err := setup.Machine{Root: t.TempDir(), UID: 1000}.CheckCanChange(quoteCommandLine([]string{"join", "my invite.json", "--service"}))
	require.ErrorContains(t, err, "only root may; next: sudo starling join 'my invite.json' --service")
}
