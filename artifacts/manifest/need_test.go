package manifest_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/canonical/vector"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// needy returns a release that depends on two other components.
func needy() *manifest.Release {
	r := release()
	r.Needs = []manifest.Need{{Component: "maps", Counter: 3}, {Component: "models", Counter: 21}}
	return r
}

func TestNeedsVector(t *testing.T) {
	r := needy()
	require.NoError(t, r.Check())
	got, err := manifest.DecodeRelease(vector.Check(t, "release-needs", "release nav 1.5.0+wind that needs maps and models", r.Encode()))
	require.NoError(t, err)
	require.Equal(t, r, got)
	require.EqualValues(t, 2, got.Format)
}

// Builds that read only format 1 can still read every release without needs, even if its builder
// requested the newest format.
func TestAReleaseWithoutNeedsKeepsItsBytes(t *testing.T) {
	newest, plain := release(), release()
	plain.Format = manifest.PlainReleaseFormat
	require.NoError(t, newest.Check())
	require.Equal(t, plain.Encode(), newest.Encode())
	require.Equal(t, plain.Ref(), newest.Ref())
	require.EqualValues(t, 2, newest.Format, "it is not written to")

	var first manifest.Release
	require.NoError(t, canonical.DecodeFormat(newest.Encode(), manifest.MaxReleaseBytes, "release", 1, &first))
	err := canonical.DecodeFormat(needy().Encode(), manifest.MaxReleaseBytes, "release", 1, &first)
	require.ErrorIs(t, err, canonical.ErrFuture)
	require.ErrorContains(t, err, "update starling")

	_, err = manifest.DecodeRelease(canonical.Encode(newest)) // format 2 without needs would be a second encoding
	require.ErrorIs(t, err, manifest.ErrInvalid)
}

func TestNeedsAreChecked(t *testing.T) {
	var nine []manifest.Need
	for i := range manifest.MaxNeeds + 1 {
		nine = append(nine, manifest.Need{Component: fmt.Sprintf("c%d", i), Counter: 1})
	}
	for name, c := range map[string]struct {
		needs []manifest.Need
		want  string
	}{
		"too many":     {nine, "depends on 9 components, the limit is 8"},
		"itself":       {[]manifest.Need{{Component: "nav", Counter: 1}}, "its own component"},
		"no component": {[]manifest.Need{{Counter: 1}}, "a dependency has an invalid component name"},
		"no counter":   {[]manifest.Need{{Component: "maps"}}, "a dependency has an invalid component name"},
		"unsorted":     {[]manifest.Need{{Component: "models", Counter: 1}, {Component: "maps", Counter: 1}}, "not sorted"},
		"twice":        {[]manifest.Need{{Component: "maps", Counter: 1}, {Component: "maps", Counter: 2}}, "appears twice"},
	} {
		t.Run(name, func(t *testing.T) {
			r := release()
			r.Needs = c.needs
			require.ErrorContains(t, r.Check(), c.want)
			got, err := manifest.DecodeRelease(r.Encode())
			require.ErrorIs(t, err, manifest.ErrInvalid)
			require.Nil(t, got)
		})
	}
	r := release()
	r.Needs = nine[:manifest.MaxNeeds]
	require.NoError(t, r.Check())
	r.Format = manifest.PlainReleaseFormat
	require.ErrorContains(t, r.Check(), "format 1; expected 2 for a release with dependencies")
}
