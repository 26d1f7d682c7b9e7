package bundle

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// A file in append mode accepts the data and the index, but refuses the header at offset 0.
func TestFailedFinalWriteIsReported(t *testing.T) {
	for name, flag := range map[string]int{"data": os.O_RDONLY, "header": os.O_WRONLY | os.O_APPEND} {
		f, err := os.OpenFile(filepath.Join(t.TempDir(), "partial"), os.O_CREATE|flag, 0o600)
		require.NoError(t, err)
		w := newWriter("nav.star", f, true)
		require.ErrorContains(t, w.finish(&index{}), "write nav.star", name)
		require.NoError(t, w.wait())
		require.NoError(t, f.Close())
	}
}
