package p2p

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/multiformats/go-multistream"

	"github.com/starling-swarm/starling/artifacts/envelope"
)

// A Stream is a net.Conn to one peer for one protocol. One goroutine may read while another writes.
// The caller of Open, or the handler that receives the stream, must close it.
type Stream struct {
	c        *conn
	s        network.MuxedStream
	protocol string
	// countedIn points to Host.inbound or Host.circuits for an open incoming stream. Host.mu guards it.
	countedIn *map[envelope.Key]int
	done      atomic.Bool // closed or reset locally
}

var _ net.Conn = (*Stream)(nil)

// Peer returns the authenticated key of the other end.
func (s *Stream) Peer() envelope.Key { return s.c.key }

// Protocol returns the protocol that was negotiated when the stream was opened.
func (s *Stream) Protocol() string { return s.protocol }

// Read reads data from the peer. It returns io.EOF after the peer's CloseWrite or Close. Other
// errors are ErrReset, net.ErrClosed and os.ErrDeadlineExceeded.
func (s *Stream) Read(b []byte) (int, error) {
	n, err := s.s.Read(b)
	return n, s.translateError(err)
}

// Expect hints that the reader needs the given number of further bytes before it can make progress.
// Call it only if the peer is certain to send those bytes. Reads may then sleep until much of the
// data has arrived, which saves costly wake-ups. The hint affects only direct streams; see
// Host.OpenDirect.
func (s *Stream) Expect(bytes int) {
	if d, ok := s.s.(directStream); ok {
		d.expect(bytes)
	}
}

// Write writes b; it blocks while the peer does not read. Errors are as for Read.
func (s *Stream) Write(b []byte) (int, error) {
	n, err := s.s.Write(b)
	return n, s.translateError(err)
}

// Cork buffers writes until Uncork is called or the stream ends. The data is then sent with few
// system calls and in full packets. The peer can still decrypt the data of each Write without
// waiting for the next Write. Cork reports whether it took effect. It works only on a direct stream
// (see Host.OpenDirect) that has not failed.
func (s *Stream) Cork() bool {
	d, ok := s.s.(directStream)
	return ok && d.cork(true) == nil // the next Write returns the error
}

// Uncork sends the buffered data. It blocks and fails like Write.
func (s *Stream) Uncork() error {
	if d, ok := s.s.(directStream); ok {
		return s.translateError(d.cork(false))
	}
	return nil
}

// CloseWrite closes the sending direction. The peer reads io.EOF after the remaining data.
func (s *Stream) CloseWrite() error { return s.translateError(s.s.CloseWrite()) }

// Close closes both directions and always returns nil. Written data is still delivered if the
// connection survives. Call CloseWrite first to detect a failure. A peer that is still writing is
// not notified and may block. Use Reset to stop it.
func (s *Stream) Close() error {
	if s.done.Swap(true) {
		return nil
	}
	defer s.c.host.release(s)
	_ = s.s.Close() // an error only means that the stream has already ended
	return nil
}

// Reset aborts the stream. The peer's reads and writes return ErrReset.
func (s *Stream) Reset() error { return s.reset(network.StreamNoError) }

func (s *Stream) reset(why network.StreamErrorCode) error {
	if s.done.Swap(true) {
		return nil
	}
	defer s.c.host.release(s)
	return s.s.ResetWithError(why)
}

// SetDeadline sets the read and write deadlines. A zero t clears them.
func (s *Stream) SetDeadline(t time.Time) error { return s.s.SetDeadline(t) }

// SetReadDeadline sets the deadline for reads.
func (s *Stream) SetReadDeadline(t time.Time) error { return s.s.SetReadDeadline(t) }

// SetWriteDeadline sets the deadline for writes.
func (s *Stream) SetWriteDeadline(t time.Time) error { return s.s.SetWriteDeadline(t) }

// LocalAddr returns the local address of the raw connection.
func (s *Stream) LocalAddr() net.Addr { return s.c.raw.LocalAddr() }

