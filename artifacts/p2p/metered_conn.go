package p2p

import (
	"encoding/binary"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"

	"golang.org/x/sys/unix"
)

// A meteredConn is a raw connection that counts its traffic, so that a dead connection can be
// distinguished from a busy one. While corked, it coalesces writes. TLS writes records of at most
// 16 KiB, and a system call costs as much as copying one record.
type meteredConn struct {
	net.Conn
	bytesRead atomic.Int64
	sent      atomic.Int64 // bytes written to the raw connection
	wrote     func(int)    // called with the size of each write; may be nil
	tuner     *tuner       // nil if the connection has no TCP socket

	// writing is a semaphore of capacity 1 that guards out. The muxer's sender takes it, and
	// occasionally crypto/tls does so while reading.
	writing chan struct{}
	out     *buffer // nil unless corked

	// The reader owns the fields below.
	strictEOF bool            // report EOF as an error, or TLS would treat truncation as a clean end
	sys       syscall.RawConn // nil if the connection is not an operating system socket
	in        *buffer         // data read from the socket but not yet returned; nil if none
	encrypted bool            // the incoming data consists of TLS records
	records   recordTracker   // position within the incoming TLS records
	lowWater  lowWater
	// taken counts the plaintext bytes read from the stream. needed is the count that must be
	// reached before the reader can make progress; see Stream.Expect.
	taken, needed int64
}

// bufferBytes is enough for one muxer frame plus the encryption overhead.
const bufferBytes = 72 << 10

// A buffer holds data in transit. Most connections are idle, so a connection takes a buffer from
// the pool only while it has data.
type buffer struct {
	from, to int // b[from:to] is not consumed yet
	b        [bufferBytes]byte
}

var buffers = sync.Pool{New: func() any { return new(buffer) }}

func newMeteredConn(raw net.Conn, wrote func(int)) *meteredConn {
	p := &meteredConn{Conn: raw, wrote: wrote, writing: make(chan struct{}, 1)}
	if c, ok := raw.(syscall.Conn); ok {
		// An error is harmless: it only results in smaller reads.
		p.sys, _ = c.SyscallConn()
	}
	return p
}

// startRecords declares that all further incoming data consists of TLS records, so the reader may
// sleep until a record is complete. Only the reader may call it.
func (p *meteredConn) startRecords() {
	if p.sys == nil {
		return
	}
	p.encrypted, p.lowWater = true, newLowWater(p.sys)
	if p.in != nil {
		p.records.advance(p.in.b[p.in.from:p.in.to])
	}
}

// received returns how many bytes have arrived, including those of an incomplete record.
func (p *meteredConn) received() int64 {
	if p.sys != nil {
		if n := received(p.sys); n > 0 {
			return n
		}
	}
	return p.bytesRead.Load()
}

// Write implements net.Conn. While the connection is corked, Write buffers the data and reports it
// as written. If sending that data fails later, a later call to Write or uncork returns the error.
func (p *meteredConn) Write(b []byte) (int, error) {
	if p.wrote != nil {
		p.wrote(len(b))
	}
	p.writing <- struct{}{}
	defer func() { <-p.writing }()
	o := p.out
	if o == nil {
		return p.writeRaw(b)
	}
	if len(b) > len(o.b)-o.to {
		if err := o.send(p); err != nil {
			return 0, err
		}
	}
	if len(b) > len(o.b) {
		return p.writeRaw(b)
	}
	o.to += copy(o.b[o.to:], b)
	return len(b), nil
}

// writeRaw writes to the raw connection.
func (p *meteredConn) writeRaw(b []byte) (int, error) {
	if p.tuner != nil {
		p.tuner.beforeWrite()
	}
	n, err := writeSocket(p.Conn, p.sys, b)
	p.sent.Add(int64(n))
	return n, err
}

// Close implements net.Conn. It keeps the socket's final statistics.
func (p *meteredConn) Close() error {
	if p.tuner != nil {
		p.tuner.stats()
	}
	return p.Conn.Close()
}

// cork starts to coalesce writes. It does nothing if the connection is already corked.
func (p *meteredConn) cork() {
	p.writing <- struct{}{}
	if p.out == nil {
		p.out = buffers.Get().(*buffer)
	}
	<-p.writing
}

// uncork stops coalescing writes and sends the buffered data.
func (p *meteredConn) uncork() error {
	p.writing <- struct{}{}
	defer func() { <-p.writing }()
	o := p.out
	if o == nil {
		return nil
	}
	p.out = nil
	err := o.send(p)
	buffers.Put(o)
	return err
}

// send writes the buffered data to p. It empties the buffer even if the write fails.
func (o *buffer) send(p *meteredConn) error {
	n := o.to
	o.to = 0
	if n == 0 {
		return nil
	}
	_, err := p.writeRaw(o.b[:n])
	return err
}

