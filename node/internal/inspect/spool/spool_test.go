package spool

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/evidence"
	"github.com/starling-swarm/starling/node/model"
)

func giving(data []byte) Fill {
	return func(_ context.Context, put func([]byte, bool) error) error {
		w := evidence.NewWriter(put)
		w.Bytes("log", data)
		return w.Close(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)))
	}
}

// fetch downloads a spool, verifies its signature and returns its files.
func fetch(t *testing.T, dir string, fill Fill) map[string]*bytes.Buffer {
	var s Store
	defer s.Close()
	var stream []byte
	for total := int64(0); total == 0 || int64(len(stream)) < total; {
		p, err := s.Piece(t.Context(), &model.EvidenceRequest{ID: "12345678", Offset: int64(len(stream)), Bytes: 100_000}, dir, fill)
		require.NoError(t, err)
		stream, total = append(stream, p.Data...), p.Total
	}
	files := map[string]*bytes.Buffer{}
	require.NoError(t, evidence.Read(bytes.NewReader(stream), func(name string) (io.Writer, error) {
		files[name] = &bytes.Buffer{}
		return files[name], nil
	}))
	list := files[evidence.ListFile]
	_, err := evidence.Given.Verify(manifest.Sum(list.Bytes()), files[evidence.SignatureFile].Bytes())
	require.NoError(t, err)
	require.Contains(t, list.String(), evidence.Listed("log", manifest.Sum(files["log"].Bytes())))
	return files
}

func TestLargeResponseSpillsToDisk(t *testing.T) {
	data := make([]byte, memoryBytes+1<<20)
	_, err := rand.NewChaCha8([32]byte{}).Read(data)
	require.NoError(t, err)
	dir := t.TempDir()
	files := fetch(t, dir, giving(data))
	require.True(t, bytes.Equal(data, files["log"].Bytes()))
	require.Empty(t, files[evidence.GapsFile].String())
	left, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Empty(t, left)

	files = fetch(t, filepath.Join(dir, "no disk"), giving(data))
	require.InDelta(t, memoryBytes, files["log"].Len(), 70_000)
	require.True(t, bytes.HasPrefix(data, files["log"].Bytes()))
	require.Contains(t, files[evidence.GapsFile].String(), "log: incomplete: check the free disk space")
}

func TestSpoolExpiresWithoutRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Store
		defer s.Close()
		ask := func(id string, offset int64) *model.EvidencePiece {
			p, err := s.Piece(t.Context(), &model.EvidenceRequest{ID: "request " + id, Offset: offset}, "", func(ctx context.Context, put func([]byte, bool) error) error {
				time.Sleep(fillWait * 3 / 2)
				return giving([]byte(id))(ctx, put)
			})
			require.NoError(t, err)
			return p
		}
		require.Zero(t, ask("a", 0).Total, "it is being gathered")
		require.NotEmpty(t, ask("a", 0).Data)
		for range 3 {
			time.Sleep(idleTimeout - time.Second)
			require.False(t, ask("a", 1).Gone)
		}
		time.Sleep(idleTimeout + time.Second)
		require.True(t, ask("a", 1).Gone)

		for _, id := range []string{"b", "c", "d"} {
			ask(id, 0)
		}
		require.True(t, ask("b", 1).Gone, "two at most")
		require.Empty(t, ask("c", ask("c", 1).Total).Data)
		require.True(t, ask("c", 1).Gone, "all of it has come")
		_, err := s.Piece(t.Context(), &model.EvidenceRequest{ID: "request d", Offset: -1}, "", nil)
		require.Error(t, err)
	})
}
