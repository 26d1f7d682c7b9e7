package install

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/update"
)

func writeExecutable(t *testing.T, path, script string) string {
	t.Helper()
	require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
	require.NoError(t, os.WriteFile(path, []byte("#!/bin/sh\n"+script), 0o755))
	return path
}

func TestScriptDriver(t *testing.T) {
	dir := t.TempDir()
	path := writeExecutable(t, filepath.Join(dir, "drive"), `
cat > "$0.in.$1"; echo "$1 $STARLING_SLOT" >> "$0.calls"
case $1 in
status) cat "$0.status";;
activate) test -e "$0.fail" && { echo first; echo "no such bay" >&2; exit 1; }; printf '{"slot":"b","running":"b"}' > "$0.status";;
esac
exit 0`)
	require.NoError(t, os.WriteFile(path+".status", []byte(`{"slot":"a","committed":"a","running":"a"}`), 0o644))
	d, err := NewScript(ScriptConfig{Path: path, Root: filepath.Join(dir, "slots"), Component: "app", Every: 5 * time.Millisecond})
	require.NoError(t, err)
	f, err := d.Find(bounded(t))
	require.NoError(t, err)
	require.Equal(t, Found{Linked: true, Marked: true, Running: true}, f)

	p := Payload{Slot: update.B, Release: manifest.Ref{Version: "2.0.0", Digest: manifest.Sum([]byte("x"))}, Run: []string{"nav"}}
	require.NoError(t, d.Install(bounded(t), p))
	require.NoError(t, d.Activate(bounded(t), p, false))
	require.NoError(t, d.Commit(bounded(t), p))
	require.NoError(t, d.Activate(bounded(t), Payload{Slot: update.A}, true))
	require.NoError(t, d.Stop(bounded(t)))
	calls, err := os.ReadFile(path + ".calls")
	require.NoError(t, err)
	require.Equal(t, "status \ninstall b\nstatus \nactivate b\nverify b\ncommit b\nstatus \nrevert a\nverify a\nrevert \n", string(calls))
	in, err := os.ReadFile(path + ".in.install")
	require.NoError(t, err)
	require.JSONEq(t, fmt.Sprintf(`{"api":1,"verb":"install","component":"app","slot":"b","slot_dir":%q,"version":"2.0.0","release":%q,"run":["nav"]}`,
		d.SlotDir(update.B), p.Release.Digest), string(in))

	require.NoError(t, os.WriteFile(path+".fail", nil, 0o644))
	require.EqualError(t, d.Start(bounded(t), p), "drive activate: exit status 1: no such bay")
	require.NoError(t, os.Remove(path+".fail"))

	// A payload that disappears from the status is reported as an exit.
	require.NoError(t, d.Start(bounded(t), p))
	ctx, cancel := context.WithCancel(bounded(t))
	done := make(chan error, 1)
	go func() { done <- d.Run(ctx) }()
	require.NoError(t, os.WriteFile(path+".new", []byte(`{"slot":"b"}`), 0o644))
	require.NoError(t, os.Rename(path+".new", path+".status"))
	e := <-d.Exited()
	require.Equal(t, "driver script: program not running", e.Reason)
	cancel()
	require.NoError(t, <-done)

	require.NoError(t, os.WriteFile(path+".status", []byte(`{"slot":"c"}`), 0o644))
	_, err = d.Find(bounded(t))
	require.ErrorContains(t, err, "expected a or b")
	_, err = NewScript(ScriptConfig{Path: path + ".status", Root: dir, Component: "app"})
	require.ErrorContains(t, err, "chmod +x")
}

// A manual stop that the script reports is not treated as a crash, not even by the next daemon.
func TestScriptStoppedByHand(t *testing.T) {
	path := writeExecutable(t, filepath.Join(t.TempDir(), "drive"), `test $1 != status || cat "$0.status"`)
	says := func(status string) {
		require.NoError(t, os.WriteFile(path+".new", []byte(status), 0o644))
		require.NoError(t, os.Rename(path+".new", path+".status"))
	}
	driver := func() (*Script, Found) {
		d, err := NewScript(ScriptConfig{Path: path, Root: filepath.Join(filepath.Dir(path), "slots"), Component: "app", Every: 5 * time.Millisecond})
		require.NoError(t, err)
		f, err := d.Find(bounded(t))
		require.NoError(t, err)
		ctx, cancel := context.WithCancel(context.Background())
		done := make(chan error, 1)
		go func() { done <- d.Run(ctx) }()
		t.Cleanup(func() {
			cancel()
			require.NoError(t, <-done)
		})
		return d, f
	}
	says(`{"slot":"a","running":"a"}`)
	d, _ := driver()
	says(`{"slot":"a","stopped":"press the green button"}`)
	require.Equal(t, Turn{Reason: "stopped by hand: press the green button"}, <-d.Turns())
	require.True(t, d.Stopping(bounded(t)))

	next, f := driver()
	require.Equal(t, Found{Linked: true, Stopped: "stopped by hand: press the green button"}, f)
	says(`{"slot":"a","running":"a"}`)
	require.Equal(t, Turn{On: true}, <-next.Turns())
	require.Equal(t, Turn{On: true}, <-d.Turns())
	says(`{"slot":"a"}`)
	require.Equal(t, "driver script: program not running", (<-d.Exited()).Reason)

	// The status is also checked before each start, because Run only polls.
	says(`{"slot":"a","stopped":"press the green button"}`)
	require.ErrorIs(t, d.Start(bounded(t), Payload{}), ErrStopped)
	require.False(t, (<-d.Turns()).On)
	require.NoError(t, d.Allow(bounded(t)))
	require.NoError(t, d.Start(bounded(t), Payload{}))
}

func TestHooks(t *testing.T) {
	dir := t.TempDir()
	h := Hooks{Dir: dir}
	in := HookInput{Point: Quiesce, Component: "app", Version: "2.0.0", To: "b"}
	require.NoError(t, h.Run(bounded(t), in), "no hooks")
	require.NoError(t, Hooks{}.Run(bounded(t), in))
	for name, script := range map[string]string{
		"20-second":  `echo "2 $STARLING_POINT" >> ` + dir + `/out; exit 21`,
		"10-first":   `cat >> ` + dir + `/out`,
		"30-third":   `echo 3 >> ` + dir + `/out`,
		"README.txt": `exit 1`,
	} {
		writeExecutable(t, filepath.Join(dir, "quiesce", name), script)
	}
	err := h.Run(bounded(t), in)
	require.ErrorIs(t, err, ErrLater)
	require.EqualError(t, err, "quiesce/20-second: retry later")
	out, err := os.ReadFile(dir + "/out")
	require.NoError(t, err)
	first, second, _ := strings.Cut(string(out), "\n")
	require.Contains(t, first, `"api":1,"point":"quiesce","component":"app","version":"2.0.0"`)
	require.Equal(t, "2 quiesce\n", second, "the third did not run")
	require.NoError(t, os.Chmod(filepath.Join(dir, "quiesce", "10-first"), 0o644))
	require.Error(t, h.Run(bounded(t), in), "a hook that cannot run is no consent")
	require.Error(t, Hooks{Dir: dir + "/out"}.Run(bounded(t), in), "nor is a folder that cannot be read")
}
