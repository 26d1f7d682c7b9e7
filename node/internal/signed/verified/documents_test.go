package verified

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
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

func mustPut(t *testing.T, d Documents, k join.DocumentKind, data []byte) manifest.Digest {
	t.Helper()
	g, err := d.Put(k, data)
	require.NoError(t, err)
	return g
}

// signedBody returns a document of the given kind, with the signature of a new key.
func signedBody(t *testing.T, k envelope.Kind, body any) []byte {
	return envelope.New(k, 1, envelope.SwarmScope("orchard-3"), body).Sign(makeKey(t)).Encode()
}

func TestADamagedDocumentIsRemovedAndCanBeStoredAgain(t *testing.T) {
	d := NewDocuments(t.TempDir())
	for kind, versions := range map[join.DocumentKind][2][]byte{
		join.ReleaseDocument:  {releaseOf("1.1", 1).Encode(), releaseOf("1.2", 2).Encode()},
		join.ManifestDocument: {{1}, {2}},
		join.PlanDocument:     {signedBody(t, envelope.Plan, 1), signedBody(t, envelope.Plan, 2)},
	} {
		good := versions[0]
		g := mustPut(t, d, kind, good)
		for _, damaged := range [][]byte{versions[1], good[:len(good)-1]} {
			require.NoError(t, os.WriteFile(d.file(kind, g), damaged, 0o600))
			_, err := d.Get(kind, g)
			require.ErrorIs(t, err, ErrNoDocument, kind)
			got, err := d.Get(kind, mustPut(t, d, kind, good))
			require.NoError(t, err, kind)
			require.Equal(t, good, got, kind)
		}
	}
}

// The digest of a plan does not cover its signatures, so a download must not overwrite a valid copy.
func TestOnlyReplaceOverwritesAPlan(t *testing.T) {
	d := NewDocuments(t.TempDir())
	first, second := signedBody(t, envelope.Plan, 1), signedBody(t, envelope.Plan, 1)
	require.NoError(t, d.Replace(join.PlanDocument, first))
	g := mustPut(t, d, join.PlanDocument, second)
	got, err := d.Get(join.PlanDocument, g)
	require.NoError(t, err)
	require.Equal(t, first, got)
	require.NoError(t, d.Replace(join.PlanDocument, second))
	got, err = d.Get(join.PlanDocument, g)
	require.NoError(t, err)
	require.Equal(t, second, got)

	require.NoError(t, os.Remove(d.file(join.PlanDocument, g)))
	require.NoError(t, os.MkdirAll(filepath.Join(d.file(join.PlanDocument, g), "obstacle"), 0o700))
	require.Error(t, d.Replace(join.PlanDocument, first))
}

func TestInvalidDocumentsAreNotStored(t *testing.T) {
	d := NewDocuments(t.TempDir())
	for kind, data := range map[join.DocumentKind][]byte{
		join.ReleaseDocument: make([]byte, join.ReleaseDocument.Limit()+1), join.PlanDocument: []byte("not a plan"), "unknown": nil,
	} {
		_, err := d.Put(kind, data)
		require.Error(t, err, kind)
		require.Error(t, d.Replace(kind, data), kind)
		all, err := d.All(kind)
		require.NoError(t, err)
		require.Empty(t, all, kind)
	}
}

func TestEvictionSparesDocumentsInUse(t *testing.T) {
	small := func(i int) []byte { return []byte{byte(i)} }
	for _, tt := range []struct {
		kind     join.DocumentKind
		document func(int) []byte
		last     []byte
		kept     int // of 70 documents, without the one in use
	}{
		{join.PlanDocument, func(i int) []byte { return signedBody(t, envelope.Plan, i) }, signedBody(t, envelope.Plan, -1), 64},
		{join.RosterDocument, func(i int) []byte { return signedBody(t, envelope.Roster, i) }, signedBody(t, envelope.Roster, -1), 64},
		{join.ManifestDocument, small, make([]byte, manifestBytes/minManifests), minManifests},
		{join.ReleaseDocument, small, make([]byte, join.ReleaseDocument.Limit()), 70},
	} {
		synctest.Test(t, func(t *testing.T) {
			d := NewDocuments(t.TempDir())
			var all []manifest.Digest
			d.Protect(func(k join.DocumentKind) map[manifest.Digest]bool {
				return map[manifest.Digest]bool{all[0]: k == tt.kind}
			})
			for i := range 70 {
				all = append(all, mustPut(t, d, tt.kind, tt.document(i)))
				time.Sleep(time.Hour)
			}
			all = append(all, mustPut(t, d, tt.kind, tt.last))
			left, err := d.All(tt.kind)
			require.NoError(t, err)
			require.ElementsMatch(t, append(all[len(all)-tt.kept:], all[0]), left, tt.kind)
		})
	}
}

func TestTheCacheOfDecodedDocumentsIsBounded(t *testing.T) {
	var c DecodedCache[int]
	for i := range maxDecoded + 1 {
		c.Put(manifest.Digest{byte(i)}, &i)
		require.Equal(t, &i, c.Get(manifest.Digest{byte(i)}))
	}
	require.Nil(t, c.Get(manifest.Digest{0}))
}
