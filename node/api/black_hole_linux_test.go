package api_test

import (
	"context"
	"net"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/pace"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/internal/machine/netnstest"
)

// fullSize is the network of an older build, which does not limit the size of TCP packets.
type fullSize struct{ node.OSNetwork }

func (fullSize) Dial(ctx context.Context, addr string, _ pace.Class) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", addr)
}

func (fullSize) Listen(ctx context.Context, addr string, _ pace.Class) (net.Listener, error) {
	return new(net.ListenConfig).Listen(ctx, "tcp", addr)
}

// A robot joins across a path that silently drops large packets, and all ports work in both
// directions. One of the two nodes is older.
func TestJoinAcrossAnMTUBlackHole(t *testing.T) {
	if !netnstest.InsideBlackHole(t) {
		return
	}
	for _, c := range []struct {
		name, host    string
		laptop, robot node.Network
	}{
		{"IPv4, older laptop", netnstest.IPv4, fullSize{}, node.OSNetwork{}},
		{"IPv6, older robot", netnstest.IPv6, node.OSNetwork{}, fullSize{}},
	} {
		t.Run(c.name, func(t *testing.T) {
			place := func(cfg *node.Config, n node.Network) {
				at := net.JoinHostPort(c.host, "0")
				cfg.Gossip, cfg.Bulk, cfg.Control, cfg.Advertise, cfg.Network = at, at, at, c.host, n
			}
			l := newLaptopOf(t, "", func(cfg *node.Config) { place(cfg, c.laptop) })
			invite, err := l.Invite(l.ctx, node.InviteRequest{})
			require.NoError(t, err)
			cfg := loopback(filepath.Join(filepath.Dir(l.dir), "r01"))
			cfg.Name, cfg.Invite = "r01", invite
			place(&cfg, c.robot)
			start(t, l.ctx, cfg)
			l.until("the robot is online", func(s *node.Status) bool { return s.Members.Alive == 2 })

			open := node.CheckupPorts{GossipUDP: "ok", GossipTCP: "ok", Bulk: "ok", Control: "ok", FullPackets: "ok"}
			l.eventually("all ports are open", func() bool {
				got, err := l.Checkup(l.ctx, "r01")
				require.NoError(t, err)
				p := got.Paths[0]
				p.Outbound.Freeze, p.Inbound.Freeze = "", "" // no freeze service is running
				return p.Outbound == open && p.Inbound == open
			})
		})
	}
}
