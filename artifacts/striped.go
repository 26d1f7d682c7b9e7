package artifacts

import (
	"context"
	"errors"
	"math"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/internal/stripe"
	"github.com/starling-swarm/starling/artifacts/schedule"
)

// StripedProtocol is the second stream protocol that Exchange.Serve handles. Peers.Open should
// prefer it, but must use it only for streams with a dedicated connection; see
// p2p.Host.OpenDirectOr.
//
// It uses the frames of Protocol, but spreads them over as many connections as a lossy link needs.
// It also lets a downloader pipeline enough requests to cover the round-trip time. Package
// artifacts/internal/stripe describes the format.
const StripedProtocol = "/starling/exchange/2"

// errNoLane means that the peer cannot accept another connection.
var errNoLane = errors.New("artifacts: the peer accepts no additional connection")

// asLane returns s as a lane, which is one of the parallel connections of a striped stream. It
// returns false unless the protocol of s is StripedProtocol.
func asLane(s Stream) (stripe.Lane, bool) {
	l, ok := s.(interface {
		stripe.Lane
		Protocol() string
	})
	return l, ok && l.Protocol() == StripedProtocol
}

// open opens a stream to a member. If both ends support it, the stream is striped, which means that
// it can use several parallel connections.
func (x *Exchange) open(ctx context.Context, to envelope.Key) (Stream, error) {
	s, err := x.cfg.Peers.Open(ctx, to)
	if err != nil {
		return nil, err
	}
	first, ok := asLane(s)
	if !ok {
		return s, nil
	}
	return x.stripes.Dial(first, func(ctx context.Context) (stripe.Lane, error) {
		s, err := x.cfg.Peers.Open(ctx, to)
		if err != nil {
			return nil, err
		}
		if l, ok := asLane(s); ok {
			return l, nil
		}
		return nil, errors.Join(errNoLane, s.Reset())
	}), nil
}

// accept returns the stream to serve for s. It returns nil if s was attached to a striped stream
// that is already being served.
func (x *Exchange) accept(s Stream, peer envelope.Key) (Stream, error) {
	l, ok := asLane(s)
	if !ok {
		return s, nil
	}
	c, err := x.stripes.Accept(l, peer)
	if c == nil {
		return nil, err
	}
	return c, nil
}

// pipeline returns how many additional pieces must be in flight on s, in each direction, to cover
// its latency.
func (h *servedImage) pipeline(s Stream) (send, receive float64) {
	c, ok := s.(*stripe.Conn)
	if !ok || h.bytes == 0 {
		return 0, 0
	}
	out, in := c.Pipeline()
	pieces := func(bytes int64) float64 {
		return min(float64(bytes)*float64(len(h.pieces))/float64(h.bytes), schedule.MaxPipeline)
	}
	return pieces(out), pieces(in)
}

// sizePipeline adapts the send slots and a seed's offers to the latency of v's stream.
func (v *server) sizePipeline() {
	pieces, _ := v.h.pipeline(v.s)
	v.x.sendSlots.setPipeline(v, pieces/slotShare)
	if n := int(math.Round(pieces)); n != v.pipeline {
		v.pipeline = n
		v.h.offer(func(o *schedule.Offers) { o.SetPipeline(peerOf(v.peer), n) })
	}
}

// pipelineFrom returns how many additional pieces may be requested on the session's stream to cover
// its latency. For a striped stream from a seed, it returns the maximum, because the seed already
// limits how many pieces it offers.
func (s *session) pipelineFrom(stream Stream) int {
	if _, striped := stream.(*stripe.Conn); striped && s.seed.Load() {
		return schedule.MaxPipeline
	}
	_, pieces := s.f.h.pipeline(stream)
	return int(math.Round(pieces))
}

// isDistant reports whether the latency of s is so high that TCP slow start, not the bandwidth,
// determines how long the first piece takes.
func isDistant(s Stream) bool {
	c, striped := s.(*stripe.Conn)
	return striped && c.Link().MinRTT >= distantRTT
}
