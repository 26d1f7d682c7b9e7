package rpc

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/artifacts/pace"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/join"
)

// A Handler responds to one request.
type Handler = func(ctx context.Context, peer envelope.Key, request []byte) ([]byte, error)

// A Protocol describes one stream protocol. Each service lists its protocols in a method Protocols.
type Protocol struct {
	Name string
	// Either Handler responds to requests of at most MaxRequest bytes, or Stream takes the stream.
	Handler    Handler
	MaxRequest int
	Stream     func(context.Context, *p2p.Stream)
	// Bulk selects the bulk host instead of the control host.
	Bulk bool
	// Idempotent allows a request to be delivered twice, which saves a round trip.
	Idempotent bool
	// Urgent exempts the protocol from rate limits.
	Urgent bool
	// Joining admits any peer until this node is ready, and none afterwards. The handler must check the peer.
	Joining bool
	// Public admits peers that are not in the roster. The handler must check the peer.
	Public bool
	// VotersOnly refuses peers that are not voters.
	VotersOnly bool
}

// Register adds protocols. It must not be called after Open.
func (rc *Client) Register(p ...Protocol) { rc.protocols = append(rc.protocols, p...) }

// protocol returns a registered protocol, or the zero value.
func (rc *Client) protocol(name string) Protocol {
	return lists.First(rc.protocols, func(p Protocol) bool { return p.Name == name })
}

// Dispatch calls this node's own handler for a registered protocol, without the network.
func (rc *Client) Dispatch(ctx context.Context, peer envelope.Key, protocol string, request []byte) ([]byte, error) {
	return rc.protocol(protocol).Handler(ctx, peer, request)
}

// CallAny is like Call, but the recipient may also be this node.
func (rc *Client) CallAny(ctx context.Context, to envelope.Key, protocol string, request []byte, limit int) ([]byte, error) {
	if to == rc.Cluster.Key() {
		return rc.Dispatch(ctx, to, protocol, request)
	}
	return rc.Call(ctx, to, protocol, request, limit)
}

// Admit decides whether a peer may open a protocol. A peer that is not in the roster may only
// prove its admission, or request to join, on an operator node or through a circuit to one; RelayConfig.Allow checks the
// circuit's destination. Handlers of voter-only protocols check the peer's role again.
func (rc *Client) Admit(peer envelope.Key, protocol string) error {
	switch ready, joining := rc.Cluster.IsReady(), rc.protocol(protocol).Joining; {
	case !ready && joining:
		return nil
	case !ready:
		return nodeerr.ErrStarting
	case joining:
		return errors.New("this node has already joined")
	}
	if protocol == join.Protocol {
		if !rc.Cluster.OperatorNode {
			return fmt.Errorf("%w: not an operator's node", nodeerr.ErrStranger)
		}
		return nil
	}
	v := rc.Cluster.View()
	m := v.Member(peer)
	if m == nil && (protocol == p2p.CircuitProtocol || rc.protocol(protocol).Public) {
		return nil
	}
	if m == nil {
		return nodeerr.ErrStranger
	}
	if rc.protocol(protocol).VotersOnly && !rc.HasSeat(v, m) {
		return fmt.Errorf("%w: %s is not a voter", nodeerr.ErrStranger, m.ID)
	}
	return nil
}

// Apart from images and documents, only outgoing requests wait for the rate limiter, in
// paceRequest. Responses are only charged to it: they are short, their work is already done, and a
// peer that gets no response sends the request again.

// Charge deducts control traffic from the bandwidth that images and requests may use.
func (rc *Client) Charge(bytes int) {
	// The Control class never waits, so Wait cannot fail.
	_ = rc.Limiter.Wait(context.Background(), pace.Control, bytes)
}

// ErrRateLimited means that a request was not sent, because the rate limit would have delayed it
// past its deadline.
var ErrRateLimited = errors.New("node: request not sent: the rate limit transfer.max_rate.control is exhausted")

// paceRequest waits until the rate limit allows a request of the given size.
func (rc *Client) paceRequest(ctx context.Context, bytes int) error {
	err := rc.Limiter.Wait(ctx, pace.Talk, bytes)
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		return fmt.Errorf("%w: %w", ErrRateLimited, err)
	}
	return err
}

// paced wraps a handler so that the document rate limit applies to its responses. The wrapper
// handles one request per member at a time, so that a member with many requests does not delay
// other members.
func (rc *Client) paced(answer Handler) Handler {
	return rc.documentSlots.Serialize(func(ctx context.Context, peer envelope.Key, request []byte) ([]byte, error) {
		data, err := answer(ctx, peer, request)
		if err == nil {
			err = rc.Limiter.Wait(ctx, pace.Manifest, len(data))
		}
		return data, err
	})
}

// Slots limits each member to one request at a time. The zero value is ready to use, and it is safe
// for concurrent use.
type Slots struct {
	mu     sync.Mutex // guards byPeer; not held while waiting
	byPeer map[envelope.Key]*slot
}

// A slot serialises the requests of one member.
type slot struct {
	busy  chan struct{} // capacity 1; full while a request is being handled
	users int           // running and waiting requests; the slot is deleted at zero
}

// Acquire waits until no other caller holds the slot (a per-member lock) of member k, and takes it.
// The returned function releases the slot. The only possible error is ctx.Err().
func (a *Slots) Acquire(ctx context.Context, k envelope.Key) (done func(), err error) {
	a.mu.Lock()
	if a.byPeer == nil {
		a.byPeer = map[envelope.Key]*slot{}
	}
	m := a.byPeer[k]
	if m == nil {
		m = &slot{busy: make(chan struct{}, 1)}
		a.byPeer[k] = m
	}
	m.users++
	a.mu.Unlock()
	select {
	case m.busy <- struct{}{}:
		return func() {
			<-m.busy
			a.release(k, m)
		}, nil
	case <-ctx.Done():
		a.release(k, m)
		return nil, ctx.Err()
	}
}

// Serialize returns a handler that holds the peer's slot while it calls h.
func (a *Slots) Serialize(h Handler) Handler {
	return func(ctx context.Context, peer envelope.Key, request []byte) ([]byte, error) {
		done, err := a.Acquire(ctx, peer)
		if err != nil {
			return nil, err
		}
		defer done()
		return h(ctx, peer, request)
	}
}

func (a *Slots) release(k envelope.Key, m *slot) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if m.users--; m.users == 0 {
		delete(a.byPeer, k)
	}
}
