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
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/pace"
	"github.com/starling-swarm/starling/artifacts/tcpinfo"
	"github.com/starling-swarm/starling/artifacts/wire"
)

// pacedWriter writes to a stream at the rate that the shaper allows. A write that blocks for
// stallTimeout fails.
type pacedWriter struct {
	ctx   context.Context // ends with the stream; stored because Write takes no context
	s     Stream
	shape *shaper
	peer  string
	local bool // this node is no seed, and the peer is on its network

	observed time.Time // when the stream's round trip was last reported to shape
}

// awaitWindow blocks until the node's window has room for n more bytes of this stream; see package
// delay. It returns at once if the stream does not measure its link.
func (p *pacedWriter) awaitWindow(n int) error {
	s, ok := p.s.(interface{ Link() tcpinfo.Stats })
	if !ok || p.shape.health == nil {
		return nil
	}
	for full := false; ; full = true {
		if full || time.Since(p.observed) >= delay.Interval {
			p.observed = time.Now()
			p.shape.observe(p.peer, s.Link(), p.local)
		}
		wait := p.shape.admit(p.peer, n)
		if wait == 0 {
			return nil
		}
		select {
		case <-time.After(wait):
		case <-p.ctx.Done():
			return p.ctx.Err()
		}
	}
}

func (p *pacedWriter) Write(b []byte) (int, error) {
	for done := 0; done < len(b); {
		part := b[done : done+p.shape.step(len(b)-done)]
		if err := p.shape.wait(p.ctx, pace.Bulk, p.peer, len(part)); err != nil {
			return done, err
		}
		if len(b) > shortFrameBytes { // announcements do not wait
			if err := p.awaitWindow(len(part)); err != nil {
				return done, err
			}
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

// meteredReader reads from a stream at the node's download rate, and calls onRead when bytes
// arrive. Delaying the next read applies backpressure to the sender.
type meteredReader struct {
	ctx    context.Context // as in pacedWriter
	r      io.Reader
	shape  *shaper // the download shaper
	onRead func()
}

func (m meteredReader) Read(b []byte) (int, error) {
	n, err := m.r.Read(b[:m.shape.step(len(b))])
	if n == 0 {
		return n, err
	}
	if m.onRead(); m.shape.unlimited.Load() {
		return n, err
	}
	if e := m.shape.wait(m.ctx, pace.Bulk, "", n); e != nil {
		return n, e
	}
	m.onRead() // the local rate limit must not count as a stall of the peer
	return n, err
}

// expectReader is a buffered reader that forwards Expect calls to its stream, if the stream
// supports them.
type expectReader struct {
	*bufio.Reader
	s Stream
}

// Expect implements wire.Expecter.
func (e expectReader) Expect(bytes int) {
	if s, ok := e.s.(wire.Expecter); ok && bytes > e.Buffered() {
		s.Expect(bytes - e.Buffered())
	}
}

// codec decompresses chunks. All streams share one decoder and take turns using it, so memory does
// not grow with the number of streams.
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

// errEncoding means that a chunk cannot be decompressed or has the wrong length.
var errEncoding = errors.New("artifacts: the compressed data has the wrong length or is not valid zstd")

// decode returns the content of a chunk that must have the given length. A compressed chunk is
// decompressed into buf. The output never exceeds length bytes.
func (c *codec) decode(d wire.Data, length int, buf *[]byte) ([]byte, error) {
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

// compressor compresses the chunks of one stream. After a chunk that did not shrink, it skips
// compression for an exponentially growing number of chunks. Neighboring chunks of an image tend to
// be similar, and compressing incompressible data costs more than sending it.
type compressor struct {
	buf        []byte
	skip, next int // chunks to skip now, and after the next incompressible chunk
}

const maxSkip = 32

// sharedEncoder is used by all exchanges of a process, one chunk at a time, because its tables take
// megabytes. It is used through the streaming API. EncodeAll creates a channel, which would tie the
// encoder to one synctest bubble.
var sharedEncoder struct {
	sync.Mutex
	enc *zstd.Encoder
}

// compress appends data to buf as one zstd frame.
func compress(data, buf []byte) (_ []byte, err error) {
	sharedEncoder.Lock()
	defer sharedEncoder.Unlock()
	if sharedEncoder.enc == nil {
		if sharedEncoder.enc, err = zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(manifest.MaxChunkBytes)); err != nil {
			return nil, err
		}
	}
	out := bytes.NewBuffer(buf)
	sharedEncoder.enc.ResetContentSize(out, int64(len(data)))
	_, err = sharedEncoder.enc.Write(data)
	err = errors.Join(err, sharedEncoder.enc.Close())
	return out.Bytes(), err
}

// encode returns the encoding and the bytes to send for a chunk.
func (p *compressor) encode(data []byte) (wire.Encoding, []byte) {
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

// shrinks compresses data into p.buf and reports whether that saves at least 5 %.
func (p *compressor) shrinks(data []byte) bool {
	if noise.Is(data) {
		return false
	}
	var err error
	p.buf, err = compress(data, p.buf[:0])
	return err == nil && len(p.buf) <= len(data)-len(data)/20
}
