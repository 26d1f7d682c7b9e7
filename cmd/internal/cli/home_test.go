package cli

import (
	"io"
	"os"
	"os/user"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/cmd/internal/setup"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
)

func TestStrayFileIsNotADamagedSwarmDirectory(t *testing.T) {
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
	require.ErrorContains(t, err, "no swarm found in")
}

// A laptop that cannot write its counter file can still freeze updates.
func TestUnwritableCounterDoesNotBlockAFreeze(t *testing.T) {
	c := &Env{Err: io.Discard, Dir: filepath.Join(t.TempDir(), "gone")}
	n, err := c.NewOperator(nil).Keys.NextCounter("halt", 0)
	require.NoError(t, err)
	require.NotZero(t, n)
}

func TestOnlyRootChangesServices(t *testing.T) {
	err := setup.Machine{Root: t.TempDir(), UID: 1000}.CheckCanChange(quoteCommandLine([]string{"join", "my invite.json", "--service"}))
	require.ErrorContains(t, err, "requires root; next: sudo starling join 'my invite.json' --service")
}

// A systemd timer has no $HOME, and a service's user may be unable to read its home directory.
func TestTheServiceIsFoundWithoutAHomeDirectory(t *testing.T) {
	m := setup.Machine{Root: t.TempDir()}
	file := m.Path(setup.ConfigFile)
	require.NoError(t, os.MkdirAll(filepath.Dir(file), 0o755))
	require.NoError(t, os.WriteFile(file, nil, 0o644))
	t.Setenv("STARLING_HOME", "")
	for _, env := range [][2]string{{os.DevNull, ""}, {"", "relative"}} {
		t.Setenv("HOME", env[0])
		t.Setenv("XDG_CONFIG_HOME", env[1])
		h, err := (&Env{Machine: m}).Home()
		require.NoError(t, err, env)
		require.Equal(t, swarmdir.Dir(filepath.Dir(file)), h)
	}
}

func TestWithoutHOMETheUserDatabaseNamesTheHomeDirectory(t *testing.T) {
	u, err := user.Current()
	if err != nil || u.HomeDir == "" {
		t.Skip("this user has no home directory")
	}
	t.Setenv("STARLING_HOME", "")
	t.Setenv("XDG_CONFIG_HOME", "")
	t.Setenv("HOME", u.HomeDir)
	inShell, err := (&Env{}).HomeFor("orchard")
	require.NoError(t, err)
	t.Setenv("HOME", "")
	inTimer, err := (&Env{}).HomeFor("orchard")
	require.NoError(t, err)
	require.Equal(t, inShell, inTimer)
}
