package api_test

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// configStar builds and signs version 1 of a fleet configuration that sets MAP.
func (l *laptop) configStar() (string, *manifest.Release) {
	doc, err := fleetconfig.New([]fleetconfig.Entry{{Name: "MAP", Value: "hall2"}}, nil)
	require.NoError(l.t, err)
	variant, err := operator.ConfigVariant(doc, l.t.TempDir())
	require.NoError(l.t, err)
	path := filepath.Join(l.t.TempDir(), "config.star")
	spec := bundle.Spec{Component: fleetconfig.Component, Version: "1", Counter: 1, Variants: []bundle.VariantSpec{variant}}
	rel, err := bundle.Build(l.ctx, spec, l.owner, path, nil)
	require.NoError(l.t, err)
	l.bundle, err = trust.Publish(l.bundle, []*manifest.Release{rel}, l.signers(), time.Now())
	require.NoError(l.t, err)
	require.NoError(l.t, bundle.SetMetadata(path, l.bundle.Encode()))
	return path, rel
}

func TestLaptopDownloadsSettings(t *testing.T) {
	t.Parallel()
	l := newLaptop(t, "")
	path, rel := l.configStar()
	_, err := l.FleetConfig(l.ctx, "1")
	require.ErrorContains(t, err, "fleet-config 1 is not signed")

	_, err = l.PublishTrust(l.ctx, l.bundle.Encode())
	require.NoError(t, err)
	robot, socket := l.worker("r01", nil)
	l.await("r01 is online", func() bool { n, err := l.n.NodeByID("r01"); return err == nil && n.Online() && robot.View() != nil })
	onRobot := api.Dial(socket)
	defer onRobot.Close()
	l.await("r01 has imported the release", func() bool { _, err := onRobot.Import(l.ctx, path); return err == nil })

	v, err := operator.Connect(l.ctx, l.Client, nil)
	require.NoError(t, err)
	doc, err := v.FetchConfig(l.ctx, rel.Ref())
	require.NoError(t, err)
	require.Equal(t, []fleetconfig.Entry{{Name: "MAP", Value: "hall2"}}, doc.Entries)
	stored, err := l.Stored(l.ctx)
	require.NoError(t, err)
	require.Len(t, stored.Images, 1)
	require.Equal(t, []string{"fleet-config 1 all"}, stored.Images[0].Releases)
}
