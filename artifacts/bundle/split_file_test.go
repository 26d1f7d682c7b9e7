package bundle_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/bundle"
)

// split splits a file as split -d does, and returns the name of the parts without the number.
func split(t *testing.T, file, form string, size int) string {
	data, err := os.ReadFile(file)
	require.NoError(t, err)
	whole := filepath.Join(t.TempDir(), filepath.Base(file))
	for i := 1; len(data) > 0; i++ {
		n := min(size, len(data))
		require.NoError(t, os.WriteFile(fmt.Sprintf(whole+form, i), data[:n], 0o644))
		data = data[n:]
	}
	return whole
}

func TestBundleSplitIntoPartsOpens(t *testing.T) {
	file, r := build(t, spec(app(t)))
	want := unpack(t, open(t, file), r.Variants[0].Manifest)
	for form, size := range map[string]int{".%d": 30_000, ".%03d": 7_001, ".%02d": 10 << 20} {
		whole := split(t, file, form, size)
		first := fmt.Sprintf(whole+form, 1)
		for _, name := range []string{whole, first} {
			b := open(t, name)
			require.NoError(t, b.Verify(t.Context()))
			require.Equal(t, want, unpack(t, b, r.Variants[0].Manifest))
		}
		require.ErrorContains(t, bundle.SetMetadata(first, []byte("x")), "is split into parts")
		if size > 30_000 {
			continue
		}
		require.NoError(t, os.Remove(fmt.Sprintf(whole+form, 3)))
		_, err := bundle.Open(whole)
		require.ErrorContains(t, err, "parts 1 to 2 have a total of")
	}
	_, err := bundle.Open(filepath.Join(t.TempDir(), "none.star"))
	require.ErrorIs(t, err, os.ErrNotExist)
}
