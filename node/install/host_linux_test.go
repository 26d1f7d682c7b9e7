package install

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/update"
)

// mounted returns a directory on a new file system that all users can reach, and a function that
// changes its mount flags.
func mounted(t *testing.T, options string) (dir string, remount func(flags uintptr)) {
	dir, err := os.MkdirTemp("/tmp", "starling-host")
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, os.Remove(dir)) })
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, options); err != nil {
		t.Skip("cannot mount a file system: ", err)
	}
	t.Cleanup(func() { require.NoError(t, syscall.Unmount(dir, syscall.MNT_DETACH)) })
	return dir, func(flags uintptr) { require.NoError(t, syscall.Mount("", dir, "", syscall.MS_REMOUNT|flags, "")) }
}

func requireDeferred(t *testing.T, err error, cause string) {
	t.Helper()
	require.ErrorIs(t, err, ErrLater)
	require.ErrorContains(t, err, cause)
}

func TestProgramWithUserUnderStrictUmask(t *testing.T) {
	disk, _ := mounted(t, "mode=755")
	r := robot{t: t, root: filepath.Join(disk, "node", "slots")}
	umask := syscall.Umask(0o077) // parallel tests start only after this test has ended
	d := r.driver()
	syscall.Umask(umask)
	p := r.write(update.A, `mkdir "$HOME/.ros" && `+ready)
	r.writeSettings(update.A, manifest.Settings{User: "nobody", Probes: []manifest.Probe{{Name: "ros", Exec: []string{"sh", "-c", `: >"$HOME/.ros/probe"`}}}})
	require.NoError(t, d.Install(bounded(t), p))
	require.NoError(t, d.Activate(bounded(t), p, false))
	pid := r.up()
	require.NoError(t, d.Watches()[0].Prober.Probe(bounded(t)))

	require.NoError(t, os.Chmod(disk, 0o750))
	requireDeferred(t, d.Install(bounded(t), p), "sudo chmod o+x "+disk)
	requireDeferred(t, d.Activate(bounded(t), p, false), "user nobody cannot enter")
	require.True(t, running(pid))
}

func TestNoExecMountDefersTheUpdate(t *testing.T) {
	disk, remount := mounted(t, "")
	r := robot{t: t, root: disk}
	d := r.driver()
	p := r.write(update.A, ready)
	remount(syscall.MS_NOEXEC)
	requireDeferred(t, d.Install(bounded(t), p), "noexec")
	requireDeferred(t, d.Activate(bounded(t), p, false), "noexec")
	requireDeferred(t, newSystemd(t).driver(disk).Install(bounded(t), p), "noexec")
	p.Run = []string{"sh", "-c", "./run"}
	requireDeferred(t, d.Install(bounded(t), p), "noexec")

	p.Run = []string{"sh", "run"}
	require.NoError(t, d.Install(bounded(t), p), "an interpreter only reads its script")
	require.NoError(t, d.Activate(bounded(t), p, false))
	r.up()
}

func TestProgramKeepsRunningIfTheLinkCannotMove(t *testing.T) {
	disk, _ := mounted(t, "nr_inodes=60")
	r := robot{t: t, root: disk}
	d := r.driver()
	require.NoError(t, d.Activate(bounded(t), r.write(update.A, ready), false))
	pid, next := r.up(), r.write(update.B, ready)
	for i := 0; os.WriteFile(filepath.Join(d.cfg.Data, strconv.Itoa(i)), nil, 0o600) == nil; i++ {
	}
	requireDeferred(t, d.Activate(bounded(t), next, false), "out of inodes")
	require.True(t, running(pid))
}

func TestFilesWithEnvironmentValuesArePrivate(t *testing.T) {
	h := newFakeHost(t, "docker")
	in := func(name string) string { return filepath.Join(h.root, "app", name) }
	p := h.release(update.A, "nav: {IMAGE, env_file: [nav.env, conf/shared.env], volumes: ['./conf:/conf']}")
	require.NoError(t, os.Mkdir(in("a/conf"), 0o755))
	h.writeSettings(update.A, manifest.Settings{Env: map[string]string{"TOKEN": "secret"}})
	private := []string{"a/" + manifest.SettingsFile, "a/compose.yaml", "a/starling-release.yaml", "a/.env", "a/nav.env", "environment"}
	for _, name := range append(private[2:], "a/conf/shared.env") {
		require.NoError(t, os.WriteFile(in(name), []byte("A=1\n"), 0o644))
	}
	check := func(names []string, want os.FileMode) {
		t.Helper()
		for _, name := range names {
			info, err := os.Stat(in(name))
			require.NoError(t, err)
			require.Equal(t, want, info.Mode(), name)
			require.NoError(t, os.Chmod(in(name), 0o644))
		}
	}
	require.NoError(t, h.d.Install(bounded(t), p))
	check(private[:5], 0o600)

	_, err := h.d.Find(bounded(t)) // as after an update of Starling
	require.NoError(t, err)
	check(private, 0o600)
	check([]string{"a/conf/shared.env"}, 0o644)

	require.NoError(t, newSystemd(t).driver(h.root).Activate(bounded(t), p, false))
	check([]string{"environment"}, 0o600)
}

func TestOutputIsUnbufferedAndStartsOnANewLine(t *testing.T) {
	t.Setenv("PYTHONUNBUFFERED", "") // restores the variable after the test
	require.NoError(t, os.Unsetenv("PYTHONUNBUFFERED"))
	r := robot{t: t, root: t.TempDir(), own: manifest.Settings{Env: map[string]string{"RCUTILS_LOGGING_BUFFERED_STREAM": ""}}}
	d := r.driver()
	require.NoError(t, os.WriteFile(d.cfg.Log, []byte("torn li"), 0o600))
	require.NoError(t, d.Activate(bounded(t), r.write(update.A, `echo "[$PYTHONUNBUFFERED] [$RCUTILS_LOGGING_BUFFERED_STREAM]"; `+ready), false))
	r.up()
	log, err := os.ReadFile(d.cfg.Log)
	require.NoError(t, err)
	require.Equal(t, "torn li\n[1] []\n", string(log))
}

func TestSystemdUnitGetsValuesOnAReadOnlyDisk(t *testing.T) {
	needSystemd(t)
	disk, remount := mounted(t, "")
	data, _ := mounted(t, "")
	require.NoError(t, errors.Join(os.Mkdir(disk+"/app", 0o755), os.Symlink(data, disk+"/app/data")))
	r := robot{t: t, root: disk, service: map[string]string{}}
	d, err := unitDriver(r)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, d.Stop(context.Background())) })
	p := r.write(update.A, `grep -q "\"RATE\": \"$RATE\"" "$STARLING_SETTINGS" && echo "$RATE" >"$STARLING_DATA/rate"; `+ready)
	require.NoError(t, d.(*Unit).Switch(update.A))
	for _, rate := range []string{"1", "2"} {
		p.Config = r07(map[string]string{"RATE": rate})
		require.NoError(t, d.Start(bounded(t), p))
		r.up()
		seen, err := os.ReadFile(filepath.Join(r.root, "app", "data", "rate"))
		require.NoError(t, err)
		require.Equal(t, rate+"\n", string(seen))
		remount(syscall.MS_RDONLY)
	}
}
