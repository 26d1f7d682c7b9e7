package install

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/update"
)

// watch runs one probe of d's payload, and returns a function that waits for its next result.
func watch(t *testing.T, d Driver, p Prober) func() update.Probe {
	probes, err := NewProbes([]Watch{{Name: "up", Prober: p, Every: 5 * time.Millisecond, FailAfter: 1}})
	require.NoError(t, err)
	probes.Also(d)
	ctx, cancel := context.WithCancel(bounded(t))
	done := make(chan error, 1)
	go func() { done <- probes.Run(ctx) }()
	t.Cleanup(func() { cancel(); require.NoError(t, <-done) })
	return func() update.Probe {
		select {
		case r := <-probes.Results():
			return r
		case <-ctx.Done():
			require.FailNow(t, "the probe has no result")
			return update.Probe{}
		}
	}
}

func TestFileOfAnEarlierReleaseFailsTheProbe(t *testing.T) {
	r := robot{t: t, root: t.TempDir()}
	d := r.driver()
	old := r.write(update.A, ready)
	require.NoError(t, d.Activate(bounded(t), old, false))
	require.NoError(t, d.Commit(bounded(t), old))
	write := func(path string, age time.Duration) FileProbe {
		require.NoError(t, os.WriteFile(path, []byte("ok"), 0o644))
		require.NoError(t, os.Chtimes(path, time.Time{}, time.Now().Add(-age)))
		return FileProbe{Path: path, Contains: "ok", MaxAge: 2 * time.Hour}
	}
	health, ahead := write(filepath.Join(d.cfg.Data, "health"), time.Second), write(filepath.Join(d.cfg.Data, "ahead"), -time.Hour)
	next := r.write(update.B, ready)
	shipped := write(filepath.Join(d.SlotDir(update.B), "shipped"), time.Hour)
	require.NoError(t, d.Activate(bounded(t), next, false))
	adopted := r.driver() // the node restarts during the trial

	const stale = "probe up: health has not been written since the program started"
	require.Equal(t, stale, watch(t, adopted, health)().Reason)
	require.False(t, watch(t, d, ahead)().OK, "the clock was set back")
	require.True(t, watch(t, d, shipped)().OK, "a file of the release")
	require.True(t, watch(t, d, FileProbe{Path: "/dev/null"})().OK, "a device")
	result := watch(t, d, health)
	require.Equal(t, stale, result().Reason)
	write(health.Path, time.Hour) // any change counts, whatever the clock shows
	for !result().OK {
	}

	require.NoError(t, d.Commit(bounded(t), next))
	require.True(t, watch(t, adopted, health)().OK, "a committed program that was adopted")
}

func TestServerOfAnEarlierReleaseFailsTheProbe(t *testing.T) {
	r := robot{t: t, root: t.TempDir()}
	d := r.driver()
	r.write(update.A, ready)
	serve := func() *httptest.Server {
		s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, 1) }))
		t.Cleanup(s.Close)
		return s
	}
	old, unrelated := serve(), serve()
	socket, err := old.Listener.(*net.TCPListener).File()
	require.NoError(t, err)
	defer socket.Close()
	daemon := exec.Command("sleep", "600") // has cleared its environment, so that Stop misses it
	daemon.Dir, daemon.Env, daemon.ExtraFiles = d.SlotDir(update.A), []string{}, []*os.File{socket}
	require.NoError(t, daemon.Start())
	defer func() { _, _ = daemon.Process.Kill(), daemon.Wait() }()
	require.NoError(t, syscall.SetNonblock(int(socket.Fd()), true)) // Start has made the shared socket blocking
	// Only now, because closing a server would not interrupt a blocking accept.
	old.Start()
	unrelated.Start()
	require.NoError(t, d.Activate(bounded(t), r.write(update.B, ready), false))
	d.began.at.Store(new(time.Now().Add(time.Second))) // start times have a resolution of 10 ms

	held := fmt.Sprintf("is held by sleep (pid %d)", daemon.Process.Pid)
	require.Contains(t, watch(t, d, HTTPProbe{URL: old.URL})().Reason, held)
	require.Contains(t, r.read(d, update.B, manifest.Source{HTTP: old.URL}), held)
	require.True(t, watch(t, d, HTTPProbe{URL: unrelated.URL})().OK)
}
