package install

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node/update"
)

func TestDataComponentSwitchesAndReloads(t *testing.T) {
	root := t.TempDir()
	told, refuses := filepath.Join(root, "told"), filepath.Join(root, "refuses")
	d, err := NewData(DataConfig{Root: root, Component: "models", Reload: []string{"sh", "-c", `
		cat "$STARLING_SLOT/model" >> "$0"
		grep -qs "$(cat "$STARLING_SLOT/model")" "$1" && { echo "cannot read it" >&2; exit $(cat "$1.code"); }
		exit 0`, told, refuses}})
	require.NoError(t, err)
	slot := func(s update.Slot, model string) Payload {
		require.NoError(t, os.WriteFile(filepath.Join(d.SlotDir(s), "model"), []byte(model+"\n"), 0o644))
		return Payload{Slot: s}
	}
	current := func() string {
		data, err := os.ReadFile(filepath.Join(root, "models", "current", "model"))
		require.NoError(t, err)
		return string(data)
	}
	heard := func() string {
		data, err := os.ReadFile(told)
		require.NoError(t, err)
		require.NoError(t, os.Remove(told))
		return string(data)
	}
	f, err := d.Find(t.Context())
	require.NoError(t, err)
	require.False(t, f.Running)

	one := slot(update.A, "one")
	require.NoError(t, d.Install(t.Context(), one))
	require.NoError(t, d.Activate(t.Context(), one, false))
	require.Equal(t, "one\n", current())
	require.Equal(t, "one\n", heard())
	require.NoError(t, d.Commit(t.Context(), one))
	f, err = d.Find(t.Context())
	require.NoError(t, err)
	require.Equal(t, Found{Linked: true, Marked: true, Running: true}, f)

	for code, wants := range map[string]error{"21": ErrLater, "22": ErrUnsafe, "3": nil} {
		require.NoError(t, os.WriteFile(refuses, []byte("two\n"), 0o644))
		require.NoError(t, os.WriteFile(refuses+".code", []byte(code), 0o644))
		err = d.Activate(t.Context(), slot(update.B, "two"), false)
		require.ErrorContains(t, err, "cannot read it")
		if wants != nil {
			require.ErrorIs(t, err, wants)
		}
		require.Equal(t, "one\n", current(), "who cannot use it keeps what it had")
		require.Equal(t, "two\none\n", heard())
	}
	require.NoError(t, os.Remove(refuses))
	require.NoError(t, d.Activate(t.Context(), Payload{Slot: update.B}, false))
	require.Equal(t, "two\n", current())
}
