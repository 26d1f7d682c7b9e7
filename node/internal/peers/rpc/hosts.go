package rpc

import (
	"errors"
	"net"

	"github.com/starling-swarm/starling/artifacts"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/artifacts/pace"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/peers/network"
)

// A HostConfig describes the two hosts.
type HostConfig struct {
	Network network.Network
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
