package wire

import (
	"encoding/binary"
	"math"
)

// Have, Ask and Sent are said for every piece, by every peer, and are a few numbers each. They are
// written and read here without reflection, which costs a robot that was asleep more than the
// packet does. The bytes are those of package canonical, which takes all that is not plainly right.

// Major types of CBOR (RFC 8949 §3.1), and what its first byte says of how long the number is.
const (
	cborNumber, cborBytes, cborArray = 0 << 5, 2 << 5, 4 << 5
	cborOneByte, cborTwo, cborFour   = 24, 25, 26
)

// appendShort appends the body of f, if that is one of the short frames.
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

// parseShort returns the short frame of type t of which body is the one encoding, or nil.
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

// cutHead takes the number off the head of an item. What it makes of anything else does not matter:
// parseShort writes it again and compares.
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
