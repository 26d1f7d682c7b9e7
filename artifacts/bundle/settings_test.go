package bundle_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// An older robot rejects settings with an unknown key, so it must defer such a release.
func TestStopSignalNeedsANewerRobot(t *testing.T) {
	dir := app(t)
	s := spec(dir, dir)
	s.Variants[0].Settings, s.Variants[1].Settings = []byte(`{"user":"robot"}`), []byte(`{"stop_signal":"SIGINT"}`)
	s.Variants[0].Requires, s.Variants[1].Requires = nil, nil
	_, r := build(t, s)
	require.Equal(t, []string{manifest.SettingsRequirement}, r.Variants[0].Requires)
	require.Equal(t, []string{manifest.SettingsRequirement, manifest.StopSignalRequirement}, r.Variants[1].Requires)
}

// An older robot would pass such a reference to the program unexpanded.
func TestReferenceToTheIdentityNeedsANewerRobot(t *testing.T) {
	dir := app(t)
	s := spec(dir, dir)
	s.Variants[0].Settings, s.Variants[1].Settings = []byte(`{"env":{"NS":"$STARLING_SLOT"}}`), []byte(`{"env":{"NS":"/${STARLING_ROBOT}"}}`)
	s.Variants[0].Requires, s.Variants[1].Requires = nil, nil
	_, r := build(t, s)
	require.NotContains(t, r.Variants[0].Requires, manifest.IdentityRequirement)
	require.Contains(t, r.Variants[1].Requires, manifest.IdentityRequirement)
}
