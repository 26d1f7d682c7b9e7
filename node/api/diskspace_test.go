package api_test

import (
	"fmt"
	"net/http"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

func TestDiskSpaceQueryForAnUnsignedRelease(t *testing.T) {
	rel := &manifest.Release{
		Format: manifest.ReleaseFormat, Component: "app", Version: "1.0", Counter: 1,
		Variants: []manifest.Variant{{Name: "all", Manifest: manifest.Sum([]byte("image")), ManifestBytes: 1, Bytes: 1, Driver: "dirslot"}},
	}
	l := newLaptop(t, "")
	room, err := l.Room(l.ctx, rel)
	require.NoError(t, err)
	require.Equal(t, &node.Room{Schema: node.RoomSchema, Component: "app", Version: "1.0", Robots: []node.RobotRoom{}}, room)
	require.False(t, l.Changed(), "it only looks")
	rel.Variants = nil
	_, err = l.Room(l.ctx, rel)
	problem(t, api.Usage, err)

	// An older agent lacks the route. It responds with 404, or with 403 to the socket's group.
	for _, status := range []int{http.StatusNotFound, http.StatusForbidden} {
		ln, err := api.Listen(l.ctx, filepath.Join(t.TempDir(), "api.sock"))
		require.NoError(t, err)
		older := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			fmt.Fprintf(w, `{"schema": %q, "code": "usage", "reason": "no POST /v1/room"}`, api.ProblemSchema)
		})}
		served := make(chan error)
		go func() { served <- older.Serve(ln) }()
		cl := api.Dial(ln.Addr().String())
		room, err := cl.Room(l.ctx, rel)
		require.NoError(t, err)
		require.Empty(t, room.Robots)
		cl.Close()
		require.NoError(t, older.Close())
		require.ErrorIs(t, <-served, http.ErrServerClosed)
	}
}
