// Package rpc sends requests to other members and dispatches their requests to handlers. It owns the
// two libp2p hosts of a node, decides which peer may use which protocol, and applies the rate limit
// for control traffic.
package rpc

import (
	"context"
	"log/slog"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/artifacts/pace"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
)

// A Client is a node's endpoint for requests. Register all protocols, then call Open.
type Client struct {
	Cluster *cluster.State
	Log     *slog.Logger
	// HasSeat reports whether a member may use the protocols that are for voters only.
	HasSeat func(*verified.View, *member.Member) bool
	// Limiter applies the rate limits. It must be set before the hosts run.
	Limiter interface {
		Wait(ctx context.Context, c pace.Class, bytes int) error
	}

	// Bulk carries images and documents, and Control all other requests. Open sets them.
	Bulk, Control *p2p.Host
	// Packer compresses documents.
	Packer join.Packer
	// Inspections limits each member to one expensive query at a time.
	Inspections Slots

	protocols     []Protocol
	documentSlots Slots
}

// Call sends a request to a member's control host.
func (rc *Client) Call(ctx context.Context, to envelope.Key, protocol string, request []byte, limit int) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, rc.Cluster.Timing.Call)
	defer cancel()
	p := rc.protocol(protocol)
	if !p.Urgent {
		if err := rc.paceRequest(ctx, len(request)); err != nil {
			return nil, err
		}
	}
	if p.Idempotent {
		return rc.Control.Query(ctx, to, protocol, request, limit)
	}
	return rc.Control.Call(ctx, to, protocol, request, limit)
}

// CallBulk sends a request to a member's bulk host. Its errors are worded for users.
func (rc *Client) CallBulk(ctx context.Context, m *member.Member, protocol string, request []byte, limit int) ([]byte, error) {
	data, err := rc.callBulk(ctx, m.Key, protocol, request, limit)
	if err != nil {
		return nil, rc.DescribeFailure(ctx, string(m.ID), err)
	}
	return data, nil
}

func (rc *Client) callBulk(ctx context.Context, to envelope.Key, protocol string, request []byte, limit int) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, rc.Cluster.Timing.Call)
	defer cancel()
	return rc.Bulk.Call(ctx, to, protocol, request, limit)
}

func (rc *Client) QueryBulk(ctx context.Context, to envelope.Key, addr, protocol string, request []byte, limit int) ([]byte, error) {
	if addr != "" {
		return rc.Bulk.QueryAt(ctx, addr, to, protocol, request, limit)
	}
	return rc.Bulk.Query(ctx, to, protocol, request, limit)
}

func (rc *Client) Reset(c *p2p.Stream) {
	if err := c.Reset(); err != nil {
		rc.Log.Debug("cannot reset a stream", "peer", c.Peer().Short(), "err", err)
	}
}
