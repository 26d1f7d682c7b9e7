package rpc

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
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
	// VotersOnly refuses peers that are not voters.
	VotersOnly bool
}

// Register adds protocols. It must not be called after Open.
func (rc *Client) Register(p ...Protocol) { rc.protocols = append(rc.protocols, p...) }

// protocol returns a registered protocol, or the zero value.
func (rc *Client) protocol(name string) Protocol {
	if i := slices.IndexFunc(rc.protocols, func(p Protocol) bool { return p.Name == name }); i >= 0 {
		return rc.protocols[i]
	}
	return Protocol{}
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
// request to join, on an operator node or through a relay to one. Handlers of voter-only protocols check the peer's
// role again.
func (rc *Client) Admit(peer envelope.Key, protocol string) error {
	switch ready, joining := rc.Cluster.IsReady(), rc.protocol(protocol).Joining; {
	case !ready && joining:
		return nil
	case !ready:
		return model.ErrStarting
	case joining:
		return errors.New("this node has already joined")
	}
	if protocol == join.Protocol {
		if !rc.Cluster.OperatorNode {
			return fmt.Errorf("%w: not an operator's node", model.ErrStranger)
		}
		return nil
	}
	v := rc.Cluster.View()
	m := v.Member(peer)
	if m == nil && protocol == p2p.CircuitProtocol && rc.hasRelayedOperator(v) {
		return nil
	}
	if m == nil {
		return model.ErrStranger
	}
	if rc.protocol(protocol).VotersOnly && !rc.HasSeat(v, m) {
		return fmt.Errorf("%w: %s is not a voter", model.ErrStranger, m.ID)
	}
	return nil
}

func (rc *Client) hasRelayedOperator(v *verified.View) bool {
	return slices.ContainsFunc(v.Roster.Members, func(m member.Member) bool {
		return m.Role == member.Operator && len(rc.Cluster.Gossip.Relays(m.Index)) > 0
	})
}
