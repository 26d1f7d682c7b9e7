package artifacts_test

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/artifacts/pace"
	"github.com/starling-swarm/starling/netsim/fabric"
)

// A lossyNet is a seed and robots with real p2p hosts on simulated links. It needs a synctest bubble.
type lossyNet struct {
	t       *testing.T
	net     *fabric.Net
	radio   fabric.Radio
	members []*lossyMember
	ctx     context.Context
	running sync.WaitGroup
}

// memberOptions describe a member's software; the zero value is this build on a current kernel.
type memberOptions struct {
	noBBR     bool
	oldKernel bool    // cannot cap the retransmission timeout
	released  bool    // does not support StripedProtocol
	uplink    float64 // bits per second, if it differs from the downlink
}

type lossyMember struct {
	memberOptions
	all   *lossyNet
	addr  string
	host  *p2p.Host
	x     *artifacts.Exchange
	dials atomic.Int32
}

// newLossyNet starts one member for each of the options. The first is the seed.
func newLossyNet(t *testing.T, radio fabric.Radio, members ...memberOptions) *lossyNet {
	network, err := fabric.New(fabric.Config{Seed: 1})
	require.NoError(t, err)
	radio.Name, radio.MTU, radio.Queue = "link", 1500, 128<<10
	ctx, cancel := context.WithCancel(context.Background())
	n := &lossyNet{t: t, net: network, radio: radio, ctx: ctx}
	t.Cleanup(func() {
		cancel()
		n.running.Wait()
		time.Sleep(time.Minute) // lets closed streams finish lingering
	})
	n.run(network.Run)
	for _, o := range members {
		n.add(o)
	}
	return n
}

func (n *lossyNet) run(f func(context.Context) error) {
	n.running.Go(func() {
		if err := f(n.ctx); err != nil && n.ctx.Err() == nil {
			n.t.Error(err)
		}
	})
}

func (n *lossyNet) add(o memberOptions) {
	i := len(n.members)
	radio := n.radio
	if o.uplink > 0 {
		radio.Rate, radio.Down = o.uplink, radio.Rate
	}
	machine, err := n.net.AddHost(fmt.Sprint("m", i), radio, fabric.Point{})
	require.NoError(n.t, err)
	m := &lossyMember{memberOptions: o, all: n, addr: machine.IP() + ":7947"}
	l, err := machine.Listen(n.ctx, m.addr)
	require.NoError(n.t, err)
	cfg := p2p.Config{
		Key: ed25519.NewKeyFromSeed(fmt.Appendf(nil, "%032d", i)), Listener: socketListener{l, o},
		Resolve: n.resolve, Known: func(envelope.Key) bool { return true },
		Dial: func(ctx context.Context, addr string) (net.Conn, error) {
			m.dials.Add(1)
			return o.socket(machine.Dial(ctx, addr))
		},
	}
	if !o.released {
		cfg.DirectProtocols = []string{artifacts.StripedProtocol}
	}
	m.host, err = p2p.New(cfg)
	require.NoError(n.t, err)
	m.x, err = artifacts.New(artifacts.Config{Peers: m, Self: m.host.Key(), Seed: i == 0, Look: func() pace.Look { return pace.Look{} }})
	require.NoError(n.t, err)
	for _, protocol := range append(cfg.DirectProtocols, artifacts.Protocol) {
		// Streams end with errors when links fail; the tests check the images.
		m.host.Handle(protocol, func(ctx context.Context, s *p2p.Stream) { _ = m.x.Serve(ctx, s, s.Peer()) })
	}
	n.run(m.host.Run)
	n.members = append(n.members, m)
}

func (n *lossyNet) resolve(k envelope.Key) []string {
	i := slices.IndexFunc(n.members, func(m *lossyMember) bool { return m.host.Key() == k })
	return []string{n.members[i].addr}
}

func (m *lossyMember) Candidates() (keys []envelope.Key) {
	for _, other := range m.all.members {
		if other != m {
			keys = append(keys, other.host.Key())
		}
	}
	return keys
}

func (m *lossyMember) Open(ctx context.Context, to envelope.Key) (s artifacts.Stream, err error) {
	if m.released {
		return m.host.OpenDirect(ctx, to, artifacts.Protocol)
	}
	return m.host.OpenDirectOr(ctx, to, artifacts.StripedProtocol, artifacts.Protocol)
}

// distribute makes all robots download the image from the seed. It returns the duration as a
// multiple of the time to send the image once. progress may be nil.
func (n *lossyNet) distribute(im *image, progress func(permille int)) float64 {
	n.t.Cleanup(n.members[0].x.Hold(im.full(n.t)))
	ctx, cancel := context.WithTimeout(n.ctx, time.Hour)
	defer cancel()
	began := time.Now()
	var fetches sync.WaitGroup
	for _, m := range n.members[1:] {
		s := im.empty()
		n.t.Cleanup(m.x.Hold(s))
		fetches.Go(func() {
			if err := m.x.Fetch(ctx, s, progress); err != nil || s.Have().Count() != len(im.m.Pieces()) {
				n.t.Errorf("%s has %d pieces: %v", m.addr, s.Have().Count(), err)
			}
		})
	}
	fetches.Wait()
	return time.Since(began).Seconds() / (float64(im.m.Bytes()) / n.capacity())
}

// capacity returns the payload rate of a link, in bytes per second.
func (n *lossyNet) capacity() float64 { return n.radio.Rate / 8 * 1460 / 1500 * (1 - n.radio.Loss) }

type simSocket struct {
	fabric.Socket
	memberOptions
}

func (o memberOptions) socket(c net.Conn, err error) (net.Conn, error) {
	if err != nil {
		return nil, err
	}
	return simSocket{c.(fabric.Socket), o}, nil
}

func (s simSocket) Stats() (p2p.Link, error) {
	info, err := s.TCPInfo()
	return p2p.Link(info), err
}

func (s simSocket) SetCongestionControl(name string) error {
	if s.noBBR {
		return p2p.ErrCongestionDenied
	}
	return s.Socket.SetCongestionControl(name)
}

func (s simSocket) SetMaxRetransmitTimeout(d time.Duration) error {
	if s.oldKernel {
		return errors.ErrUnsupported
	}
	return s.Socket.SetMaxRetransmitTimeout(d)
}

func (simSocket) SetUserTimeout(time.Duration) error { return errors.ErrUnsupported }

type socketListener struct {
	net.Listener
	memberOptions
}

func (l socketListener) Accept() (net.Conn, error) { return l.socket(l.Listener.Accept()) }
