package netsim

import (
	"errors"
	"net"
	"time"

	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/netsim/fabric"
)

// A socket is a simulated stream connection with TCP options that a node can set. It behaves like a
// socket on Linux 6.15 or later with BBR congestion control allowed.
type socket struct{ fabric.Socket }

var _ p2p.Socket = socket{}

// asSocket wraps the result of the fabric's Dial or Accept.
func asSocket(c net.Conn, err error) (net.Conn, error) {
	if err != nil {
		return nil, err
	}
	return socket{c.(fabric.Socket)}, nil
}

func (s socket) Stats() (p2p.Link, error) {
	info, err := s.TCPInfo()
	return p2p.Link(info), err
}

func (s socket) SetCongestionControl(name string) error {
	err := s.Socket.SetCongestionControl(name)
	if errors.Is(err, fabric.ErrNoAlgorithm) {
		return p2p.ErrCongestionMissing
	}
	return err
}

// SetUserTimeout returns errors.ErrUnsupported, because the simulator does not model
// TCP_USER_TIMEOUT. A node needs that option only on systems where it cannot cap the retransmission
// timeout.
func (socket) SetUserTimeout(time.Duration) error { return errors.ErrUnsupported }

type socketListener struct{ net.Listener }

func (l socketListener) Accept() (net.Conn, error) { return asSocket(l.Listener.Accept()) }