// RemoteAddr returns the remote address of the raw connection.
func (s *Stream) RemoteAddr() net.Addr { return s.c.raw.RemoteAddr() }

// translateError converts an error of the muxer to one of the errors that Read documents.
func (s *Stream) translateError(err error) error {
	var timeout net.Error
	switch {
	case err == nil || err == io.EOF:
		return err
	case s.done.Load():
		return net.ErrClosed
	case !s.c.mux.IsClosed() && errors.As(err, &timeout) && timeout.Timeout():
		return os.ErrDeadlineExceeded
	}
	return fmt.Errorf("%w: %v", ErrReset, err)
}

// header is the first line of every protocol negotiation.
const header = multistream.ProtocolID

// hello returns the message that each side sends to agree on protocol.
func hello(protocol string) []byte { return lines(header, protocol) }

func lines(all ...string) []byte {
	var b []byte
	for _, line := range all {
		b = binary.AppendUvarint(b, uint64(len(line)+1))
		b = append(append(b, line...), '\n')
	}
	return b
}

// readHello reads the peer's negotiation message and returns the protocol that it names.
func readHello(r io.Reader) (string, error) {
	first, err := multistream.ReadNextToken[string](r)
	if err != nil {
		return "", err
	}
	if first != header {
		return "", fmt.Errorf("the peer uses protocol %.40q, expected %q", first, header)
	}
	return multistream.ReadNextToken[string](r)
}

// preselected returns the protocol that the TLS handshake selected for the stream, if any.
func (s *Stream) preselected() string {
	if d, ok := s.s.(directStream); ok {
		return d.direct.protocol
	}
	return ""
}

// propose requests protocol and waits for the peer to accept it. If early is not nil, propose sends
// those bytes together with the request, and closes the stream for writing.
func (s *Stream) propose(protocol string, early []byte) error {
	if s.protocol = s.preselected(); s.protocol != "" {
		return nil
	}
	_, err := s.s.Write(append(hello(protocol), early...))
	if err == nil && early != nil {
		err = s.s.CloseWrite()
	}
	var got string
	if err == nil {
		got, err = readHello(s.s)
	}
	var reset *network.StreamError
	if early != nil && errors.As(err, &reset) && reset.Remote && reset.ErrorCode == network.StreamNoError {
		return s.translateError(err) // the handler failed, and its reset overtook the acceptance
	}
	if err != nil {
		return err
	}
	if got == busyLine {
		return fmt.Errorf("%w: the peer is not accepting streams", ErrBusy)
	}
	if got != protocol {
		return fmt.Errorf("%w: unexpected response %.40q to %q", ErrRefused, got, protocol)
	}
	s.protocol = protocol
	return nil
}

// serve negotiates the protocol of an incoming stream, and runs its handler if the peer is
// admitted.
func (s *Stream) serve(ctx context.Context) {
	h := s.c.host
	if err := s.s.SetDeadline(time.Now().Add(handshakeTimeout)); err != nil {
		_ = s.Reset()
		return
	}
	protocol := s.preselected()
	if protocol == "" {
		var err error
		if protocol, err = readHello(s.s); err != nil {
			h.cfg.Log.Debug("stream without a protocol", "peer", s.c.key.Short(), "err", err)
			_ = s.reset(network.StreamProtocolNegotiationFailed)
			return
		}
	}
	h.mu.Lock()
	handler := h.handlers[protocol]
	h.mu.Unlock()
	if handler == nil {
		_ = s.reset(network.StreamProtocolNegotiationFailed)
		return
	}
	if err := h.cfg.Admit(s.c.key, protocol); err != nil {
		h.cfg.Log.Info("stream refused", "peer", s.c.key.Short(), "protocol", protocol, "err", err)
		_ = s.reset(network.StreamGated)
		return
	}
	s.protocol = protocol
	if s.preselected() == "" {
		if _, err := s.s.Write(hello(protocol)); err != nil {
			_ = s.Reset()
			return
		}
	}
	if err := s.s.SetDeadline(time.Time{}); err != nil {
		_ = s.Reset()
		return
	}
	handler(ctx, s)
}
