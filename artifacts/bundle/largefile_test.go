package bundle_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/bundle"
)

// A 32-bit build can open a file above 4 GiB in an OCI layout. The file is the index, because a
// large layer would be hashed. Only a native 32-bit process, such as GOARCH=386, can fail this
// test: QEMU opens every file as a 64-bit process.
func TestLayoutOpensLargeFiles(t *testing.T) {
	dir := layout(t, "").write(t)
	require.NoError(t, os.Truncate(filepath.Join(dir, "index.json"), 5<<30))
	require.ErrorContains(t, bundle.Check(t.Context(), spec(dir)), "too large (5368709120 bytes)")
}
