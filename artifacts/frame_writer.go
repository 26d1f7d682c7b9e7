package artifacts

import (
	"bufio"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/pace"
	"github.com/starling-swarm/starling/artifacts/wire"
)

// A corker is a Stream that can coalesce writes itself; see p2p.Stream.Cork.
type corker interface {
	Cork() bool
	Uncork() error
}

// A frameWriter buffers a server's frames until Flush is called or the buffer is full.
//
// If the stream is a corker and no rate limit applies, the content of each chunk is written
// separately. That avoids a copy. It also lets the receiver read the chunk's length from the first
// packet and sleep until the whole chunk has arrived.
type frameWriter struct {
	out    *pacedWriter
	buf    *bufio.Writer // wraps out
	corked corker        // out's stream, while it is corked
}

func newFrameWriter(out *pacedWriter) *frameWriter {
	return &frameWriter{out: out, buf: bufio.NewWriterSize(out, pace.Quantum)}
}

// put writes a frame. The frame may stay buffered until Flush.
func (w *frameWriter) put(f wire.Frame) error {
	if _, ok := f.(wire.Data); !ok {
		return wire.Write(w.buf, f)
	}
	if c, ok := w.out.s.(corker); ok && w.out.shape.unthrottled() && (w.corked != nil || c.Cork()) {
		w.corked = c
		return wire.Write(splitWriter{w.buf, w.out}, f)
	}
	if err := w.uncork(); err != nil {
		return err
	}
	return wire.Write(w.buf, f)
}

// splitWriter buffers short writes. For a long write, it flushes the buffer and then writes
// directly to out.
type splitWriter struct {
	buf *bufio.Writer
	out *pacedWriter
}

func (a splitWriter) Write(b []byte) (int, error) {
	if len(b) <= shortFrameBytes {
		return a.buf.Write(b)
	}
	if err := a.buf.Flush(); err != nil {
		return 0, err
	}
	return a.out.Write(b)
}

// pending reports whether any data is waiting for Flush.
func (w *frameWriter) pending() bool { return w.corked != nil || w.buf.Buffered() > 0 }

// Flush sends all buffered frames.
func (w *frameWriter) Flush() error {
	if err := w.buf.Flush(); err != nil {
		return err
	}
	return w.uncork()
}

func (w *frameWriter) uncork() error {
	c := w.corked
	if c == nil {
		return nil
	}
	w.corked = nil
	if err := w.out.s.SetWriteDeadline(time.Now().Add(stallTimeout)); err != nil {
		return err
	}
	return c.Uncork()
}

// frameLimit limits the number of frames other than Data that a peer may send on one stream.
type frameLimit struct {
	pieces, frames int
}

// check rejects a frame that has a piece index out of range. It also rejects frames once the peer
// has sent too many in total. That limit is high enough for each piece to be announced, offered,
// requested and ended several times.
func (t *frameLimit) check(f wire.Frame) error {
	var pieces []uint32
	switch f := f.(type) {
	case wire.Data:
		return nil
	case wire.Have:
		pieces = f.Pieces
	case wire.Soon:
		pieces = f.Pieces
	case wire.Lost:
		pieces = f.Pieces
	case wire.Offer:
		pieces = []uint32{f.Piece}
	case wire.Ask:
		pieces = []uint32{f.Piece}
	case wire.Cancel:
		pieces = []uint32{f.Piece}
	case wire.Sent:
		pieces = []uint32{f.Piece}
	case wire.Refuse:
		pieces = []uint32{f.Piece}
	}
	if t.frames += max(1, len(pieces)); t.frames > 16*t.pieces+1024 {
		return fmt.Errorf("%w: sent too many control frames", errProtocol)
	}
	if i := slices.IndexFunc(pieces, func(i uint32) bool { return i >= uint32(t.pieces) }); i >= 0 {
		return fmt.Errorf("%w: message %T refers to piece %d, but the image has %d pieces", errProtocol, f, pieces[i], t.pieces)
	}
	return nil
}
