package node

import (
	"context"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/pace"
	"github.com/starling-swarm/starling/node/join"
)

// innerAddress stands for an address that every robot has on an inner network.
const innerAddress = "127.0.0.50"

// innerNetwork is a robot's network with innerAddress, whose interface has the default route. The
// address 127.0.0.1 stands for the shared network.
type innerNetwork struct {
	Network
	t *testing.T
}

func (innerNetwork) Host(string) (string, error)            { return innerAddress, nil }
func (innerNetwork) WatchAddresses(context.Context, func()) {}

func (innerNetwork) Addresses() ([]netip.Addr, error) {
	return []netip.Addr{netip.MustParseAddr(innerAddress), netip.MustParseAddr("127.0.0.1")}, nil
}

func (n innerNetwork) Dial(ctx context.Context, addr string, c pace.Class) (net.Conn, error) {
	if host, _, _ := net.SplitHostPort(addr); host == innerAddress {
		n.t.Errorf("the robot dials its own inner address %s", addr)
		return nil, net.ErrClosed
	}
	return n.Network.Dial(ctx, addr, c)
}

// The laptop has the robot's inner address too, so the invite contains it.
func TestRobotSkipsItsOwnAddressInAnInvite(t *testing.T) {
	t.Parallel()
	s := newSwarm(t, 0)
	i, err := s.op.Invite(s.ctx, InviteRequest{})
	require.NoError(t, err)
	shared := i.Addrs[0]

	cfg := Config{Dir: filepath.Join(s.dir, "r01"), Gossip: ":0", Bulk: ":0", Control: ":0", Profile: "local", Invite: i, Network: innerNetwork{OSNetwork{}, t}}
	first, err := New(cfg) // selects the ports, which the next start reuses
	require.NoError(t, err)
	own := net.JoinHostPort(innerAddress, strconv.Itoa(first.rpc.Bulk.Addr().(*net.TCPAddr).Port))
	require.NoError(t, first.Close())
	i.Addrs = []string{own, shared}
	stored := filepath.Join(cfg.Dir, join.PendingInviteFile)
	require.NoError(t, os.WriteFile(stored, i.Encode(), 0o600))

	robot := s.start(cfg)
	s.wait("the robot joins", robot.cluster.IsReady)
	require.Equal(t, "127.0.0.1", robot.Status().Self.Address)
	require.NoFileExists(t, stored)
}
