// Package sums computes the SHA-256 digests of many chunks faster than hashing them one by one.
//
// A robot hashes every byte that it downloads, and again when it uploads it. On a fast link,
// hashing dominates its CPU time. A single SHA-256 computation leaves the processor half idle,
// because each step depends on the previous one. On amd64, this package therefore interleaves
// several inputs (multi-buffer hashing). With the SHA extensions it hashes two at a time, in about
// 0.6 times the time. Otherwise it hashes eight at a time with AVX-512 or AVX2. On other
// architectures it uses the standard library.
//
// Deprecated: Only Starling itself needs this. It keeps working, but other programs should not use it.
package sums

import (
	"crypto/sha256"
	"encoding"
	"encoding/binary"
	"fmt"
	"hash"
	"slices"

	"github.com/starling-swarm/starling/artifacts/lists"
)

// Of returns the SHA-256 digest of each part. It hashes several parts in parallel where the
// processor allows that. Sixteen parts per call are enough for full speed.
func Of(parts [][]byte) [][sha256.Size]byte {
	if len(kernels) > 0 && len(parts) >= kernels[0].minLanes {
		return kernels[0].of(parts)
	}
	return lists.Map(parts, sha256.Sum256)
}

// A kernel is an implementation that hashes several parts in parallel, one per lane.
type kernel struct {
	lanes    int // the most parts that it hashes at a time
	minLanes int // fewer parts are faster to hash sequentially
	// blocks hashes the first n blocks of each lane's rest into its state. Each rest must be long
	// enough.
	blocks func(busy []lane, n int)
}

// A lane is a part that is being hashed.
type lane struct {
	part  int
	state [8]uint32 // hash state after the bytes that precede rest
	rest  []byte
}

// initialState is the initial hash value of SHA-256 (FIPS 180-4 §5.3.3).
var initialState = [8]uint32{
	0x6a09e667, 0xbb67ae85, 0x3c6ef372, 0xa54ff53a,
	0x510e527f, 0x9b05688c, 0x1f83d9ab, 0x5be0cd19,
}

// of returns the digest of each part. It starts with the longest parts, so that the lanes, which
// hash different parts in parallel, finish at about the same time.
func (k kernel) of(parts [][]byte) [][sha256.Size]byte {
	lanes := make([]lane, len(parts))
	for i, p := range parts {
		lanes[i] = lane{i, initialState, p}
	}
	slices.SortFunc(lanes, func(a, b lane) int { return len(b.rest) - len(a.rest) })
	out := make([][sha256.Size]byte, len(parts))
	for len(lanes) > 0 {
		busy, shortest := lanes[:min(k.lanes, len(lanes))], 0
		for i := range busy {
			if len(busy[i].rest) < len(busy[shortest].rest) {
				shortest = i
			}
		}
		if n := len(busy[shortest].rest) / sha256.BlockSize; n > 0 && len(busy) >= k.minLanes {
			k.blocks(busy, n)
			for i := range busy {
				busy[i].rest = busy[i].rest[n*sha256.BlockSize:]
			}
		}
		l := busy[shortest]
		h := resume(l.state, len(parts[l.part])-len(l.rest))
		h.Write(l.rest)
		h.Sum(out[l.part][:0])
		busy[shortest], lanes = busy[0], lanes[1:]
	}
	return out
}

// resume returns a standard library hash that continues from the intermediate SHA-256 state. bytes
// is the amount of input that was already hashed, and must be a whole number of blocks. resume
// relies on the format of the hash's MarshalBinary.
func resume(state [8]uint32, bytes int) hash.Hash {
	var b [4 + sha256.Size + sha256.BlockSize + 8]byte
	copy(b[:], "sha\x03")
	for i, word := range state {
		binary.BigEndian.PutUint32(b[4+4*i:], word)
	}
	binary.BigEndian.PutUint64(b[len(b)-8:], uint64(bytes))
	h := sha256.New()
	if err := h.(encoding.BinaryUnmarshaler).UnmarshalBinary(b[:]); err != nil {
		panic(fmt.Sprintf("sums: cannot restore the SHA-256 state: %v", err)) // the tests detect a format change first
	}
	return h
}
