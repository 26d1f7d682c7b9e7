// Package wire defines the frames of the image transfer protocol.
//
// A stream of Protocol transfers one image in one direction. The downloader opens the stream and
// sends a Hello with the image's digest and the pieces it has. The server responds with its own
// Hello. The server then announces new pieces with Have, and retracts corrupt pieces with Lost. It
// may announce a piece that it is still downloading, and then forwards the chunks as they arrive.
//
// The downloader requests the missing chunks of a piece with Ask, and receives them as Data. The
// server ends each Ask with exactly one Sent or Refuse. Cancel requests an early end. A piece must
// not be requested again before its previous Ask has ended.
//
// The downloader acknowledges each received piece with Have, which frees the server's send slot. A
// seed counts copies, so it also receives Have and Lost for all other pieces. A seed sends Offer to
// assign a piece to the downloader. A server sends Soon for the pieces that it is downloading from
// another site, or from the other side of a healed partition, so that its own side can wait for them.
//
// A frame consists of a length (4 bytes, big-endian, excluding itself), a type (1 byte) and a body.
// The body is deterministic CBOR, except for Data, which has a short header followed by the chunk's
// bytes.
package wire

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

const (
	// Protocol is the name of the stream protocol. Its number increases when the frames change.
	Protocol = "/starling/exchange/1"
	// Format is the format version in Hello.
	Format = 1

	dataHead = 5 // chunk (4 bytes) and encoding (1 byte)
	// MaxFrameBytes limits the size of a frame's type and body. It fits the largest uncompressed
	// chunk.
	MaxFrameBytes = 1 + dataHead + manifest.MaxChunkBytes
	// MaxBitmapBytes limits the size of a bitmap of pieces, or of a piece's chunks. It fits the
	// largest image.
	MaxBitmapBytes = max(manifest.MaxPieces, manifest.MaxPieceChunks) / 8
	maxSmallBytes  = MaxBitmapBytes + 128
	// MaxHave bounds the pieces in one Have, Soon or Lost.
	MaxHave = 256
)

// ErrFrame is wrapped by all errors for malformed frames. The peer violates the protocol, so the
// caller should close the stream.
var ErrFrame = errors.New("wire: bad frame")

// A Frame is one of Hello, Have, Soon, Offer, Ask, Data, Sent, Refuse, Lost and Cancel.
type Frame interface{ frameType() byte }

// Hello is the first frame in each direction of a stream.
type Hello struct {
	Format   uint            `cbor:"0,keyasint"`
	Manifest manifest.Digest `cbor:"1,keyasint"`
	Have     manifest.Bitmap `cbor:"2,keyasint"` // the sender's verified pieces
	Seed     bool            `cbor:"3,keyasint"` // the sender is a seed: request only offered pieces, except as a fallback
}

// Have announces additional pieces that are verified and written. A server may send it when it has
// only the first chunks of a piece.
type Have struct {
	_      struct{} `cbor:",toarray"`
	Pieces []uint32
}

// Soon announces pieces that the sender does not have yet, but is downloading from another site or
// network partition. For each piece, the sender later sends either Have or Lost.
type Soon struct {
	_      struct{} `cbor:",toarray"`
	Pieces []uint32
}

// Lost retracts pieces that were announced by Hello, Have, Soon or Offer. The sender does not have
// them.
type Lost struct {
	_      struct{} `cbor:",toarray"`
	Pieces []uint32
}

// Offer invites a downloader to request a piece. A seed sends it.
type Offer struct {
	_     struct{} `cbor:",toarray"`
	Piece uint32
}

// Ask requests chunks of a piece. Bit i of Chunks selects the piece's i-th chunk.
type Ask struct {
	_      struct{} `cbor:",toarray"`
	Piece  uint32
	Chunks manifest.Bitmap
}

// Cancel cancels a request that was made with Ask. The server responds with Refuse, or with Sent if
// it has already sent all chunks. It ignores a Cancel for a request that has ended. It also ignores
// a Cancel with Waiting set if it has started to send the piece.
type Cancel struct {
	_       struct{} `cbor:",toarray"`
	Piece   uint32
	Waiting bool // cancel only if the request is still queued
}

// Sent is the server's final response to an Ask frame, after it has sent all requested chunks.
type Sent struct {
	_     struct{} `cbor:",toarray"`
	Piece uint32
}

// Refuse is the server's final response to an Ask frame that it does not complete, because it does
// not have the piece or the request was canceled. No more chunks of the piece follow.
type Refuse struct {
	_     struct{} `cbor:",toarray"`
	Piece uint32
}

// Encoding specifies how the bytes of a Data frame are encoded.
type Encoding byte

// The encodings.
const (
	Raw  Encoding = 0
	Zstd Encoding = 1
)

// Data carries one chunk, by its index in the manifest.
type Data struct {
	Chunk    uint32
	Encoding Encoding
	Bytes    []byte
}

func (Hello) frameType() byte  { return 1 }
func (Have) frameType() byte   { return 2 }
func (Offer) frameType() byte  { return 3 }
func (Ask) frameType() byte    { return 4 }
func (Data) frameType() byte   { return 5 }
func (Sent) frameType() byte   { return 6 }
func (Refuse) frameType() byte { return 7 }
func (Lost) frameType() byte   { return 8 }
func (Cancel) frameType() byte { return 9 }
func (Soon) frameType() byte   { return 10 }

