package store

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store/storetest"
)

// TestJournalDamaged corrupts each byte of a journal, and truncates it to various lengths. Open
// must hash the files and recover every intact chunk.
func TestJournalDamaged(t *testing.T) {
	sample := storetest.NewSample(8)
	s := memorySlot(t)
	img := openSlot(t, s, sample.Manifest)
	for n := range sample.Manifest.Chunks {
		if n%3 != 0 {
			require.NoError(t, img.WriteChunk(n, sample.Chunk(n)))
		}
	}
	require.NoError(t, img.Close())
	good, err := os.ReadFile(s.journal)
	require.NoError(t, err)
	require.NoError(t, img.Damage(4))

	check := func(name string, journal []byte) {
		require.NoError(t, os.WriteFile(s.journal, journal, 0o600))
		img := openSlot(t, s, sample.Manifest)
		for n := range sample.Manifest.Chunks {
			require.Equal(t, n%3 != 0 && n != 4, img.HasChunk(n), "chunk %d, journal %s", n, name)
		}
		storetest.RequireChunks(t, sample, img)
		require.NoError(t, img.Close())
	}
	for at := range good {
		flipped := append([]byte(nil), good...)
		flipped[at] ^= 1 << (at % 8)
		check("flipped", flipped)
		if at%*stride == 0 || at < 10 {
			check("cut", good[:at])
		}
	}
	check("longer", append(good[:len(good):len(good)], 0))
}

// With the journal of another image, Open empties the slot and nothing else.
func TestJournalOfAnotherImage(t *testing.T) {
	s := newSlot(t)
	old, next := storetest.NewSample(1), storetest.NewSample(2)
	img := openSlot(t, s, old.Manifest)
	storetest.Fill(t, old, img)
	require.NoError(t, img.Seal(t.Context()))
	require.NoError(t, img.Close())
	neighbour := filepath.Join(filepath.Dir(s.dir), "slot.txt")
	require.NoError(t, os.WriteFile(neighbour, []byte("keep"), 0o600))

	img = openSlot(t, s, next.Manifest)
	chunks, _ := img.Missing()
	require.Equal(t, len(next.Manifest.Chunks), chunks)
	storetest.Fill(t, next, img)
	require.NoError(t, img.Seal(t.Context()))
	require.NoError(t, Verify(t.Context(), s.dir, next.Manifest))
	require.NoError(t, img.Close())
	require.FileExists(t, neighbour)
}

// Open removes the temporary journal files that a power failure can leave next to the slot. It
// keeps unrelated files.
func TestTornJournalsAreRemoved(t *testing.T) {
	sample, s := storetest.NewSample(1), newSlot(t)
	for _, name := range []string{"begun anew", "taken up"} {
		others := []string{".slot.journal.bak", ".slot.journal.", "slot.journal.17"}
		for _, f := range append(others, ".slot.journal.17") {
			require.NoError(t, os.WriteFile(filepath.Join(filepath.Dir(s.dir), f), nil, 0o600))
		}
		require.NoError(t, openSlot(t, s, sample.Manifest).Close())
		for _, f := range others {
			require.FileExists(t, filepath.Join(filepath.Dir(s.dir), f), name)
		}
		require.NoFileExists(t, filepath.Join(filepath.Dir(s.dir), ".slot.journal.17"), name)
	}
}

func FuzzJournal(f *testing.F) {
	r := record{image: manifest.Sum(nil), chunks: 11, held: manifest.Bitmap{0x21, 0x04}}
	f.Add(r.encode())
	r.held, r.sealed = manifest.Bitmap{0xff, 0x07}, true
	f.Add(r.encode())
	f.Add(append([]byte{0}, r.encode()[1:]...)) // another magic number
	unknownFlag := r.encode()
	unknownFlag[journalHead-5] = 2
	f.Add(unknownFlag)
	f.Add((&record{}).encode())
	f.Add((&record{chunks: -1}).encode()) // the count overflows a 32-bit int
	f.Fuzz(func(t *testing.T, b []byte) {
		// Random input rarely passes the checksum, so also test it with a corrected checksum.
		for _, b := range [][]byte{b, fixChecksum(b)} {
			r, err := decodeRecord(b)
			if err != nil {
				require.Equal(t, record{}, r)
				continue
			}
			require.Equal(t, b, r.encode())
			require.LessOrEqual(t, r.held.Count(), r.chunks)
		}
	})
}

func fixChecksum(b []byte) []byte {
	contents := b[:max(0, len(b)-manifest.DigestBytes)]
	sum := manifest.Sum(contents)
	return append(contents[:len(contents):len(contents)], sum[:]...)
}
