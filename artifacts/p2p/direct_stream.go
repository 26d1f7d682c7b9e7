package p2p

import (
	"errors"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/starling-swarm/starling/artifacts/async"
)

// A directStream is the single stream of a direct connection.
type directStream struct{ direct *direct }

// Read implements network.MuxedStream.
func (s directStream) Read(b []byte) (int, error) {
	if err := s.direct.acquire(s.direct.reading); err != nil {
		return 0, err
	}
	defer func() { <-s.direct.reading }()
	n, err := s.direct.conn.Read(b)
	s.direct.raw.taken += int64(n)
	return n, err
}

// expect implements Stream.Expect.
func (s directStream) expect(bytes int) {
	if s.direct.acquire(s.direct.reading) != nil {
		return // the next Read returns the error
	}
	defer func() { <-s.direct.reading }()
	s.direct.raw.needed = s.direct.raw.taken + int64(bytes)
}

// Write implements network.MuxedStream.
func (s directStream) Write(b []byte) (int, error) {
	if err := s.direct.acquire(s.direct.writing); err != nil {
		return 0, err
	}
	defer func() { <-s.direct.writing }()
	return s.direct.write(b)
}

// cork implements Stream.Cork and Stream.Uncork.
func (s directStream) cork(corked bool) error {
	d := s.direct
	if err := d.acquire(d.writing); err != nil {
		return err
	}
	defer func() { <-d.writing }()
	if d.corked = corked; !corked && d.broken == nil {
		d.broken = d.raw.uncork()
	}
	return d.broken
}

// CloseWrite implements network.MuxedStream.
func (s directStream) CloseWrite() error {
	if err := s.direct.acquire(s.direct.writing); err != nil {
		return err
	}
	defer func() { <-s.direct.writing }()
	return s.direct.endWrites()
}

// acquire takes the reading or writing semaphore on behalf of the stream's user. If the stream has
// ended, acquire fails instead of waiting, because the method linger may hold the semaphore for a
// long time.
func (d *direct) acquire(token chan struct{}) error {
	select {
	case token <- struct{}{}: // fast path, taken for almost every record; cheaper than a blocking select
	default:
		select {
		case <-d.ended:
			return network.ErrReset
		case token <- struct{}{}:
		}
	}
	if async.IsClosed(d.ended) {
		<-token
		return network.ErrReset
	}
	return nil
}

// CloseRead implements network.MuxedStream.
func (s directStream) CloseRead() error { return s.SetReadDeadline(time.Unix(1, 0)) }

// Close implements network.MuxedStream.
func (s directStream) Close() error {
	s.direct.finish("")
	return nil
}

// Reset implements network.MuxedStream. It closes the connection first, so that no close_notify is
// sent.
func (s directStream) Reset() error {
	_ = s.direct.Close() // an error means that it was already closed
	s.direct.finish("")
	return nil
}

// ResetWithError implements network.MuxedStream. The peer receives the reason only if it has
// proposed a protocol and is still waiting for the response.
func (s directStream) ResetWithError(code network.StreamErrorCode) error {
	switch code {
	case network.StreamGated, network.StreamProtocolNegotiationFailed:
		s.direct.finish(refusedLine)
	case network.StreamRateLimited, network.StreamResourceLimitExceeded:
		s.direct.finish(busyLine)
	default:
		return s.Reset()
	}
	return nil
}

// SetDeadline implements network.MuxedStream.
func (s directStream) SetDeadline(t time.Time) error {
	return errors.Join(s.SetReadDeadline(t), s.SetWriteDeadline(t))
}

// SetReadDeadline implements network.MuxedStream.
func (s directStream) SetReadDeadline(t time.Time) error {
	s.direct.mu.Lock()
	defer s.direct.mu.Unlock()
	if async.IsClosed(s.direct.ended) {
		return network.ErrReset
	}
	return s.direct.conn.SetReadDeadline(t)
}

// SetWriteDeadline implements network.MuxedStream.
func (s directStream) SetWriteDeadline(t time.Time) error {
	s.direct.mu.Lock()
	defer s.direct.mu.Unlock()
	if async.IsClosed(s.direct.ended) {
		return network.ErrReset
	}
	s.direct.writeDeadline = t
	return s.direct.conn.SetWriteDeadline(t)
}
