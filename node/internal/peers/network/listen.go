package network

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strconv"

	"github.com/starling-swarm/starling/artifacts/pace"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/model"
)

// A ListenConfig describes the ports of a node.
type ListenConfig struct {
	Network model.Network
	// Gossip, Bulk and Control are "host:port" addresses. Empty selects the default port.
	Gossip, Bulk, Control string
	// AnyPort allows another port in place of one that is in use.
	AnyPort bool
	// File stores the port numbers, so that port 0 gets the same number after a restart.
	File string
	Log  *slog.Logger
}

// Ports are the open sockets of a node.
type Ports struct {
	Packets                net.PacketConn // gossip datagrams
	Streams, Bulk, Control net.Listener   // Streams accepts gossip connections
	// Displaced lists the configured ports that were in use and were replaced.
	Displaced []string
}

// Listen opens all ports. If it returns an error, no port is left open.
func Listen(cfg ListenConfig) (*Ports, error) {
	ctx := context.Background() // opening a local port does not block
	kept, _, err := statedir.Load[statedir.Ports](cfg.File)
	if err != nil {
		cfg.Log.Warn("cannot read the previously used ports", "err", err)
	}
	p := &Ports{}
	err = p.listenAt(cfg, cmp.Or(cfg.Gossip, ":7946"), kept.Gossip, func(addr string) (err error) {
		p.Packets, p.Streams, err = listenPair(ctx, cfg.Network, addr)
		return err
	})
	if err != nil {
		return nil, err
	}
	stream := func(into *net.Listener, class pace.Class) func(string) error {
		return func(addr string) (err error) {
			*into, err = cfg.Network.Listen(ctx, addr, class)
			return err
		}
	}
	if err = p.listenAt(cfg, cmp.Or(cfg.Bulk, ":7947"), kept.Bulk, stream(&p.Bulk, pace.Bulk)); err == nil {
		err = p.listenAt(cfg, cmp.Or(cfg.Control, ":7948"), kept.Control, stream(&p.Control, pace.Control))
	}
	if err != nil {
		return nil, errors.Join(err, closeAll(p.Bulk, p.Control), p.CloseGossip())
	}
	if now := (statedir.Ports{Gossip: PortOf(p.Streams.Addr()), Bulk: PortOf(p.Bulk.Addr()), Control: PortOf(p.Control.Addr())}); now != kept {
		if err := statedir.Save(cfg.File, now); err != nil { // a full disk must not prevent a rollback
			cfg.Log.Warn("cannot save the ports; other members must rediscover this node after a restart", "err", err)
		}
	}
	return p, nil
}

// CloseGossip closes the gossip sockets. The other listeners belong to the hosts that use them.
func (p *Ports) CloseGossip() error { return errors.Join(p.Streams.Close(), p.Packets.Close()) }

// listenAt opens addr. If the port is in use and cfg.AnyPort is set, listenAt opens another port on
// the same host instead.
func (p *Ports) listenAt(cfg ListenConfig, addr string, kept int, open func(string) error) error {
	err := openPreferringSaved(addr, kept, open)
	host, port, bad := net.SplitHostPort(addr)
	if !errors.Is(err, nodeerr.ErrPortTaken) || !cfg.AnyPort || bad != nil || port == "0" {
		return err
	}
	cfg.Log.Warn("listening on a different port", "err", err)
	p.Displaced = append(p.Displaced, port)
	return openPreferringSaved(net.JoinHostPort(host, "0"), kept, open)
}

// openPreferringSaved opens addr. For port 0, it first tries the port saved at the last start.
func openPreferringSaved(addr string, kept int, open func(string) error) error {
	if host, port, err := net.SplitHostPort(addr); err == nil && port == "0" && kept != 0 {
		if open(net.JoinHostPort(host, strconv.Itoa(kept))) == nil {
			return nil
		}
	}
	return open(addr)
}

func closeAll(ls ...net.Listener) error {
	var errs []error
	for _, l := range ls {
		if l != nil {
			errs = append(errs, l.Close())
		}
	}
	return errors.Join(errs...)
}

// PortOf returns the port of an address, or 0 if it has none.
func PortOf(a net.Addr) int {
	if tcp, ok := a.(*net.TCPAddr); ok {
		return tcp.Port
	}
	_, port, _ := net.SplitHostPort(a.String()) // empty after an error
	p, _ := strconv.Atoi(port)
	return p
}

// listenPair opens the gossip sockets: a datagram socket and a stream listener on the same port.
func listenPair(ctx context.Context, n model.Network, addr string) (net.PacketConn, net.Listener, error) {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, nil, fmt.Errorf("listen at %q: %w", addr, err)
	}
	const tries = 20 // a free TCP port may be in use for UDP
	for i := 0; ; i++ {
		l, err := n.Listen(ctx, addr, pace.Control)
		if err != nil {
			return nil, nil, err
		}
		_, chosen, err := net.SplitHostPort(l.Addr().String())
		if err != nil {
			return nil, nil, errors.Join(err, l.Close())
		}
		p, err := n.ListenPacket(ctx, net.JoinHostPort(host, chosen), pace.Control)
		if err == nil {
			return p, l, nil
		}
		if err = errors.Join(err, l.Close()); port != "0" || i == tries {
			return nil, nil, err
		}
	}
}
