package node

import (
	"context"
	"errors"
	"net"
	"strconv"

	"github.com/starling-swarm/starling/artifacts/pace"
	"github.com/starling-swarm/starling/node/internal/statedir"
)

func (n *Node) listen() error {
	ctx := context.Background() // opening a local port does not wait for anybody
	kept, _, err := statedir.Load[statedir.Ports](n.dir.Path("ports"))
	if err != nil {
		n.log.Warn("ports of the last start unknown", "err", err)
	}
	err = n.listenAt(n.cfg.Gossip, ":7946", kept.Gossip, func(addr string) (err error) {
		n.packets, n.streams, err = listenPair(ctx, n.cfg.Network, addr)
		return err
	})
	if err != nil {
		return err
	}
	var bulk, control net.Listener
	for _, l := range []struct {
		addr, def string
		kept      int
		class     pace.Class
		into      *net.Listener
	}{{n.cfg.Bulk, ":7947", kept.Bulk, pace.Bulk, &bulk}, {n.cfg.Control, ":7948", kept.Control, pace.Control, &control}} {
		err := n.listenAt(l.addr, l.def, l.kept, func(addr string) (err error) {
			*l.into, err = n.cfg.Network.Listen(ctx, addr, l.class)
			return err
		})
		if err != nil {
			return errors.Join(err, closeAll(bulk, control))
		}
	}
	if n.bulk, err = n.newHost(bulk, pace.Bulk, bulkPort, nil); err != nil {
		return errors.Join(err, closeAll(bulk, control))
	}
	if n.control, err = n.newHost(control, pace.Control, controlPort, n.charge); err != nil {
		return errors.Join(err, closeAll(control))
	}
	now := statedir.Ports{Gossip: portOf(n.streams.Addr()), Bulk: portOf(bulk.Addr()), Control: portOf(control.Addr())}
	if now == kept {
		return nil
	}
	if err := statedir.Save(n.dir.Path("ports"), now); err != nil { // a full disk must not keep a robot from going back
		n.log.Warn("ports not written down; others must find this node anew after a restart", "err", err)
	}
	return nil
}

// listenAt opens addr, or another port of the same host if that one is taken and may be left.
func (n *Node) listenAt(addr, def string, kept int, open func(string) error) error {
	if addr == "" {
		addr = def
	}
	err := withKept(addr, kept, open)
	host, port, bad := net.SplitHostPort(addr)
	if !errors.Is(err, ErrPortTaken) || !n.cfg.AnyPort || bad != nil || port == "0" {
		return err
	}
	n.log.Warn("listens at another port", "err", err)
	n.displaced = append(n.displaced, port)
	return withKept(net.JoinHostPort(host, "0"), kept, open)
}

// withKept opens addr; for port 0 it tries the port of the last start first.
func withKept(addr string, kept int, open func(string) error) error {
	if host, port, err := net.SplitHostPort(addr); err == nil && port == "0" && kept != 0 {
		if open(net.JoinHostPort(host, itoa(kept))) == nil {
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

func portOf(a net.Addr) int {
	if tcp, ok := a.(*net.TCPAddr); ok {
		return tcp.Port
	}
	_, port, err := net.SplitHostPort(a.String())
	if err != nil {
		return 0
	}
	p, err := strconv.Atoi(port)
	if err != nil {
		return 0
	}
	return p
}
