package bundle_test

import (
	"bytes"
	"encoding/binary"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// unitName is a file name with a backslash that every Debian system has.
const unitName = `system-systemd\x2dcryptsetup.slice`

// TestBackslashes builds a release in which one image needs a format that older robots cannot read.
// Its variant gets a requirement, and the other variant is unaffected.
func TestBackslashes(t *testing.T) {
	dir := writeTree(t, map[string]string{"run": "x", "lib/" + unitName: "[Slice]"})
	link(t, "lib/"+unitName, dir, "slice")
	s := spec(app(t), dir)
	s.Variants[1].Requires = []string{"revert"}
	out, r := build(t, s)
	b := open(t, out)
	require.NoError(t, b.Verify(t.Context()))
	require.NotContains(t, r.Variants[0].Requires, manifest.BackslashRequirement)
	require.Equal(t, []string{"revert", manifest.BackslashRequirement}, r.Variants[1].Requires)
	require.Equal(t, map[string]string{"run 644": "x", "lib 755": "/", "lib/" + unitName + " 644": "[Slice]", "slice 0": "->lib/" + unitName},
		unpack(t, b, r.Variants[1].Manifest))
	format := func(file []byte) int { return int(binary.BigEndian.Uint32(file[4:])) }
	data, err := os.ReadFile(out)
	require.NoError(t, err)
	require.Equal(t, bundle.BackslashFormat, format(data), "an older starling says that it is too old")

	// An export has the same format, and a release that reuses the image has the requirement once.
	e, err := bundle.NewExport(b.ReleaseBytes(), b.ProvenanceBytes(), nil, stored(t, b), nil)
	require.NoError(t, err)
	var w bytes.Buffer
	require.NoError(t, e.Write(t.Context(), &w))
	require.Equal(t, bundle.BackslashFormat, format(w.Bytes()))
	again := spec("what robots run")
	again.Variants[0].Image, again.Variants[0].Requires = stored(t, b)[r.Variants[1].Manifest], r.Variants[1].Requires
	_, r = build(t, again)
	require.Equal(t, []string{"revert", manifest.BackslashRequirement}, r.Variants[0].Requires)

	usual, _ := build(t, spec(app(t)))
	data, err = os.ReadFile(usual)
	require.NoError(t, err)
	require.Equal(t, bundle.Format, format(data))
}
