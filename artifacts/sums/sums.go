// Package sums hashes many chunks in less time than one after the other would take.
//
// A robot hashes every byte that it takes in, and again when it passes it on: on a fast
// link that is what it does most. SHA-256 leaves a processor half idle, for each step
// needs the one before. So on amd64 parts are hashed side by side: two where there are
// instructions for SHA, which takes about 0.6 x the time, else eight with AVX-512 or AVX2.
// Elsewhere it is the standard library, part by part.
package sums

import (
	"crypto/sha256"
	"encoding"
	"encoding/binary"
	"fmt"
	"hash"
	"slices"
)

// Of returns the SHA-256 of each part. Sixteen at a time are enough to keep all lanes busy.
func Of(parts [][]byte) [][sha256.Size]byte {
	if len(kernels) > 0 && len(parts) >= kernels[0].least {
		return kernels[0].of(parts)
	}
	out := make([][sha256.Size]byte, len(parts))
	for i, p := range parts {
		out[i] = sha256.Sum256(p)
	}
	return out
}

// A kernel hashes parts side by side.
type kernel struct {
	lanes int // so many at most
	least int // fewer take less time one after the other
	// blocks takes n blocks of each lane's rest, which it has, into its state.
	blocks func(busy []lane, n int)
}

// A lane is a part that is being hashed.
type lane struct {
	part  int
	state [8]uint32 // of what is gone of rest
	rest  []byte
}

// start is the state before the first block, FIPS 180-4 §5.3.3.
var start = [8]uint32{
	0x6a09e667, 0xbb67ae85, 0x3c6ef372, 0xa54ff53a,
	0x510e527f, 0x9b05688c, 0x1f83d9ab, 0x5be0cd19,
}

// of takes the longest parts first, so that the lanes end together.
func (k kernel) of(parts [][]byte) [][sha256.Size]byte {
	lanes := make([]lane, len(parts))
	for i, p := range parts {
		lanes[i] = lane{i, start, p}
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
		if n := len(busy[shortest].rest) / sha256.BlockSize; n > 0 && len(busy) >= k.least {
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

// resume is the standard library's hash after so many bytes, whole blocks, that led to
// a state. The form is that of its MarshalBinary.
func resume(state [8]uint32, bytes int) hash.Hash {
	var b [4 + sha256.Size + sha256.BlockSize + 8]byte
	copy(b[:], "sha\x03")
	for i, word := range state {
		binary.BigEndian.PutUint32(b[4+4*i:], word)
	}
	binary.BigEndian.PutUint64(b[len(b)-8:], uint64(bytes))
	h := sha256.New()
	if err := h.(encoding.BinaryUnmarshaler).UnmarshalBinary(b[:]); err != nil {
		panic(fmt.Sprintf("sums: the standard library does not take its own state: %v", err)) // a test sees it first
	}
	return h
}