// Read implements net.Conn. crypto/tls reads one record at a time, so Read saves system calls by
// fetching up to bufferBytes from the kernel. It keeps the surplus for the next call.
func (p *meteredConn) Read(b []byte) (int, error) {
	n, err := p.read(b)
	if err == io.EOF && p.strictEOF {
		err = errTruncated
	}
	return n, err
}

// errTruncated means that the connection ended in the middle of a stream.
var errTruncated = errors.New("the connection was aborted")

func (p *meteredConn) read(b []byte) (int, error) {
	if p.in == nil && p.sys == nil {
		n, err := p.Conn.Read(b)
		p.bytesRead.Add(int64(n))
		return n, err
	}
	if p.in == nil {
		if err := p.fill(); err != nil {
			return 0, err
		}
	}
	n := copy(b, p.in.b[p.in.from:p.in.to])
	if p.in.from += n; p.in.from == p.in.to {
		p.in.from, p.in.to = 0, 0
		buffers.Put(p.in)
		p.in = nil
	}
	return n, nil
}

// fill waits for data and reads it into a pooled buffer. It holds no buffer while it waits. Within
// a TLS record, it sleeps until the whole record has arrived, because waking up for each packet
// costs more than all other processing of the packet.
func (p *meteredConn) fill() error {
	var failed error
	err := p.sys.Read(func(fd uintptr) (done bool) {
		for again := true; again && failed == nil; {
			if done, failed = p.tryFill(int(fd)); done || failed != nil {
				return true
			}
			again, failed = p.lowWater.await(int(fd), p.missing())
		}
		return failed != nil
	})
	if err != nil {
		return err
	}
	return failed
}

// missing returns the minimum number of bytes that must arrive before the reader can make progress.
// It assumes that crypto/tls reads from the connection only after it has consumed all complete TLS
// records.
func (p *meteredConn) missing() int { return p.records.bytesNeeded(int(max(0, p.needed-p.taken))) }

// tryFill reads the available data without blocking. done is false if there is none.
func (p *meteredConn) tryFill(fd int) (done bool, err error) {
	in := buffers.Get().(*buffer)
	n, err := readSocket(fd, in.b[:])
	for err == unix.EINTR {
		n, err = readSocket(fd, in.b[:])
	}
	if n > 0 {
		in.to = n
		p.in = in
		p.bytesRead.Add(int64(n))
		if p.encrypted {
			p.records.advance(in.b[:n])
		}
		return true, nil
	}
	buffers.Put(in)
	switch err {
	case nil:
		return false, io.EOF
	case unix.EAGAIN:
		return false, nil
	}
	return false, os.NewSyscallError("read", err)
}

// secureConn is the authenticated connection below the muxer, which is its only writer. It closes
// the raw connection without a TLS close_notify, which could block on a dead link.
type secureConn struct {
	net.Conn
	raw *meteredConn
}

// Write encrypts b and sends it at once.
func (s secureConn) Write(b []byte) (int, error) {
	s.raw.cork()
	n, err := s.Conn.Write(b)
	if e := s.raw.uncork(); e != nil && err == nil {
		return 0, e
	}
	return n, err
}

func (s secureConn) Close() error { return s.raw.Close() }

// recordHeaderBytes is the size of a TLS record header. Its last two bytes hold the length of the
// record's body (RFC 8446 §5.1).
const recordHeaderBytes = 5

// recordOverhead is the minimum that TLS 1.3 adds to a record's plaintext: the content type and the
// authentication tag.
const recordOverhead = 1 + 16

// maxRecordBytes is the maximum plaintext size of a TLS record.
const maxRecordBytes = 16 << 10

// A recordTracker follows the TLS record boundaries in a byte stream to determine how much of the
// current record is missing. A record cannot be decrypted until it is complete.
type recordTracker struct {
	head [recordHeaderBytes]byte
	got  int // bytes received of head; reset to zero when head is complete
	rest int // bytes missing from the record's body, once head is complete
}

// advance processes the next bytes of the stream.
func (w *recordTracker) advance(b []byte) {
	for len(b) > 0 {
		if w.rest > 0 {
			n := min(w.rest, len(b))
			w.rest -= n
			b = b[n:]
			continue
		}
		n := copy(w.head[w.got:], b)
		w.got += n
		b = b[n:]
		if w.got == recordHeaderBytes {
			w.got, w.rest = 0, int(binary.BigEndian.Uint16(w.head[3:]))
		}
	}
}

// bytesNeeded returns the minimum number of encrypted bytes that must still arrive before two
// conditions hold: the current record is complete, and the requested amount of plaintext can be
// decrypted. plain is that amount in bytes, counted from the start of the current record.
func (w *recordTracker) bytesNeeded(plain int) int {
	if w.rest > 0 {
		plain -= max(0, int(binary.BigEndian.Uint16(w.head[3:]))-recordOverhead)
	}
	if plain <= 0 {
		return w.rest
	}
	records := (plain + maxRecordBytes - 1) / maxRecordBytes
	return w.rest + plain + records*(recordHeaderBytes+recordOverhead) - w.got
}
