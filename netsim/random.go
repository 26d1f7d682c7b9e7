package netsim

import (
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
)

// A randomStream is the random source for one purpose. It is a hash of the seed and the purpose, so
// removing one item from a scenario does not change the random values of the others.
type randomStream [sha256.Size]byte

func (w *World) random(purpose ...any) randomStream {
	return sha256.Sum256(fmt.Append(nil, w.seed, purpose))
}

// fill fills b with pseudorandom bytes.
func (d randomStream) fill(b []byte) {
	r := rand.NewChaCha8(d)
	_, _ = r.Read(b) // never fails
}

// number returns the first 64 bits of d.
func (d randomStream) number() uint64 { return binary.LittleEndian.Uint64(d[:]) }

// key derives an ed25519 key from d.
func (d randomStream) key() ed25519.PrivateKey { return ed25519.NewKeyFromSeed(d[:]) }
