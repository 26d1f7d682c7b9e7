// Package rpc sends requests to other members and dispatches their requests to handlers. It owns the
// two libp2p hosts of a node, decides which peer may use which protocol, and applies the rate limit
// for control traffic.
package rpc

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/artifacts/pace"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/peers/network"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/model"
)

// A Client is a node's endpoint for requests. Register all protocols, then call Open.
type Client struct {
	Cluster *cluster.State
	Log     *slog.Logger
	// HasSeat reports whether a member may use the protocols that are for voters only.
	HasSeat func(*verified.View, *member.Member) bool
	// LostRelays returns the offline relays that separate this node from a member. It may be nil.
	LostRelays func(member.Index) []member.ID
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

// A HostConfig describes the two hosts.
type HostConfig struct {
	Network model.Network
	Ports   *network.Ports
	// Resolve returns a member's addresses for the host of a traffic class.
	Resolve func(envelope.Key, pace.Class) []string
	// Relay returns how the host of a traffic class uses relays.
	Relay func(pace.Class) *p2p.RelayConfig
	// Faults records peers that reach a connection limit.
	Faults            *Faults
	CongestionControl string
}

// Open creates the bulk and control p2p hosts. It takes ownership of the bulk and control
// listeners, even if it returns an error.
func (rc *Client) Open(cfg HostConfig) (err error) {
	if rc.Bulk, err = rc.newHost(cfg, cfg.Ports.Bulk, pace.Bulk, nil); err != nil {
		return errors.Join(err, cfg.Ports.Bulk.Close(), cfg.Ports.Control.Close())
	}
	if rc.Control, err = rc.newHost(cfg, cfg.Ports.Control, pace.Control, rc.Charge); err != nil {
		return errors.Join(err, cfg.Ports.Control.Close())
	}
	for _, p := range rc.protocols {
		host, handler := rc.Control, p.Handler
		if p.Bulk {
			host = rc.Bulk
		}
		if p.Bulk && !p.Urgent {
			handler = rc.paced(handler)
		}
		if p.Stream != nil {
			host.Handle(p.Name, p.Stream)
		} else {
			host.Handle(p.Name, p2p.Answer(p.MaxRequest, rc.Cluster.Timing.Call, handler))
		}
	}
	return nil
}

// newHost creates the p2p host of a traffic class. If the callback is not nil, it is called with
// the number of bytes that the host sends.
func (rc *Client) newHost(cfg HostConfig, l net.Listener, class pace.Class, wrote func(int)) (*p2p.Host, error) {
	t := rc.Cluster.Timing
	return p2p.New(p2p.Config{
		Key: rc.Cluster.PrivateKey, Listener: l, Dial: network.Dialer(cfg.Network, class),
		Resolve: func(k envelope.Key) []string { return cfg.Resolve(k, class) },
		Admit:   rc.Admit, Known: rc.Cluster.IsMember, Log: rc.Log, DialTimeout: t.Dial, IdleTimeout: t.IdleTimeout(class), MaxPeers: cluster.MaxPeers,
		Wrote: wrote, Refused: cfg.Faults.LimitReached, CongestionControl: cfg.CongestionControl,
		Relay: cfg.Relay(class), DirectProtocols: []string{artifacts.StripedProtocol},
	})
}

// Close closes the hosts that Open has created.
func (rc *Client) Close() (err error) {
	for _, h := range []*p2p.Host{rc.Control, rc.Bulk} {
		if h != nil {
			err = errors.Join(err, h.Close())
		}
	}
	return err
}

// MaxPushes limits the number of concurrent pushes.
const MaxPushes = 32

// Push sends a report or a proof to the voters and the online operators. It does not retry, because
// the caller sends again at its next tick.
func (rc *Client) Push(ctx context.Context, g *errgroup.Group, protocol string, sealed []byte) {
	rc.PushWhile(ctx, g, rc.Cluster.ReportRecipients(), protocol, sealed, func() bool { return false })
}

// PushWhile is like Push for the given members, but redials an unreachable member for as long as the
// function current returns true.
func (rc *Client) PushWhile(ctx context.Context, g *errgroup.Group, members []envelope.Key, protocol string, sealed []byte, current func() bool) {
	for _, to := range members {
		g.TryGo(func() error {
			err := rc.Redial(ctx, to, current, func() error {
				_, err := rc.Call(ctx, to, protocol, sealed, 16)
				return err
			})
			if err != nil && ctx.Err() == nil {
				rc.Log.Debug("cannot deliver a message", "protocol", protocol, "peer", to.Short(), "err", err)
			}
			return nil
		})
	}
}

// RedialShare sets the minimum time between the starts of two attempts: Timing.Retry divided by
// RedialShare.
const RedialShare = 4

// Redial calls the function request, and retries while the peer is unreachable, so that the request
// is sent as soon as a link outage ends. Redial gives up after Timing.Call, when gossip declares
// the peer dead, or when the function wanted returns false. If this node may not send extra packets
// (see cluster.State.IsEager), Redial makes only one attempt.
func (rc *Client) Redial(ctx context.Context, peer envelope.Key, wanted func() bool, request func() error) error {
	for end := time.Now().Add(rc.Cluster.Timing.Call); ; {
		pause := time.After(rc.Cluster.Timing.Retry / RedialShare)
		err := request()
		if !linkDown(err) || !rc.Cluster.IsEager(rc.Cluster.View()) || time.Now().After(end) {
			return err
		}
		select {
		case <-pause:
		case <-ctx.Done():
		}
		if ctx.Err() != nil || rc.Cluster.Leaving.Load() || !rc.Cluster.MayBeOnline(peer) || !wanted() {
			return err
		}
	}
}

// linkDown reports whether a request failed without any response from the peer's address.
func linkDown(err error) bool {
	return errors.Is(err, p2p.ErrUnreachable) && !errors.Is(err, syscall.ECONNREFUSED) && !errors.Is(err, p2p.ErrWrongKey)
}
