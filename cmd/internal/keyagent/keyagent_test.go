package keyagent

import (
	"bytes"
	"crypto/ed25519"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
)

var (
	key    = ed25519.NewKeyFromSeed(bytes.Repeat([]byte{7}, ed25519.SeedSize))
	public = envelope.KeyOf(key)
)

// newFolder returns a key directory whose path is too long for a socket, and the path of its
// agent's socket.
func newFolder(t *testing.T) (folder, socket string) {
	short, err := os.MkdirTemp("/tmp", "s")
	require.NoError(t, err)
	was := sockets
	sockets = short
	t.Cleanup(func() { sockets = was; require.NoError(t, os.RemoveAll(short)) })
	folder = filepath.Join(t.TempDir(), strings.Repeat("long", 50))
	require.NoError(t, os.Mkdir(folder, 0o700))
	socket, err = socketOf(folder)
	require.NoError(t, err)
	return folder, socket
}

// holding runs an agent that holds key for an hour, with a wall clock that is offset by ahead.
func holding(t *testing.T, folder string, ahead *atomic.Int64) (ended <-chan error) {
	r, w := io.Pipe()
	done := make(chan error, 1)
	go func() {
		defer w.Close()
		done <- hold(t.Context(), folder, "", bytes.NewReader(encodeKeys(time.Now().Add(time.Hour), []ed25519.PrivateKey{key})), w,
			func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) })
	}()
	_, err := io.ReadFull(r, make([]byte, len(ready)))
	require.NoError(t, err)
	return done
}

func TestKeysAreHeldUntilLockedOrExpired(t *testing.T) {
	for name, end := range map[string]func(t *testing.T, folder, socket string, ahead *atomic.Int64){
		"locked": func(t *testing.T, folder, _ string, _ *atomic.Int64) {
			held, err := Lock(folder)
			require.NoError(t, err)
			require.True(t, held)
		},
		"the laptop has slept": func(_ *testing.T, _, _ string, ahead *atomic.Int64) { ahead.Store(int64(time.Hour)) },
		"socket removed":       func(t *testing.T, _, socket string, _ *atomic.Int64) { require.NoError(t, os.Remove(socket)) },
		"stick pulled":         func(t *testing.T, folder, _ string, _ *atomic.Int64) { require.NoError(t, os.Remove(folder)) },
	} {
		t.Run(name, func(t *testing.T) {
			folder, socket := newFolder(t)
			var ahead atomic.Int64
			ended := holding(t, folder, &ahead)
			got, ok := Key(folder, public)
			require.True(t, ok)
			require.Equal(t, key, got)
			until, ok := Expiry(folder, public)
			require.True(t, ok)
			require.WithinDuration(t, time.Now().Add(time.Hour), until, time.Minute)
			_, ok = Key(folder, envelope.Key{1})
			require.False(t, ok, "the file has another key now")

			end(t, folder, socket, &ahead)
			_, ok = Key(folder, public)
			require.False(t, ok)
			require.NoError(t, <-ended)
			require.NoFileExists(t, socket)
		})
	}
}

func TestStaleSocketIsHarmless(t *testing.T) {
	folder, socket := newFolder(t)
	require.NoError(t, os.Mkdir(filepath.Dir(socket), 0o700))
	leave := func() {
		l, err := net.ListenUnix("unix", &net.UnixAddr{Name: socket})
		require.NoError(t, err)
		l.SetUnlinkOnClose(false)
		require.NoError(t, l.Close())
	}
	leave()
	_, ok := Key(folder, public)
	require.False(t, ok)
	held, err := Lock(folder)
	require.NoError(t, err)
	require.False(t, held)

	leave()
	ended := holding(t, folder, new(atomic.Int64))
	_, ok = Key(folder, public)
	require.True(t, ok)
	_, err = Lock(folder)
	require.NoError(t, err)
	require.NoError(t, <-ended)
}

func TestNonPrivateDirectoryIsRefused(t *testing.T) {
	folder, socket := newFolder(t)
	require.NoError(t, os.Mkdir(filepath.Dir(socket), 0o700))
	require.NoError(t, os.Chmod(filepath.Dir(socket), 0o755))
	err := hold(t.Context(), folder, "", bytes.NewReader(encodeKeys(time.Now(), []ed25519.PrivateKey{key})), io.Discard, time.Now)
	require.ErrorContains(t, err, "not a private directory of the current user")
}
