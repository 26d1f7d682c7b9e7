package api

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/user"
	"path/filepath"
	"runtime"
	"strconv"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// stranger is a user of the group who is not the machine's owner.
const stranger = 54321

func TestGroupMayUseOnlyProgramRoutes(t *testing.T) {
	s := New(nil, Options{Shared: true})
	reached := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusTeapot) })
	ask := func(uid any, method, path string) int {
		r := httptest.NewRequest(method, path, nil)
		if uid != nil {
			r = r.WithContext(context.WithValue(r.Context(), callerKey{}, uid))
		}
		w := httptest.NewRecorder()
		s.authorize(reached).ServeHTTP(w, r)
		return w.Code
	}
	for _, path := range []string{"/v1/status", "/v1/events"} {
		require.Equal(t, http.StatusTeapot, ask(stranger, "GET", path), path)
	}
	for _, path := range []string{"/v1/gate", "/v1/conditions", "/v1/halt", "/v1/decisions", "/v1/room", "/v1/metrics"} {
		require.Equal(t, http.StatusTeapot, ask(stranger, "POST", path), path)
	}
	for _, path := range []string{"/v1/rollback", "/v1/import", "/v1/packs", "/v1/store/gc", "/v1/releases/app/1.0/rm", "/v1/begin", "/v1/level", "/v1/logs", "/v1/preserve", "/v1/gate/"} {
		require.Equal(t, http.StatusForbidden, ask(stranger, "POST", path), path)
		require.Equal(t, http.StatusForbidden, ask(nil, "POST", path), path)
		require.Equal(t, http.StatusTeapot, ask(0, "POST", path), path)
		require.Equal(t, http.StatusTeapot, ask(os.Geteuid(), "POST", path), path)
	}
	s.opts.Shared = false // without Shared, every caller that can open the socket has full access
	require.Equal(t, http.StatusTeapot, ask(stranger, "POST", "/v1/rollback"))
}

func TestHoldIsScopedToItsCaller(t *testing.T) {
	s := New(nil, Options{Shared: true})
	by := func(uid int, name string) string {
		r := httptest.NewRequest("POST", "/v1/gate", nil)
		return s.leaseOwner(r.WithContext(context.WithValue(r.Context(), callerKey{}, uid)), name)
	}
	require.Equal(t, "uid54321.mission", by(stranger, "mission"))
	require.Equal(t, "uid54321.mission", by(stranger, "uid54321.mission"))
	require.Equal(t, "uid54321", by(stranger, "uid54321"))
	require.Equal(t, "uid54321.uid5432", by(stranger, "uid5432"), "another user's name")
	require.Equal(t, "mission", by(0, "mission"))
}

func TestAGroupReachesTheSocket(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux says who calls")
	}
	g, err := user.LookupGroupId(strconv.Itoa(os.Getegid()))
	require.NoError(t, err)
	base, err := os.MkdirTemp("/tmp", "starling-*") // t.TempDir may be inaccessible to other users
	require.NoError(t, err)
	defer os.RemoveAll(base)
	require.NoError(t, os.Chmod(base, 0o755))
	dir := filepath.Join(base, "state")
	l, err := Listen(t.Context(), filepath.Join(dir, "api.sock"))
	require.NoError(t, err)
	defer l.Close()
	require.NoError(t, Share("unix:"+filepath.Join(dir, "api.sock"), g.Name))
	for path, mode := range map[string]os.FileMode{dir: 0o710, filepath.Join(dir, "api.sock"): 0o660} {
		info, err := os.Stat(path)
		require.NoError(t, err)
		require.Equal(t, mode, info.Mode().Perm(), path)
		require.EqualValues(t, os.Getegid(), info.Sys().(*syscall.Stat_t).Gid, path)
	}

	// The kernel identifies the caller.
	called := make(chan int, 1)
	go func() {
		c, err := l.Accept()
		if err == nil {
			uid, _ := withCaller(t.Context(), c).Value(callerKey{}).(int)
			called <- uid
		}
		close(called)
	}()
	c, err := net.Dial("unix", filepath.Join(dir, "api.sock"))
	require.NoError(t, err)
	defer c.Close()
	require.Equal(t, os.Getuid(), <-called)

	require.ErrorIs(t, Share(filepath.Join(dir, "api.sock"), "no-such-group"), ErrGroup)
	require.NoError(t, os.Chmod(base, 0o700))
	require.ErrorContains(t, Share(filepath.Join(dir, "api.sock"), g.Name), "other users may not enter "+base+":")
}
