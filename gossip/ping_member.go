package gossip

import (
	"context"
	"errors"
	"net"
	"strconv"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/starling-swarm/starling/gossip/member"
)

// PingMember sends one UDP ping to member i at a gossip address, and returns the round-trip time. The
// member responds to this node's advertised address, so a response proves both directions. The
// result does not affect the member's state. The error is ErrNotRunning if this node does not gossip.
func (m *Membership) PingMember(ctx context.Context, i member.Index, addr string) (time.Duration, error) {
	at, err := parseAddrPort(addr)
	if err != nil {
		return 0, err
	}
	list := m.list.Load()
	if list == nil {
		return 0, ErrNotRunning
	}
	var rtt time.Duration
	done := make(chan error, 1)
	go func() { // ends after the profile's probe timeout
		var err error
		rtt, err = list.Ping(strconv.Itoa(int(i)), net.UDPAddrFromAddrPort(at))
		done <- err
	}()
	select {
	case err := <-done:
		return rtt, err
	case <-ctx.Done():
		return 0, ctx.Err()
	}
}

// ProbeStreams checks that a gossip address accepts TCP connections. The error is that of Config.Dial.
func (m *Membership) ProbeStreams(ctx context.Context, addr string) error {
	conn, err := m.cfg.Dial(ctx, addr)
	if err != nil {
		return err
	}
	// A stream without the swarm's label would cause a warning in the member's log.
	return errors.Join(memberlist.AddLabelHeaderToStream(conn, m.cfg.Swarm), conn.Close())
}
