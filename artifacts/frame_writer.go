package artifacts

import (
	"bufio"
	"time"

	"github.com/starling-swarm/starling/artifacts/pace"
	"github.com/starling-swarm/starling/artifacts/wire"
)

// A corker is a Stream that joins writes by itself; see p2p.Stream.Cork.
type corker interface {
	Cork() bool
	Uncork() error
}

// A frameWriter joins a server's frames until Flush, or until there are enough.
//
// Over a corker, and while no rate is limited, the bytes of a chunk are a write of their own. So they are
// not copied, and the receiver reads in the first packet how many they are, and sleeps until all have come.
type frameWriter struct {
	out    *pacedWriter
	buf    *bufio.Writer // of out
	corked corker        // out's stream, while it is corked
}

func newFrameWriter(out *pacedWriter) *frameWriter {
	return &frameWriter{out: out, buf: bufio.NewWriterSize(out, pace.Quantum)}
}

// put writes a frame, which may wait for Flush.
func (w *frameWriter) put(f wire.Frame) error {
	if _, ok := f.(wire.Data); !ok {
		return wire.Write(w.buf, f)
	}
	if c, ok := w.out.s.(corker); ok && w.out.shape.free() && (w.corked != nil || c.Cork()) {
		w.corked = c
		return wire.Write(apart{w.buf, w.out}, f)
	}
	if err := w.uncork(); err != nil {
		return err
	}
	return wire.Write(w.buf, f)
}

// apart writes what is long by itself, behind what is buffered.
type apart struct {
	buf *bufio.Writer
	out *pacedWriter
}

func (a apart) Write(b []byte) (int, error) {
	if len(b) <= shortFrames {
		return a.buf.Write(b)
	}
	if err := a.buf.Flush(); err != nil {
		return 0, err
	}
	return a.out.Write(b)
}

// pending reports whether something waits for Flush.
func (w *frameWriter) pending() bool { return w.corked != nil || w.buf.Buffered() > 0 }

// Flush sends all that was put.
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
