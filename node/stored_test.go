package node

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/node/join"
)

// The active release's image is not collected when its release document is lost.
func TestAnImageOutlivesItsReleaseDocument(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	s := newSwarm(t, 4, "1.0.0")
	s.wait("1.0.0", s.all("1.0.0"))
	active := s.op.cluster.ReadyView().Order.Component("app").Active
	require.NoError(t, os.Remove(s.op.cluster.Dir.Path("docs", string(join.ReleaseDocument), active.Digest.String())))
	gone, err := s.op.Collect(s.ctx, true)
	require.NoError(t, err)
	require.Empty(t, gone.Removed)
}

// An image cannot be removed while it is being exported.
func TestAnExportKeepsItsImages(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	s := newSwarm(t, 4, "1.0.0")
	s.wait("1.0.0", s.all("1.0.0"))
	next := s.build("1.2.0", filepath.Join(s.dir, "1.2.0.star"))
	s.publish(next, filepath.Join(s.dir, "1.2.0.star"))
	image := next.Variants[0].Manifest
	e, err := s.op.Export(s.ctx, "app", "1.2.0", true)
	require.NoError(t, err)
	_, err = s.op.RemoveRelease(s.ctx, "app", "1.2.0")
	require.ErrorIs(t, err, ErrNoImage)
	require.NotNil(t, s.op.images.Cache.At(image))
	require.NoError(t, e.Close())
	_, err = s.op.RemoveRelease(s.ctx, "app", "1.2.0")
	require.NoError(t, err)
	require.Nil(t, s.op.images.Cache.At(image))
}
