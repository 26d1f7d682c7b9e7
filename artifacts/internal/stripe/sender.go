package stripe

import "fmt"

// A span is a range of stream offsets, from inclusive and to exclusive.
type span struct{ from, to int64 }

func (s span) len() int { return int(s.to - s.from) }

// A sender keeps written bytes until they are acknowledged, and cuts them into segments.
type sender struct {
	window int64
	buf    pages
	// acked <= sent <= written <= acked+window
	acked, sent, written int64
	resend               []span // sent before new data
}

// write buffers as much of b as there is room for.
func (s *sender) write(b []byte) int {
	n := int(min(int64(len(b)), s.sent+maxUnsent-s.written, s.acked+s.window-s.written))
	s.buf.put(s.written, b[:n])
	s.written += int64(n)
	return n
}

func (s *sender) hasWork() bool { return s.sent < s.written || len(s.resend) > 0 }

// next returns the next segment to send, of at most size bytes. If there is nothing to send, the
// segment is empty. The result fresh is true if the segment has not been sent before.
func (s *sender) next(size int) (segment span, fresh bool) {
	for len(s.resend) > 0 {
		first := &s.resend[0]
		first.from = max(first.from, s.acked)
		segment = span{first.from, min(first.to, first.from+int64(size))}
		if first.from = segment.to; first.from >= first.to {
			s.resend = s.resend[1:]
		}
		if segment.len() > 0 {
			return segment, false
		}
	}
	segment = span{s.sent, min(s.written, s.sent+int64(size))}
	s.sent = segment.to
	return segment, true
}

// repeat queues a segment to be sent again, unless it is acknowledged.
func (s *sender) repeat(segment span) {
	if segment.len() > 0 && segment.to > s.acked {
		s.resend = append(s.resend, segment)
	}
}

// ack frees the bytes before an offset. Acknowledgements may arrive out of order.
func (s *sender) ack(offset int64) error {
	if offset > s.sent {
		return fmt.Errorf("%w: %d bytes acknowledged, but only %d were sent", ErrProtocol, offset, s.sent)
	}
	s.acked = max(s.acked, offset)
	s.buf.discard(s.acked)
	return nil
}
