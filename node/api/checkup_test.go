package api_test

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/pace"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/operator"
)

// A firewall is a network that can refuse outgoing connections to bulk ports.
type firewall struct {
	node.OSNetwork
	blocksBulk *atomic.Bool
}

func (f firewall) Dial(ctx context.Context, addr string, class pace.Class) (net.Conn, error) {
	if class == pace.Bulk && f.blocksBulk.Load() {
		return nil, syscall.ECONNREFUSED
	}
	return f.OSNetwork.Dial(ctx, addr, class)
}

// eventually retries a measurement, which can time out on a busy machine.
func (l *laptop) eventually(what string, done func() bool) {
	l.t.Helper()
	for !done() {
		select {
		case <-l.ctx.Done():
			require.Fail(l.t, "never seen: "+what)
		case <-time.After(100 * time.Millisecond):
		}
	}
}

func TestCheckupAndDelivery(t *testing.T) {
	l := newLaptop(t, "")
	v := &operator.Operator{Client: l.Client}
	warning := func() string {
		w, err := v.DeliveryWarning(l.ctx)
		require.NoError(t, err)
		return w
	}
	require.Empty(t, warning(), "no member is online")
	_, err := l.Checkup(l.ctx, "r01")
	problem(t, api.Usage, err)

	engine := filepath.Join(t.TempDir(), "docker")
	require.NoError(t, os.WriteFile(engine, []byte("#!/bin/sh\necho 'the daemon is not running' >&2\nexit 1\n"), 0o755))
	cfg := loopback(filepath.Join(filepath.Dir(l.dir), "r01"))
	slot, err := install.NewDirSlot(install.DirSlotConfig{Root: t.TempDir(), Component: "app", Engine: engine})
	require.NoError(t, err)
	blocked := &atomic.Bool{}
	cfg.Name, cfg.Network, cfg.ReserveBytes = "r01", firewall{blocksBulk: blocked}, 1<<60
	cfg.Components, cfg.ClockSynchronized = []node.Component{{Installer: slot}}, func() bool { return false }
	cfg.Invite, err = l.Invite(l.ctx, node.InviteRequest{})
	require.NoError(t, err)
	robot, _ := start(t, l.ctx, cfg)
	l.until("the robot is online", func(s *node.Status) bool { return s.Members.Alive == 2 })

	open := node.CheckupPorts{GossipUDP: "ok", GossipTCP: "ok", Bulk: "ok", Control: "ok", FullPackets: "ok"}
	var p node.CheckupPath
	l.eventually("all ports are open", func() bool {
		c, err := l.Checkup(l.ctx, "r01")
		require.NoError(t, err)
		p = c.Paths[0]
		return p.Outbound == open && p.Inbound == open && p.Peer.Machine != nil && p.Peer.Machine.Engine == "docker"
	})
	require.Contains(t, p.Peer.Machine.EngineError, "docker ps")
	require.Positive(t, p.Peer.Machine.LackBytes)
	require.Zero(t, *p.ClockOffsetMillis)
	require.Empty(t, warning())

	l.eventually("the robot checks the laptop", func() bool {
		c, err := robot.Checkup(l.ctx, "op")
		require.NoError(t, err)
		require.Nil(t, c.Paths[0].Peer.Machine, "only an operator's node gets the state of another machine")
		return c.Paths[0].Inbound == open
	})

	blocked.Store(true)
	l.eventually("the warning", func() bool { return warning() != "" })
	l.eventually("the blocked port", func() bool {
		c, err := l.Checkup(l.ctx, "")
		require.NoError(t, err)
		return c.Paths[0].Inbound.Bulk == node.CheckupRefused && c.Paths[0].Inbound.Control == node.CheckupOK && c.Paths[0].Outbound == open
	})
}

func TestDeliveryNamesExcludedInterfaces(t *testing.T) {
	l := newLaptopOf(t, "", func(cfg *node.Config) { cfg.Interfaces = []string{"absent0"} })
	l.robot("r01")
	var d *node.Delivery
	l.eventually("a problem", func() bool {
		var err error
		d, err = l.Delivery(l.ctx)
		require.NoError(t, err)
		return d.Problem != ""
	})
	require.Equal(t, "transfer.interfaces on this machine excludes the path to r01", d.Problem)
}
