package recovercmd

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/keystore"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/node/config"
)

// An interrupted "starling restore KEYS" resumes when it is run again. It does not touch another
// swarm's keys.
func TestInterruptedRestoreResumes(t *testing.T) {
	t.Setenv("STARLING_HOME", "")
	t.Setenv("HOME", t.TempDir())
	t.Setenv("XDG_CONFIG_HOME", "")
	given, others := swarmdir.Dir(t.TempDir()), swarmdir.Dir(t.TempDir())
	for h, key := range map[swarmdir.Dir]string{given: "this", others: "that"} {
		require.NoError(t, keystore.Save(h, "operator", []byte(key)))
	}
	c := &cli.Env{}
	h, err := homeOf(c, given, "orchard")
	require.NoError(t, err)
	require.Equal(t, "orchard", filepath.Base(string(h)))
	require.NoError(t, keystore.Copy(h, given))
	again, err := homeOf(c, given, "orchard")
	require.NoError(t, err)
	require.Equal(t, h, again)
	again, err = homeOf(c, h, "orchard")
	require.NoError(t, err, "as the message of newHome advises")
	require.Equal(t, h, again)
	_, err = homeOf(c, others, "orchard")
	require.ErrorContains(t, err, "already exists")
	require.NoError(t, os.WriteFile(h.Path(swarmdir.OperatorFile), nil, 0o600))
	_, err = homeOf(c, given, "orchard")
	require.ErrorContains(t, err, "already exists", "that one is whole")
}

func TestEditsKeepTheOtherSettings(t *testing.T) {
	for _, text := range []string{
		"---\ndir: x\nname: a\nprofile: mesh\n",
		"---\ndir: x\nName: a\nprofile: 'mesh'\n...\n",
		"{dir: x, name: a, profile: mesh}",
	} {
		restored, err := restoreOptions{}.config(text, "s", "010")
		require.NoError(t, err)
		c, err := config.Parse([]byte(restored))
		require.NoError(t, err)
		require.Equal(t, &config.Config{Dir: "x", Name: "010", Profile: "mesh"}, c)

	}
}
