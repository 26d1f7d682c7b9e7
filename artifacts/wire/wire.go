// Package wire is the transfer protocol's frames.
//
// A stream of Protocol carries one image one way. The robot that fetches opens it
// and says Hello: which image, which pieces it has. The robot that serves answers
// with its own Hello, and tells of further pieces with Have, and with Lost of pieces
// that turned out damaged. A server may tell of a piece whose last chunks are still on their
// way to it, and sends them as they come. The fetcher tells the same to a seed, which counts
// copies; others hear from it only what they have sent it, for then it is the turn of the
// next. The fetcher sends Ask for a piece and gets its
// missing chunks as Data. Each Ask is ended by exactly one Sent or Refuse; Cancel
// asks for the end to come soon. A piece is not asked for again before its end. A
// seed sends Offer: "this piece is yours to ask for". Who fetches from another partition
// that has healed says so to its own side with Soon: "wait, and ask me".
//
// A frame is a length (4 bytes, big-endian, of what follows), a type (1 byte) and
// a body: deterministic CBOR, or for Data a short header and the chunk's bytes.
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
	// Protocol is the stream protocol; the number rises when frames change.
	Protocol = "/starling/exchange/1"
	// Format is the format of Hello.
	Format = 1

	dataHead = 5 // chunk (4 bytes) and encoding (1 byte)
	// MaxFrameBytes bounds a frame's type and body: a chunk that did not compress.
	MaxFrameBytes = 1 + dataHead + manifest.MaxChunkBytes
	// MaxBitmapBytes bounds a bitmap of pieces or of a piece's chunks: what the
	// largest image needs.
	MaxBitmapBytes = max(manifest.MaxPieces, manifest.MaxPieceChunks) / 8
	maxSmallBytes  = MaxBitmapBytes + 128
	// MaxHave bounds the pieces in one Have, Soon or Lost.
	MaxHave = 256
)

// ErrFrame is wrapped by every complaint about a frame: the other side does not
// speak the protocol; close the stream.
var ErrFrame = errors.New("wire: bad frame")

// A Frame is one of Hello, Have, Soon, Offer, Ask, Data, Sent, Refuse, Lost and Cancel.
type Frame interface{ frameType() byte }

// Hello opens each direction of a stream.
type Hello struct {
	Format   uint            `cbor:"0,keyasint"`
	Manifest manifest.Digest `cbor:"1,keyasint"`
	Have     manifest.Bitmap `cbor:"2,keyasint"` // pieces verified
	Seed     bool            `cbor:"3,keyasint"` // offers: ask only for what is offered, unless a fallback request is due
}

// Have announces further pieces, verified and written; from a server, perhaps their first chunks only.
type Have struct {
	_      struct{} `cbor:",toarray"`
	Pieces []uint32
}

// Soon announces pieces that are on their way here from another partition. Have or Lost
// follows.
type Soon struct {
	_      struct{} `cbor:",toarray"`
	Pieces []uint32
}

// Lost takes back what Hello, Have, Soon or Offer said: these pieces are not here.
type Lost struct {
	_      struct{} `cbor:",toarray"`
	Pieces []uint32
}

// Offer tells the fetcher that the seed means it to ask for the piece.
type Offer struct {
	_     struct{} `cbor:",toarray"`
	Piece uint32
}

// Ask wants the chunks of a piece that are in Chunks (bit i is the piece's i-th).
type Ask struct {
	_      struct{} `cbor:",toarray"`
	Piece  uint32
	Chunks manifest.Bitmap
}

// Cancel ends the wish for a piece that was asked for: the server stops soon, with
// Refuse, or with Sent if all was on its way already. A Cancel that comes after
// the end is ignored; so is one with Waiting if some of the piece is on its way.
type Cancel struct {
	_       struct{} `cbor:",toarray"`
	Piece   uint32
	Waiting bool // only if the piece still waits for its turn
}

