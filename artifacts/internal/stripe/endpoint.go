package stripe

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/tcpinfo"
)

// A Lane is a dedicated connection to the peer; see p2p.Stream.
type Lane interface {
	io.ReadWriteCloser
	Reset() error
	SetReadDeadline(time.Time) error
	Cork() bool
	Uncork() error
	Expect(bytes int)
	AwaitSendable(bytes int) error
	Link() tcpinfo.Stats
	CongestionControl() string
}

// A DialFunc opens another lane to the same peer.
type DialFunc func(context.Context) (Lane, error)

const (
	// maxEndpointLanes bounds the lanes of all streams together. At the bound no stream gets more,
	// but new streams still get their first.
	maxEndpointLanes = 192
	// preambleTimeout bounds the wait for the first bytes of an accepted lane.
	preambleTimeout = 15 * time.Second
)

var errNoStream = errors.New("stripe: cannot add a connection: the stream has ended or has too many connections")

// An Endpoint holds the striped streams of one node. Its zero value is ready, and it is safe for
// concurrent use.
type Endpoint struct {
	mu       sync.Mutex
	accepted map[streamKey]*Conn
	lanes    int
}

// A streamKey identifies a striped stream. It includes the peer's key, so that a member can add
// lanes only to its own streams.
type streamKey struct {
	peer envelope.Key
	id   uint64
}

// Dial starts a stream. A stream is spread over one or more connections, called lanes. The
// parameter first is the initial lane, and the function given as more dials additional lanes.
func (e *Endpoint) Dial(first Lane, more DialFunc) *Conn {
	c := newConn(e, streamKey{id: rand.Uint64()}, more)
	c.attach(first, 0) // cannot fail on a new stream
	return c
}

// Accept takes ownership of an incoming lane. If the lane opens a new stream, Accept returns that
// stream. If the lane joins an existing stream, Accept returns nil.
func (e *Endpoint) Accept(l Lane, peer envelope.Key) (*Conn, error) {
	var preamble [preambleBytes]byte
	err := l.SetReadDeadline(time.Now().Add(preambleTimeout))
	if err == nil {
		_, err = io.ReadFull(l, preamble[:])
	}
	if err == nil {
		err = l.SetReadDeadline(time.Time{})
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("stripe: read the preamble: %w", err), l.Reset())
	}
	number := binary.BigEndian.Uint16(preamble[8:])
	c := e.find(streamKey{peer, binary.BigEndian.Uint64(preamble[:])}, number == 0)
	if c == nil || !c.attach(l, number) {
		return nil, errors.Join(errNoStream, l.Reset())
	}
	if number != 0 {
		return nil, nil
	}
	return c, nil
}

// find returns the stream to attach a lane to, or nil.
func (e *Endpoint) find(key streamKey, create bool) *Conn {
	e.mu.Lock()
	defer e.mu.Unlock()
	c := e.accepted[key]
	switch {
	case !create && e.lanes < maxEndpointLanes:
		return c
	case !create || c != nil:
		return nil
	}
	if e.accepted == nil {
		e.accepted = map[streamKey]*Conn{}
	}
	c = newConn(e, key, nil)
	e.accepted[key] = c
	return c
}

func (e *Endpoint) forget(c *Conn) {
	e.mu.Lock()
	defer e.mu.Unlock()
	delete(e.accepted, c.key)
}

func (e *Endpoint) countLanes(delta int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.lanes += delta
}

// spareLanes returns how many more lanes the endpoint may open.
func (e *Endpoint) spareLanes() int {
	e.mu.Lock()
	defer e.mu.Unlock()
	return max(0, maxEndpointLanes-e.lanes)
}

// senders returns the number of streams that share this node's uplink: c itself, plus the other
// accepted streams that have recently sent bulk data.
func (e *Endpoint) senders(c *Conn) int {
	since, n := time.Now().Add(-peakTime).UnixNano(), 1
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, other := range e.accepted {
		if other != c && other.lastBulk.Load() > since {
			n++
		}
	}
	return n
}
