package p2p

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"

	"golang.org/x/sys/unix"
)

// A meteredConn is a raw connection that counts what it hears, so that a dead one can
// be told from a busy one. While corked, it joins what is written to it: TLS
// writes records of 16 KiB at most, and a system call costs as much as copying that.
type meteredConn struct {
	net.Conn
	heard atomic.Int64 // bytes read
	sent  atomic.Int64 // bytes that were taken to be sent
	wrote func(int)    // is told of bytes to write; may be nil
	tuner *tuner       // nil if the connection has no TCP socket

	// writing holds one token, taken by whoever writes: the muxer's sender, and
	// rarely TLS itself from where it reads. It guards out.
	writing chan struct{}
	out     *buffer // nil unless corked

	// The reader's.
	strictEOF bool            // an end that the peer has not announced is an error: TLS takes it for the stream's
	sys       syscall.RawConn // nil if the connection is not the kernel's
	in        *buffer         // what was read and not asked for yet; nil is nothing
	encrypted bool            // what comes is TLS records
	records   recordWalk      // of what was read
	lowWater  lowWater
	// taken is how many bytes were read of the stream that the records carry, and needed how many
	// must have come before whoever reads them can go on; see Stream.Expect.
	taken, needed int64
}

// bufferBytes holds one frame of the muxer with what encryption adds.
const bufferBytes = 72 << 10

// A buffer is bytes on their way. Connections own one only while there are some:
// most are idle.
type buffer struct {
	from, to int // what is not gone yet
	b        [bufferBytes]byte
}

var buffers = sync.Pool{New: func() any { return new(buffer) }}

func newMeteredConn(raw net.Conn, wrote func(int)) *meteredConn {
	p := &meteredConn{Conn: raw, wrote: wrote, writing: make(chan struct{}, 1)}
	if c, ok := raw.(syscall.Conn); ok {
		// Without it, reads are smaller, and that is all.
		p.sys, _ = c.SyscallConn()
	}
	return p
}

// startRecords says that from now on all that comes is TLS records: the reader may sleep
// until one is whole. Only the reader calls it.
func (p *meteredConn) startRecords() {
	if p.sys == nil {
		return
	}
	p.encrypted, p.lowWater = true, newLowWater(p.sys)
	if p.in != nil {
		p.records.pass(p.in.b[p.in.from:p.in.to])
	}
}

// received is how many bytes have come, with those of a record that is not whole yet.
func (p *meteredConn) received() int64 {
	if p.sys != nil {
		if n := received(p.sys); n > 0 {
			return n
		}
	}
	return p.heard.Load()
}

// Write implements net.Conn. Of what is held back it says that it was written; if it
// cannot be sent after all, send says so.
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

// cork begins to join writes, unless that has begun.
func (p *meteredConn) cork() {
	p.writing <- struct{}{}
	if p.out == nil {
		p.out = buffers.Get().(*buffer)
	}
	<-p.writing
}

// uncork ends cork and sends what was held back.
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

// send empties the buffer, in any case.
func (o *buffer) send(p *meteredConn) error {
	n := o.to
	o.to = 0
	if n == 0 {
		return nil
	}
	_, err := p.writeRaw(o.b[:n])
	return err
}

// Read implements net.Conn. It takes all that the kernel has, up to a buffer, and keeps
// what b does not hold for the next call: TLS asks for one record at a time.
func (p *meteredConn) Read(b []byte) (int, error) {
	n, err := p.read(b)
	if err == io.EOF && p.strictEOF {
		err = errCut
	}
	return n, err
}

// errCut is a connection that ended within a stream.
var errCut = errors.New("the connection was cut")

func (p *meteredConn) read(b []byte) (int, error) {
	if p.in == nil && p.sys == nil {
		n, err := p.Conn.Read(b)
		p.heard.Add(int64(n))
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

// fill waits for bytes and reads them. It takes a buffer when there are some. Within a
// record it sleeps until the rest is there: to be woken by each packet costs more than all
// else that is done with it.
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

// missing is how many bytes must come at least before the reader can go on. TLS asks for more
// only when all that whole records held is taken.
func (p *meteredConn) missing() int { return p.records.until(int(max(0, p.needed-p.taken))) }

// tryFill reads what the kernel has; done is false if that is nothing.
func (p *meteredConn) tryFill(fd int) (done bool, err error) {
	in := buffers.Get().(*buffer)
	n, err := readSocket(fd, in.b[:])
	for err == unix.EINTR {
		n, err = readSocket(fd, in.b[:])
	}
	if n > 0 {
		in.to = n
		p.in = in
		p.heard.Add(int64(n))
		if p.encrypted {
			p.records.pass(in.b[:n])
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

// secureConn is the authenticated connection under the muxer, which alone writes to it.
// It closes the raw connection without a TLS farewell, which could block on a dead
// link.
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
