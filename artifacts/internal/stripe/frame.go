package stripe

import (
	"encoding/binary"
	"fmt"
	"io"
	"math"
)

// The dialer starts each lane with a preamble: the stream's ID (8 bytes) and the lane's number (2).
// Lane 0 opens the stream; the others join it. Frames follow in both directions: a type (1 byte),
// a stream offset (8) and the length of the body (4). All numbers are big-endian.
const (
	preambleBytes = 10
	headerBytes   = 13

	// A data frame holds the bytes from its offset on. An empty one only requests an acknowledgement.
	frameData = 1
	// An ack frame confirms everything before its offset. Its body is the number of lanes that its
	// sender wants (1 byte), then for each lane its number (2) and the data frames received on it
	// (2, wrapping).
	frameAck = 2
	// An end frame gives the length of the stream. It has no body.
	frameEnd = 3

	maxBody      = 128 << 10
	laneAckBytes = 4
)

func preamble(stream uint64, lane uint16) []byte {
	return binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint64(nil, stream), lane)
}

type header struct {
	kind   byte
	offset int64
	length int
}

func (h header) append(b []byte) []byte {
	b = binary.BigEndian.AppendUint64(append(b, h.kind), uint64(h.offset))
	return binary.BigEndian.AppendUint32(b, uint32(h.length))
}

// readHeader reads and validates a frame header. buf must be large enough to hold a header.
func readHeader(r io.Reader, buf []byte) (header, error) {
	if _, err := io.ReadFull(r, buf[:headerBytes]); err != nil {
		return header{}, err
	}
	kind, offset, length := buf[0], binary.BigEndian.Uint64(buf[1:]), binary.BigEndian.Uint32(buf[9:])
	valid := kind == frameData && length <= maxBody ||
		kind == frameAck && length%laneAckBytes == 1 && length <= 1+maxLanes*laneAckBytes ||
		kind == frameEnd && length == 0
	if !valid || offset > math.MaxInt64-maxBody {
		return header{}, fmt.Errorf("%w: invalid frame of type %d with %d bytes at offset %d", ErrProtocol, kind, length, offset)
	}
	return header{kind, int64(offset), int(length)}, nil
}