// Write sends one frame.
func Write(w io.Writer, f Frame) error {
	if d, ok := f.(Data); ok {
		return writeData(w, d)
	}
	head := make([]byte, 5, 32)
	b, ok := appendShort(head, f)
	if !ok {
		b = append(head, canonical.Encode(f)...)
	}
	binary.BigEndian.PutUint32(b, uint32(len(b)-4))
	b[4] = f.frameType()
	_, err := w.Write(b)
	return err
}

// writeData writes the header and the chunk separately, to avoid copying the chunk. A buffered
// writer coalesces the two writes.
func writeData(w io.Writer, d Data) error {
	var head [5 + dataHead]byte
	binary.BigEndian.PutUint32(head[:], uint32(1+dataHead+len(d.Bytes)))
	head[4] = d.frameType()
	binary.BigEndian.PutUint32(head[5:], d.Chunk)
	head[9] = byte(d.Encoding)
	if _, err := w.Write(head[:]); err != nil {
		return err
	}
	_, err := w.Write(d.Bytes)
	return err
}

// An Expecter is a reader that can be told how many bytes the caller needs before it can process
// any of them. The reader may then block until that many bytes have arrived.
type Expecter interface{ Expect(bytes int) }

// A Reader reads frames. The Bytes of a Data frame are valid until the next Read.
type Reader struct {
	// Place, if not nil, is called at the start of each Data frame. It returns the buffer, of
	// length bytes, into which the chunk is read.
	Place func(chunk uint32, bytes int) []byte

	r   io.Reader
	buf []byte
}

// NewReader returns a Reader that reads from r. r should be buffered, and may implement Expecter.
func NewReader(r io.Reader) *Reader { return &Reader{r: r} }

// Read returns the next frame. An error either comes from the underlying reader or wraps ErrFrame.
// Read returns io.EOF only between frames.
func (r *Reader) Read() (Frame, error) {
	var head [5]byte
	if _, err := io.ReadFull(r.r, head[:]); err != nil {
		return nil, err
	}
	n := binary.BigEndian.Uint32(head[:])
	limit := uint32(maxSmallBytes)
	if head[4] == (Data{}).frameType() {
		limit = MaxFrameBytes
	}
	if n == 0 || n > limit {
		return nil, fmt.Errorf("%w: invalid length for type %d: %d bytes", ErrFrame, head[4], n)
	}
	bytes := int(n - 1)
	if e, ok := r.r.(Expecter); ok {
		e.Expect(bytes)
	}
	if head[4] == (Data{}).frameType() {
		return r.readData(bytes)
	}
	body := r.buffer(bytes)
	if err := r.readRest(body); err != nil {
		return nil, err
	}
	if f := parseShort(head[4], body); f != nil {
		return f, nil
	}
	return parse(head[4], body)
}

// readData reads the body of a Data frame, which has the given size.
func (r *Reader) readData(bytes int) (Frame, error) {
	head := r.buffer(min(bytes, dataHead))
	if err := r.readRest(head); err != nil {
		return nil, err
	}
	if bytes <= dataHead || head[4] > byte(Zstd) {
		return nil, fmt.Errorf("%w: a data frame of %d bytes is too short or has an unknown encoding", ErrFrame, bytes)
	}
	d := Data{Chunk: binary.BigEndian.Uint32(head), Encoding: Encoding(head[4])}
	if r.Place != nil {
		d.Bytes = r.Place(d.Chunk, bytes-dataHead)
	} else {
		d.Bytes = r.buffer(bytes - dataHead)
	}
	if err := r.readRest(d.Bytes); err != nil {
		return nil, err
	}
	return d, nil
}

func (r *Reader) buffer(bytes int) []byte {
	if cap(r.buf) < bytes {
		r.buf = make([]byte, bytes)
	}
	return r.buf[:bytes]
}

// readRest fills b from the middle of a frame, where io.EOF is unexpected.
func (r *Reader) readRest(b []byte) error {
	_, err := io.ReadFull(r.r, b)
	if err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	return err
}

// parse decodes the body of a frame of type t. It does not handle Data.
func parse(t byte, body []byte) (Frame, error) {
	switch t {
	case 1:
		var f Hello
		err := canonical.DecodeFormat(body, maxSmallBytes, "hello", Format, &f)
		return checked(f, err, len(f.Have) <= MaxBitmapBytes)
	case 2:
		return decode(body, func(f Have) bool { return len(f.Pieces) <= MaxHave })
	case 3:
		return decode[Offer](body, nil)
	case 4:
		return decode(body, func(f Ask) bool { return len(f.Chunks) <= MaxBitmapBytes })
	case 6:
		return decode[Sent](body, nil)
	case 7:
		return decode[Refuse](body, nil)
	case 8:
		return decode(body, func(f Lost) bool { return len(f.Pieces) <= MaxHave })
	case 9:
		return decode[Cancel](body, nil)
	case 10:
		return decode(body, func(f Soon) bool { return len(f.Pieces) <= MaxHave })
	}
	return nil, fmt.Errorf("%w: unknown type %d", ErrFrame, t)
}

// decode decodes a frame of type F. fits checks its length, and is nil for a frame of a fixed size.
func decode[F Frame](body []byte, fits func(F) bool) (Frame, error) {
	var f F
	err := canonical.Decode(body, maxSmallBytes, &f)
	return checked(f, err, fits == nil || fits(f))
}

// checked returns f if err is nil and ok is true. Otherwise it returns an error that wraps
// ErrFrame.
func checked(f Frame, err error, ok bool) (Frame, error) {
	if err != nil {
		return nil, fmt.Errorf("%w: %v", ErrFrame, err)
	}
	if !ok {
		return nil, fmt.Errorf("%w: %T is too long", ErrFrame, f)
	}
	return f, nil
}
