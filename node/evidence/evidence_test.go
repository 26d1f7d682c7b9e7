package evidence

import (
	"bytes"
	"crypto/ed25519"
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

func TestSignatureIsBoundToItsListAndDomain(t *testing.T) {
	key, list := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), manifest.Sum([]byte("list"))
	signature := Given.Sign(key, list)
	signer, err := Given.Verify(list, signature)
	require.NoError(t, err)
	require.Equal(t, envelope.KeyOf(key), signer)
	_, err = Collected.Verify(list, signature)
	require.ErrorIs(t, err, ErrDamaged)
	_, err = Given.Verify(manifest.Sum(nil), signature)
	require.ErrorIs(t, err, ErrDamaged)
	_, err = Given.Verify(list, nil)
	require.ErrorIs(t, err, ErrDamaged)
}

// frames returns a stream with one uncompressed frame for each argument.
func frames(all ...string) (stream []byte) {
	w := NewWriter(func(frame []byte, _ bool) error { stream = append(stream, frame...); return nil })
	for _, f := range all {
		_ = w.frame([]byte(f), true)
	}
	return stream
}

func discard(string) (io.Writer, error) { return io.Discard, nil }

func TestReadRefusesUnsafeNamesAndFrames(t *testing.T) {
	require.NoError(t, Read(bytes.NewReader(frames("logs/app/log.1", "text", "")), discard))
	for _, bad := range [][]byte{
		frames("../up", ""), frames("a/../../up", ""), frames("/root", ""), frames(`a\b`, ""), frames("a\n", ""), frames("-rf", ""), frames(""),
		frames("log", "", "LOG", ""), {0xff, 0xff, 0xff, 0xff}, {0, 0, 0, 1, 9},
	} {
		require.ErrorIs(t, Read(bytes.NewReader(bad), discard), ErrDamaged, "%q", bad)
	}
	require.ErrorIs(t, Read(bytes.NewReader(frames("log", "text")), discard), io.ErrUnexpectedEOF)
}

func FuzzRead(f *testing.F) {
	f.Add(frames("log", string(make([]byte, frameBytes)), ""))
	f.Fuzz(func(t *testing.T, stream []byte) {
		_ = Read(bytes.NewReader(stream), func(name string) (io.Writer, error) {
			require.True(t, ValidName(name))
			return io.Discard, nil
		})
	})
}
