package durable

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func kept(t *testing.T, dir string, bytes int64) *Reserve {
	r, err := Keep(dir, bytes)
	require.NoError(t, err)
	t.Cleanup(r.Close)
	return r
}

// A reserve releases one part at a time until it is empty, and only for files below its directory.
func TestReserveIsReleasedInParts(t *testing.T) {
	dir := t.TempDir()
	r := kept(t, dir, 3*partBytes-1)
	require.Zero(t, r.Left())
	require.NoError(t, r.Refill())
	require.Equal(t, int64(3*partBytes-1), size(t, r))

	needs := func(path string, parts int) (tries int, err error) {
		err = Retry(path, func() error {
			tries++
			if tries <= parts {
				return fmt.Errorf("write: %w", &os.PathError{Op: "write", Path: path, Err: syscall.ENOSPC})
			}
			return nil
		})
		return tries, err
	}
	tries, err := needs(filepath.Join(dir, "state", "record"), 1)
	require.NoError(t, err)
	require.Equal(t, 2, tries)
	require.Equal(t, int64(2*partBytes-1), size(t, r))
	require.Equal(t, r.Left(), size(t, r))

	_, err = needs(dir+"-other/record", 1)
	require.ErrorIs(t, err, syscall.ENOSPC)
	require.ErrorIs(t, Retry(filepath.Join(dir, "x"), func() error { return syscall.EIO }), syscall.EIO)
	require.Equal(t, int64(2*partBytes-1), size(t, r))

	_, err = needs(filepath.Join(dir, "record"), 5)
	require.ErrorIs(t, err, syscall.ENOSPC, "more than there was")
	require.Zero(t, size(t, r))
	require.NoError(t, r.Refill())
	require.Equal(t, int64(3*partBytes-1), size(t, r))
	r.Close()
	_, err = needs(filepath.Join(dir, "record"), 1)
	require.ErrorIs(t, err, syscall.ENOSPC, "not in use any more")
}

// Space used before a restart stays used after it. A directory has one reserve, and the nearest
// reserve applies.
func TestReserveKeepsItsLevelAcrossARestart(t *testing.T) {
	dir := t.TempDir()
	r := kept(t, dir, 2*partBytes)
	require.NoError(t, r.Refill())
	require.True(t, r.releasePart())
	_, err := Keep(dir, partBytes)
	require.Error(t, err)
	r.Close()
	r = kept(t, dir, 2*partBytes)
	require.Equal(t, int64(partBytes), r.Left())
	inner := kept(t, filepath.Join(dir, "inner"), partBytes)
	for range 200 { // in any order of the map
		require.Equal(t, inner, reserveFor(filepath.Join(dir, "inner", "file")))
	}
	require.Equal(t, r, reserveFor(filepath.Join(dir, "other", "file")))

	require.NoError(t, os.Remove(r.path()), "somebody made room by hand")
	require.True(t, r.releasePart(), "worth one more try")
	require.False(t, r.releasePart())
}

func TestReserveIsReleasedForAnExhaustedQuota(t *testing.T) {
	dir := t.TempDir()
	r := kept(t, dir, partBytes)
	require.NoError(t, r.Refill())
	require.ErrorIs(t, Retry(filepath.Join(dir, "record"), func() error { return syscall.EDQUOT }), syscall.EDQUOT)
	require.Zero(t, size(t, r))
}

func size(t *testing.T, r *Reserve) int64 {
	st, err := os.Stat(r.path())
	require.NoError(t, err)
	return st.Size()
}
