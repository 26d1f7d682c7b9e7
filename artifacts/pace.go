package artifacts

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/starling-swarm/starling/artifacts/internal/delay"
	"github.com/starling-swarm/starling/artifacts/internal/noise"
	"github.com/starling-swarm/starling/artifacts/internal/tcp"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/pace"
	"github.com/starling-swarm/starling/artifacts/wire"
)

// pacedWriter writes to a stream as the shaper allows. A write that makes no headway
// for the time of silence is an error.
type pacedWriter struct {
	ctx   context.Context // ends with the stream: an io.Writer cannot be handed one
	s     Stream
	shape *shaper
	peer  string

	observed time.Time // when the stream's round trip was last reported to shape
}

// observe reports the stream's round trip, if it has one and a report is due.
func (p *pacedWriter) observe() {
	if s, ok := p.s.(interface{ Link() tcp.Stats }); ok && time.Since(p.observed) >= delay.Interval {
		p.observed = time.Now()
		p.shape.observe(p.peer, s.Link())
	}
}

func (p *pacedWriter) Write(b []byte) (int, error) {
	for done := 0; done < len(b); {
		if len(b) > shortFrames { // an idle stream's round trip is out of date
			p.observe()
		}
		part := b[done : done+p.shape.step(len(b)-done)]
		if err := p.shape.wait(p.ctx, pace.Bulk, p.peer, len(part)); err != nil {
			return done, err
		}
		if err := p.s.SetWriteDeadline(time.Now().Add(stallTimeout)); err != nil {
			return done, err
		}
		n, err := p.s.Write(part)
		if done += n; err != nil {
			return done, err
		}
	}
	return len(b), nil
}

// meteredReader reads from a stream at the node's download rate, and says when bytes
// came. Not reading on holds the sender back.
type meteredReader struct {
	ctx   context.Context // as in paced
	r     io.Reader
	shape *shaper // of what is taken in
	heard func()
}

func (m meteredReader) Read(b []byte) (int, error) {
	n, err := m.r.Read(b[:m.shape.step(len(b))])
	if n == 0 {
		return n, err
	}
	if m.heard(); m.shape.unlimited.Load() {
		return n, err
	}
	if e := m.shape.wait(m.ctx, pace.Bulk, "", n); e != nil {
		return n, e
	}
	m.heard() // it is us who were slow
	return n, err
}

// expecting is a buffered stream that is told what the reader needs, if it wants to know.
type expecting struct {
	*bufio.Reader
	s Stream
}

// Expect implements wire.Expecter.
func (e expecting) Expect(bytes int) {
	if s, ok := e.s.(wire.Expecter); ok && bytes > e.Buffered() {
		s.Expect(bytes - e.Buffered())
	}
}

// codec unpacks chunks. Its buffers are shared by all streams: each waits
// for the one before, so that many streams need no more memory.
type codec struct {
	dec *zstd.Decoder
}

func newCodec() (*codec, error) {
	dec, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1),
		zstd.WithDecoderMaxMemory(manifest.MaxChunkBytes), zstd.WithDecodeAllCapLimit(true))
	if err != nil {
		return nil, err
	}
	return &codec{dec}, nil
}

// errEncoding says that a chunk's bytes cannot be what was asked for.
var errEncoding = errors.New("artifacts: wrong length, or not zstd")

// unpack returns the bytes of a chunk of the given length, in buf if they were
// packed. It never makes more than that many.
func (c *codec) unpack(d wire.Data, length int, buf *[]byte) ([]byte, error) {
	data := d.Bytes
	if d.Encoding == wire.Zstd {
		if cap(*buf) < length {
			*buf = make([]byte, length)
		}
		var err error
		if data, err = c.dec.DecodeAll(data, (*buf)[:0:length]); err != nil {
			return nil, errEncoding
		}
	}
	if len(data) != length {
		return nil, errEncoding
	}
	return data, nil
}

// packer packs the chunks of one stream. After a chunk that did not shrink it leaves
// the next ones alone, more of them each time: they lie near each other in the
// image, and packing what is packed already costs more than sending it.
type packer struct {
	buf        []byte
	skip, next int // chunks to leave alone: now, and after the next failure
}

const maxSkip = 32

// zipper serves all exchanges of a process, one chunk at a time, for its tables take megabytes. It is used as a
// stream: EncodeAll makes a channel, which would tie it to one synctest bubble.
var zipper struct {
	sync.Mutex
	enc *zstd.Encoder
}

// zip appends data to buf as one frame.
func zip(data, buf []byte) (_ []byte, err error) {
	zipper.Lock()
	defer zipper.Unlock()
	if zipper.enc == nil {
		if zipper.enc, err = zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(manifest.MaxChunkBytes)); err != nil {
			return nil, err
		}
	}
	out := bytes.NewBuffer(buf)
	zipper.enc.ResetContentSize(out, int64(len(data)))
	_, err = zipper.enc.Write(data)
	err = errors.Join(err, zipper.enc.Close())
	return out.Bytes(), err
}

// pack returns data as it should go on the wire.
func (p *packer) pack(data []byte) (wire.Encoding, []byte) {
	if p.skip > 0 {
		p.skip--
		return wire.Raw, data
	}
	if !p.shrinks(data) {
		p.skip = p.next
		p.next = min(max(1, 2*p.next), maxSkip)
		return wire.Raw, data
	}
	p.next = 0
	return wire.Zstd, p.buf
}

// shrinks packs data into buf, and reports whether that pays.
func (p *packer) shrinks(data []byte) bool {
	if noise.Is(data) {
		return false
	}
	var err error
	p.buf, err = zip(data, p.buf[:0])
	return err == nil && len(p.buf) <= len(data)-len(data)/20
}
