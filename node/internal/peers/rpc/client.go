// Package rpc sends requests to other members and dispatches their requests to handlers. It owns the
// two libp2p hosts of a node, decides which peer may use which protocol, and applies the rate limit
// for control traffic.
package rpc

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"syscall"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/artifacts/pace"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/model"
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
	within, cancel := context.WithTimeout(ctx, rc.Cluster.Timing.Call)
	defer cancel()
	data, err := rc.Bulk.Call(within, m.Key, protocol, request, limit)
	if err != nil {
		return nil, rc.DescribeFailure(ctx, string(m.ID), err)
	}
	return data, nil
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

// DescribeFailure converts the error of a failed request into an error for users. The parameter who
// is the name of the member that the request was sent to.
func (rc *Client) DescribeFailure(ctx context.Context, who string, err error) error {
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case errors.Is(err, p2p.ErrRefused):
		return fmt.Errorf("%s %w", who, model.ErrNotSpoken)
	case errors.Is(err, ErrRateLimited):
		return fmt.Errorf("%s %w: %w", who, model.ErrNoAnswer, ErrRateLimited)
	}
	rc.Log.Debug("cannot send a request to a member", "member", who, "err", err)
	return fmt.Errorf("%s %w: it is offline or unreachable, or its link is too slow", who, model.ErrNoAnswer)
}

// WhyUnreachable returns a short explanation for users of why a connection to an address failed.
func WhyUnreachable(err error) string {
	switch {
	case errors.Is(err, p2p.ErrBusy):
		return "is busy with other connections"
	case errors.Is(err, p2p.ErrWrongKey):
		return "responds with an unexpected key (another machine may have this address)"
	case errors.As(err, new(*net.DNSError)):
		return "cannot be found (its hostname does not resolve)"
	case errors.Is(err, syscall.ECONNREFUSED):
		return "refuses the connection (Starling is not listening on that port)"
	case errors.Is(err, syscall.EHOSTUNREACH), errors.Is(err, syscall.ENETUNREACH):
		return "is unreachable from this network"
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, os.ErrDeadlineExceeded):
		return "does not respond (offline, or blocked by a firewall)"
	}
	return "does not respond as a member of this swarm"
}