// Sent ends the data of an asked piece: all chunks that were asked for came.
type Sent struct {
	_     struct{} `cbor:",toarray"`
	Piece uint32
}

// Refuse ends an Ask too: no (more) chunks of the piece will come, for it is not
// here, or it was canceled.
type Refuse struct {
	_     struct{} `cbor:",toarray"`
	Piece uint32
}

// Encoding says how the bytes of a Data frame are encoded.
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

// writeData sends the head and the bytes in two writes, which spares a copy of the
// chunk; a buffered writer joins them.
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

// An Expecter is a reader that wants to know when so many bytes are needed before any of them
// is of use: it can sleep meanwhile.
type Expecter interface{ Expect(bytes int) }

// A Reader reads frames. The bytes of a Data are valid until the next Read.
type Reader struct {
	// Place, unless it is nil, is called when a Data begins, and returns the so many bytes that it is read into.
	Place func(chunk uint32, bytes int) []byte

	r   io.Reader
	buf []byte
}

// NewReader reads from r, which should be buffered. It may be an Expecter.
func NewReader(r io.Reader) *Reader { return &Reader{r: r} }

// Read returns the next frame. Errors are those of the underlying reader, io.EOF
// only between frames, or wrap ErrFrame.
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
		return nil, fmt.Errorf("%w: type %d of %d bytes", ErrFrame, head[4], n)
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

// readData reads the body of a Data, which has so many bytes.
func (r *Reader) readData(bytes int) (Frame, error) {
	head := r.buffer(min(bytes, dataHead))
	if err := r.readRest(head); err != nil {
		return nil, err
	}
	if bytes <= dataHead || head[4] > byte(Zstd) {
		return nil, fmt.Errorf("%w: data of %d bytes", ErrFrame, bytes)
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

// readRest fills b with more of a frame that has begun.
func (r *Reader) readRest(b []byte) error {
	_, err := io.ReadFull(r.r, b)
	if err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	return err
}

// parse decodes the body of a frame of type t, which is not Data's.
func parse(t byte, body []byte) (Frame, error) {
	switch t {
	case 1:
		var f Hello
		err := canonical.DecodeFormat(body, maxSmallBytes, "hello", Format, &f)
		return checked(f, err, len(f.Have) <= MaxBitmapBytes)
	case 2:
		var f Have
		err := canonical.Decode(body, maxSmallBytes, &f)
		return checked(f, err, len(f.Pieces) <= MaxHave)
	case 3:
		var f Offer
		err := canonical.Decode(body, maxSmallBytes, &f)
		return checked(f, err, true)
	case 4:
		var f Ask
		err := canonical.Decode(body, maxSmallBytes, &f)
		return checked(f, err, len(f.Chunks) <= MaxBitmapBytes)
	case 6:
		var f Sent
		err := canonical.Decode(body, maxSmallBytes, &f)
		return checked(f, err, true)
	case 7:
		var f Refuse
		err := canonical.Decode(body, maxSmallBytes, &f)
		return checked(f, err, true)
	case 8:
		var f Lost
		err := canonical.Decode(body, maxSmallBytes, &f)
		return checked(f, err, len(f.Pieces) <= MaxHave)
	case 9:
		var f Cancel
		err := canonical.Decode(body, maxSmallBytes, &f)
		return checked(f, err, true)
	case 10:
		var f Soon
		err := canonical.Decode(body, maxSmallBytes, &f)
		return checked(f, err, len(f.Pieces) <= MaxHave)
	}
	return nil, fmt.Errorf("%w: unknown type %d", ErrFrame, t)
}

// checked returns f if it decoded and is within its bounds.
func checked(f Frame, err error, ok bool) (Frame, error) {
	if err != nil {
		return nil, fmt.Errorf("%w: %v", ErrFrame, err)
	}
	if !ok {
		return nil, fmt.Errorf("%w: %T is too long", ErrFrame, f)
	}
	return f, nil
}
