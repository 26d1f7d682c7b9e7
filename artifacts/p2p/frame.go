package p2p

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
)

// ErrFrame is returned for a frame that exceeds the limit. The peer uses another protocol or is
// malicious, so the caller should reset the stream.
var ErrFrame = errors.New("p2p: frame too large")

const (
	frameHead  = 4       // size of the big-endian length prefix
	firstAlloc = 4 << 10 // initial capacity of a frame's buffer
	smallFrame = 32 << 10
)

// WriteFrame writes the length of b as four big-endian bytes, followed by b. It does not retain b.
func WriteFrame(w io.Writer, b []byte) error {
	if uint64(len(b)) > math.MaxUint32 {
		return fmt.Errorf("%w: %d bytes", ErrFrame, len(b))
	}
	head := binary.BigEndian.AppendUint32(make([]byte, 0, frameHead+min(len(b), smallFrame)), uint32(len(b)))
	if len(b) <= smallFrame {
		_, err := w.Write(append(head, b...))
		return err
	}
	if _, err := w.Write(head); err != nil {
		return err
	}
	_, err := w.Write(b)
	return err
}

// ReadFrame reads a frame written by WriteFrame. It returns ErrFrame if the declared length exceeds
// limit. It returns io.EOF if the stream ends before the frame, and io.ErrUnexpectedEOF if it ends
// within the frame. Whatever the declared length, it uses no more than about three times as much
// memory as the bytes received.
func ReadFrame(r io.Reader, limit int) ([]byte, error) {
	var head [frameHead]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, err
	}
	announced := binary.BigEndian.Uint32(head[:])
	if int64(announced) > int64(limit) {
		return nil, fmt.Errorf("%w: %d bytes announced, the limit is %d", ErrFrame, announced, limit)
	}
	n := int(announced)
	buf := make([]byte, 0, min(n, firstAlloc))
	for len(buf) < n {
		have := len(buf)
		if have == cap(buf) {
			grown := make([]byte, have, min(n, 2*have))
			copy(grown, buf)
			buf = grown
		}
		got, err := io.ReadFull(r, buf[have:cap(buf)])
		buf = buf[:have+got]
		if err == io.EOF {
			err = io.ErrUnexpectedEOF
		}
		if err != nil {
			return nil, err
		}
	}
	return buf, nil
}

// Call opens a stream to peer, sends request as one frame, and returns the response, which is one
// frame of at most limit bytes. ctx applies to the whole call. If Call returns one of the errors of
// Open, the request was not sent. After any other error, the peer may have handled it.
func (h *Host) Call(ctx context.Context, peer envelope.Key, protocol string, request []byte, limit int) ([]byte, error) {
	s, err := h.Open(ctx, peer, protocol)
	if err != nil {
		return nil, err
	}
	return s.call(ctx, limit, func() error { return s.send(request) })
}

// CallAt is like Call, but dials the given address as OpenAt does.
func (h *Host) CallAt(ctx context.Context, addr string, peer envelope.Key, protocol string, request []byte, limit int) ([]byte, error) {
	s, err := h.OpenAt(ctx, addr, peer, protocol)
	if err != nil {
		return nil, err
	}
	return s.call(ctx, limit, func() error { return s.send(request) })
}

// Query is like Call, but only for idempotent requests. It sends the request together with the
// protocol proposal, so it takes one round trip instead of two. The drawback is that the peer may
// handle the request more than once. If Query returns ErrRefused or ErrNoAddress, the peer has not
// handled the request. After any other error, the peer may have handled it.
func (h *Host) Query(ctx context.Context, peer envelope.Key, protocol string, request []byte, limit int) ([]byte, error) {
	if len(request) > smallFrame { // a long write would look like a silent connection
		return h.Call(ctx, peer, protocol, request, limit)
	}
	return h.query(ctx, "", peer, protocol, request, limit)
}

// QueryAt is like Query, but dials the given address as OpenAt does.
func (h *Host) QueryAt(ctx context.Context, addr string, peer envelope.Key, protocol string, request []byte, limit int) ([]byte, error) {
	if len(request) > smallFrame || addr == "" {
		return h.CallAt(ctx, addr, peer, protocol, request, limit)
	}
	return h.query(ctx, addr, peer, protocol, request, limit)
}

func (h *Host) query(ctx context.Context, addr string, peer envelope.Key, protocol string, request []byte, limit int) ([]byte, error) {
	var early bytes.Buffer
	if err := WriteFrame(&early, request); err != nil {
		return nil, err
	}
	s, err := h.tryOpen(ctx, addr, peer, protocol, early.Bytes())
	if err != nil {
		return nil, h.reportOpen(ctx, err, peer, protocol)
	}
	return s.call(ctx, limit, func() error { return nil })
}

// send writes one frame and closes the stream for writing.
func (s *Stream) send(frame []byte) error {
	if err := WriteFrame(s, frame); err != nil {
		return err
	}
	return s.CloseWrite()
}

// call sends the request by calling the given function, reads the response, and closes s.
func (s *Stream) call(ctx context.Context, limit int, send func() error) (answer []byte, err error) {
	stop := context.AfterFunc(ctx, func() { _ = s.Reset() })
	defer func() {
		if stop(); err != nil {
			_ = s.Reset()
			if cause := context.Cause(ctx); cause != nil {
				err = cause
			}
			err = fmt.Errorf("call %s of %s: %w", s.protocol, s.Peer().Short(), err)
		}
	}()
	if err := send(); err != nil {
		return nil, err
	}
	answer, err = ReadFrame(s, limit)
	if err == io.EOF {
		err = fmt.Errorf("%w: stream ended without a response", ErrReset)
	}
	if err != nil {
		return nil, err
	}
	return answer, s.Close()
}

// Answer returns a handler for a request-response protocol. The handler reads one frame of at most
// limit bytes, calls f, and sends the result as one frame. timeout applies to the whole exchange,
// including the context passed to f. If f returns an error, the stream is reset. f must not retain
// request.
func Answer(limit int, timeout time.Duration, f func(ctx context.Context, peer envelope.Key, request []byte) ([]byte, error)) func(context.Context, *Stream) {
	return func(ctx context.Context, s *Stream) {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		if err := s.exchange(ctx, limit, timeout, f); err != nil {
			s.c.host.cfg.Log.Debug("cannot send the response", "peer", s.Peer().Short(), "protocol", s.protocol, "err", err)
			_ = s.Reset()
		}
	}
}

func (s *Stream) exchange(ctx context.Context, limit int, timeout time.Duration, f func(context.Context, envelope.Key, []byte) ([]byte, error)) error {
	if err := s.SetDeadline(time.Now().Add(timeout)); err != nil {
		return err
	}
	request, err := ReadFrame(s, limit)
	if err != nil {
		return fmt.Errorf("read the request: %w", err)
	}
	answer, err := f(ctx, s.Peer(), request)
	if err != nil {
		return err
	}
	if err := s.send(answer); err != nil {
		return fmt.Errorf("send the response: %w", err)
	}
	return s.Close()
}
