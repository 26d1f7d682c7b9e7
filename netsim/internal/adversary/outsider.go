package adversary

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"log/slog"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/netsim/fabric"
)

// An Outsider is a machine that is not in the roster. It opens the protocols that are reserved for
// members and voters, and reports a violation if a node accepts one.
type Outsider struct {
	world    World
	host     *p2p.Host
	attempts int
}

// NewOutsider returns an Outsider that listens on h.
func NewOutsider(ctx context.Context, w World, h *fabric.Host, key ed25519.PrivateKey, log *slog.Logger) (*Outsider, error) {
	l, err := h.Listen(ctx, h.IP()+":7948")
	if err != nil {
		return nil, err
	}
	host, err := p2p.New(p2p.Config{Key: key, Listener: l, Dial: h.Dial, Log: log})
	return &Outsider{world: w, host: host}, err
}

// Run tries every protocol on every member, repeatedly, until ctx ends.
func (s *Outsider) Run(ctx context.Context) {
	done := make(chan error, 1)
	go func() { done <- s.host.Run(ctx) }()
	repeat(ctx, lieEvery, func() {
		for _, p := range s.world.Peers() {
			if p.Key == (envelope.Key{}) {
				continue
			}
			for _, protocol := range []string{raftProtocol, signProtocol, reportProtocol, proposeProtocol} {
				s.tryProtocol(ctx, p, protocol)
			}
		}
	})
	s.world.Note("netsim", "stranger", "connection attempts: %d", s.attempts)
	if err := <-done; err != nil {
		s.world.Note("netsim", "stranger", "%v", err)
	}
}

// tryProtocol tries to open a protocol on a peer, which should refuse. If the peer accepts,
// tryProtocol reports a violation of the "one-leader" invariant, because Raft trusts every peer
// that can connect.
func (s *Outsider) tryProtocol(ctx context.Context, p Peer, protocol string) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	s.attempts++
	c, err := s.host.OpenAt(ctx, p.Control, p.Key, protocol)
	if err != nil {
		return
	}
	s.world.Violate("one-leader", fmt.Sprintf("%s accepted a non-member on %s", p.Name, protocol))
	_ = c.Reset() // the connection has served its purpose
}
