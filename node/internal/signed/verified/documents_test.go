package verified

import (
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/join"
)

// The most recently used documents of each kind are kept, even if the clock was temporarily wrong.
func TestLeastRecentlyUsedDocumentsAreEvicted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const kind = join.TrustDocument
		d := NewDocuments(t.TempDir())
		put := func(n byte) manifest.Digest {
			time.Sleep(48 * time.Hour)
			g, err := d.Put(kind, []byte{n})
			require.NoError(t, err)
			return g
		}
		used := put(0)
		var all []manifest.Digest
		for i := range byte(3 * maxDocs(kind)) {
			_, err := d.Get(kind, used)
			require.NoError(t, err)
			all = append(all, put(i+1))
		}
		left, err := d.All(kind)
		require.NoError(t, err)
		require.ElementsMatch(t, append(all[len(all)-maxDocs(kind)+1:], used), left)

		ahead := time.Now().AddDate(40, 0, 0) // the clock jumps 40 years ahead and back
		for _, g := range left {
			require.NoError(t, os.Chtimes(d.file(kind, g), ahead, ahead))
		}
		all = nil
		for i := range byte(maxDocs(kind)) {
			all = append(all, put(100+i))
		}
		left, err = d.All(kind)
		require.NoError(t, err)
		require.ElementsMatch(t, all, left)
	})
}

// A thousand robots that join within a minute produce several hundred rosters.
func TestManyDocumentsAtOnceAreBounded(t *testing.T) {
	const kind = join.TrustDocument
	d := NewDocuments(t.TempDir())
	var all []manifest.Digest
	for i := range 2 * graceOverflow * maxDocs(kind) {
		g, err := d.Put(kind, []byte{byte(i)})
		require.NoError(t, err)
		at := time.Now().Add(time.Duration(i-1000) * time.Millisecond)
		require.NoError(t, os.Chtimes(d.file(kind, g), at, at))
		all = append(all, g)
	}
	left, err := d.All(kind)
	require.NoError(t, err)
	require.ElementsMatch(t, all[len(all)-graceOverflow*maxDocs(kind):], left)
}
