package main

import (
	"encoding/binary"
	"slices"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/artifacts/wire"
)

// A liar is a stream that corrupts outgoing data. It changes one byte in each Data frame of every
// tenth piece. To find the frames, it parses their headers; see package wire.
type liar struct {
	*p2p.Stream
	m    *manifest.Manifest
	head []byte // header of the current frame, including the chunk header of Data
	left int    // remaining bytes of the current frame
}

const (
	frameHead = 5             // length and type
	dataHead  = frameHead + 5 // plus the chunk's index and encoding
	dataType  = 5
)

// Write implements artifacts.Stream.
func (l *liar) Write(b []byte) (int, error) {
	b = slices.Clone(b) // Write must not modify the caller's buffer
	for i := 0; i < len(b); {
		if l.left > 0 {
			n := min(l.left, len(b)-i)
			l.left -= n
			i += n
			continue
		}
		l.head = append(l.head, b[i])
		i++
		switch {
		case len(l.head) < frameHead || l.head[4] == dataType && len(l.head) < dataHead:
			continue
		case l.head[4] == dataType && l.wrong(int(binary.BigEndian.Uint32(l.head[frameHead:]))):
			b[i-1] = byte(wire.Zstd) // falsely marks the chunk as compressed
		}
		l.left = int(binary.BigEndian.Uint32(l.head)) + 4 - len(l.head)
		l.head = l.head[:0]
	}
	return l.Stream.Write(b)
}

// wrong reports whether a chunk belongs to a piece that is to be corrupted.
func (l *liar) wrong(chunk int) bool {
	for i, p := range l.m.Pieces() {
		if chunk >= p.First && chunk < p.First+p.Count {
			return i%10 == 0
		}
	}
	return false
}
