package statedir

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// After a power cut at any point in Leave, the next start completes it. A new key with an old
// membership, or the reverse, would be unusable.
func TestLeavingSurvivesAPowerCut(t *testing.T) {
	for moved := range len(identityFiles) + 1 {
		d := Dir(t.TempDir())
		for _, name := range identityFiles {
			require.NoError(t, os.WriteFile(d.Path(name), []byte(name), 0o600))
		}
		require.NoError(t, os.WriteFile(d.Path("halt"), []byte("stays"), 0o600))
		require.NoError(t, Save(d.Path(leavingFile), "former"))
		require.NoError(t, os.Mkdir(d.Path("former"), 0o700))
		for _, name := range identityFiles[:moved] {
			require.NoError(t, os.Rename(d.Path(name), d.Path("former", name)))
		}
		require.NoError(t, d.FinishLeaving())
		_, err := d.Membership()
		require.ErrorIs(t, err, ErrNotJoined)
		for _, name := range identityFiles {
			got, err := os.ReadFile(d.Path("former", name))
			require.NoError(t, err)
			require.Equal(t, name, string(got))
		}
		require.FileExists(t, d.Path("halt"))
		require.NoFileExists(t, d.Path(leavingFile))
	}
}

// A machine that leaves repeatedly keeps only its most recent identities, even if its clock has
// gone backwards.
func TestOldestFormerIdentitiesAreRemoved(t *testing.T) {
	d := Dir(t.TempDir())
	require.NoError(t, os.WriteFile(d.Path("formerly"), nil, 0o600))
	for i := range 3 * maxFormer {
		require.NoError(t, os.Mkdir(d.Path(fmt.Sprintf("%s20%02d", formerPrefix, 40+i)), 0o700))
	}
	for range 2 {
		require.NoError(t, os.WriteFile(d.Path("key"), nil, 0o600))
		kept, err := Leave(string(d))
		require.NoError(t, err)
		require.FileExists(t, filepath.Join(kept, "key"))
		all, err := filepath.Glob(d.Path(formerPrefix + "*"))
		require.NoError(t, err)
		require.Len(t, all, maxFormer)
		require.DirExists(t, d.Path(fmt.Sprintf("%s20%02d", formerPrefix, 40+3*maxFormer-1)))
	}
	require.FileExists(t, d.Path("formerly"))
}
