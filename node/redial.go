package node

import (
	"context"
	"errors"
	"syscall"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/node/internal/verified"
)

// redialShare sets the least time between the starts of two attempts: timing.retry divided by this.
const redialShare = 4

// eager reports whether this node may spend extra packets to save time. That is cheap in a small
// swarm on separate links. On a shared radio or in a large swarm it would add to the congestion
// that caused the delay.
func (n *Node) eager(v *verified.View) bool { return n.time.eager && !n.large(v) }

// redial calls request, and calls it again while peer is unreachable, so that a request that meets
// a fade goes out as soon as the link returns. It gives up after timing.call, when gossip declares
// the peer dead, or when wanted reports false. A node that is not eager makes one attempt.
func (n *Node) redial(ctx context.Context, peer envelope.Key, wanted func() bool, request func() error) error {
	for end := time.Now().Add(n.time.call); ; {
		pause := time.After(n.time.retry / redialShare)
		err := request()
		if !linkDown(err) || !n.eager(n.keeper.View()) || time.Now().After(end) {
			return err
		}
		select {
		case <-pause:
		case <-ctx.Done():
		}
		if ctx.Err() != nil || n.leaving.Load() || !n.mayBeOnline(peer) || !wanted() {
			return err
		}
	}
}

// linkDown reports whether a request failed without any response from the peer's address.
func linkDown(err error) bool {
	return errors.Is(err, p2p.ErrUnreachable) && !errors.Is(err, syscall.ECONNREFUSED) && !errors.Is(err, p2p.ErrWrongKey)
}

// mayBeOnline reports whether gossip holds a member alive or suspect.
func (n *Node) mayBeOnline(peer envelope.Key) bool {
	m := n.keeper.View().Member(peer)
	if m == nil {
		return false
	}
	g, known := n.gossip.Lookup(m.Index)
	return known && g.State <= gossip.Suspect
}
