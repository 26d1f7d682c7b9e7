package drivercheck

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node/update"
)

// TestRunningProgramsAreDetectedPerSlot tests the process monitoring that the clauses rely on. The
// clauses themselves are tested with good and bad scripts in testdata/script/driver.txtar of
// cmd/starling.

func TestRunningProgramsAreDetectedPerSlot(t *testing.T) {
	p, err := newPrograms(filepath.Join(t.TempDir(), "it's here"))
	require.NoError(t, err)
	start := func(s update.Slot) *exec.Cmd {
		dir := filepath.Join(filepath.Dir(p.dir), "release-"+s.String())
		if _, err := os.Stat(dir); err != nil {
			_, err = p.write(s)
			require.NoError(t, err)
		}
		cmd := exec.CommandContext(t.Context(), filepath.Join(dir, "run"))
		require.NoError(t, cmd.Start())
		return cmd
	}
	objects := func(to string, f func() error) {
		t.Helper()
		p.settle = 50 * time.Millisecond // the failure is permanent, so do not wait long
		require.ErrorContains(t, f(), to)
		p.settle = settle
	}
	require.NoError(t, p.awaitNone(t.Context()))
	a := start(update.A)
	require.NoError(t, p.awaitOnly(t.Context(), update.A))
	objects("its program is not running", func() error { return p.awaitOnly(t.Context(), update.B) })
	objects("programs are still running (1)", func() error { return p.awaitNone(t.Context()) })

	again := start(update.A)
	require.NoError(t, p.until(t.Context(), func() (bool, error) {
		all, err := p.running(update.A)
		return len(all) == 2, err
	}))
	objects("has 2 running instances", func() error { return p.awaitOnly(t.Context(), update.A) })
	require.NoError(t, again.Process.Kill())
	require.Error(t, again.Wait())
	require.NoError(t, p.awaitOnly(t.Context(), update.A), "a killed program is gone, though its pipe is there")

	b := start(update.B)
	require.NoError(t, p.until(t.Context(), func() (bool, error) {
		all, err := p.running(update.B)
		return len(all) == 1, err
	}))
	objects("the program in slot a has not exited", func() error { return p.awaitOnly(t.Context(), update.B) })
	require.NoError(t, p.end(t.Context()))
	require.NoError(t, a.Wait(), "it ends by itself when it is told to")
	require.NoError(t, b.Wait())
}

func TestDamagedImagesAreRewritten(t *testing.T) {
	from, dir := t.TempDir(), filepath.Join(t.TempDir(), "a")
	require.NoError(t, os.WriteFile(filepath.Join(from, "run"), []byte("#!/bin/sh\n"), 0o755))
	i := images{dir: t.TempDir()}
	defer i.close()
	require.NoError(t, i.open(t.Context(), update.A, from))
	require.Equal(t, []string{"run"}, i.of[update.A].run)
	for _, spoil := range []func(string) error{clearDir, truncateFiles, clearDir} {
		require.NoError(t, i.write(t.Context(), update.A, dir))
		text, err := os.ReadFile(filepath.Join(dir, "run"))
		require.NoError(t, err)
		require.Equal(t, "#!/bin/sh\n", string(text))
		require.NoError(t, spoil(dir))
		text, _ = os.ReadFile(filepath.Join(dir, "run")) // the file may not exist
		require.Empty(t, text)
	}
}
