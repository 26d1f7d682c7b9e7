package noise

import (
	"bytes"
	"encoding/binary"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

const chunkBytes = 64 << 10

func random(seed, n int) []byte {
	data := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{byte(seed), byte(seed >> 8)}).Read(data)
	return data
}

func TestRandomBytesAreNoise(t *testing.T) {
	missed := 0
	for seed := range 500 {
		if !Is(random(seed, 16<<10+97*seed)) {
			missed++
		}
	}
	require.LessOrEqual(t, missed, 2)
}

// Data that zstd shrinks by 5 % or more is not classified as noise.
func TestCompressibleDataIsNotNoise(t *testing.T) {
	text := bytes.Repeat([]byte("the cart waits at the dock until its battery is full. "), chunkBytes/50)
	var counting, weights []byte
	r := rand.New(rand.NewPCG(1, 2))
	for i := range chunkBytes {
		counting = append(counting, byte(i))
		weights = binary.LittleEndian.AppendUint32(weights, math.Float32bits(float32(r.NormFloat64())))
	}
	for name, data := range map[string][]byte{
		"nothing":                nil,
		"text":                   text,
		"counting":               counting,
		"a model's weights":      weights,
		"a short run, repeated":  bytes.Repeat(random(1, 500), 128),
		"zeros at the end":       append(random(1, chunkBytes), make([]byte, chunkBytes/20)...),
		"text before the noise":  append(text[:chunkBytes/10:chunkBytes/10], random(1, chunkBytes)...),
		"too short for a sample": random(1, sampleBytes),
	} {
		require.False(t, Is(data), name)
	}
}
