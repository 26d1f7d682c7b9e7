package wire

import (
	"encoding/binary"
	"math"
)

// Every peer sends Have, Ask and Sent for every piece, and each of these frames holds only a few
// numbers. This file encodes and decodes them without reflection, which on an otherwise idle robot
// costs more than the packet itself. The encoding is identical to that of package canonical, which
// handles all other frames and all invalid input.

// The CBOR major types (RFC 8949 §3.1), and the values in an item's first byte that indicate an
// argument of one, two or four bytes.
const (
	cborNumber, cborBytes, cborArray = 0 << 5, 2 << 5, 4 << 5
	cborOneByte, cborTwo, cborFour   = 24, 25, 26
)

// appendShort appends the body of f to b. ok is false if f has no fast path.
func appendShort(b []byte, f Frame) (_ []byte, ok bool) {
	switch f := f.(type) {
	case Sent:
		return appendHead(append(b, cborArray|1), cborNumber, f.Piece), true
	case Ask:
		b = appendHead(append(b, cborArray|2), cborNumber, f.Piece)
		return append(appendHead(b, cborBytes, uint32(len(f.Chunks))), f.Chunks...), len(f.Chunks) > 0
	case Have:
		b = appendHead(append(b, cborArray|1), cborArray, uint32(len(f.Pieces)))
		for _, piece := range f.Pieces {
			b = appendHead(b, cborNumber, piece)
		}
		return b, len(f.Pieces) > 0
	}
	return nil, false
}

func appendHead(b []byte, major byte, n uint32) []byte {
	switch {
	case n < cborOneByte:
		return append(b, major|byte(n))
	case n <= math.MaxUint8:
		return append(b, major|cborOneByte, byte(n))
	case n <= math.MaxUint16:
		return binary.BigEndian.AppendUint16(append(b, major|cborTwo), uint16(n))
	}
	return binary.BigEndian.AppendUint32(append(b, major|cborFour), n)
}

// parseShort decodes the body of a Have, Ask or Sent frame of type t. It returns nil for other
// types, and if body is not the canonical encoding.
func parseShort(t byte, body []byte) (f Frame) {
	if len(body) < 2 {
		return nil
	}
	n, rest := cutHead(body[1:])
	switch t {
	case Sent{}.frameType():
		f = Sent{Piece: n}
	case Ask{}.frameType():
		if _, rest = cutHead(rest); len(rest) <= MaxBitmapBytes {
			f = Ask{Piece: n, Chunks: append([]byte(nil), rest...)}
		}
	case Have{}.frameType():
		pieces := make([]uint32, min(n, MaxHave))
		for i := range pieces {
			pieces[i], rest = cutHead(rest)
		}
		f = Have{Pieces: pieces}
	}
	var room [64]byte
	if again, ok := appendShort(room[:0], f); !ok || string(again) != string(body) {
		return nil
	}
	return f
}

// cutHead parses the argument in the head of a CBOR item and returns the remaining bytes. Its
// result for invalid input does not matter, because parseShort re-encodes the frame and compares.
func cutHead(b []byte) (n uint32, rest []byte) {
	if len(b) == 0 {
		return 0, nil
	}
	more := b[0] & 0x1f
	if more < cborOneByte {
		return uint32(more), b[1:]
	}
	end := min(len(b), 1+1<<(more-cborOneByte))
	for _, c := range b[1:end] {
		n = n<<8 | uint32(c)
	}
	return n, b[end:]
}
