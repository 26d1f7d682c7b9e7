package checkup

import (
	"context"
	"crypto/ed25519"
	"errors"
	"net"
	"strconv"
	"sync"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/model"
)

// CheckInvite probes the operator's node at each address of an invite, which may be that of a relay. It
// needs no node and no identity, and does not use up the invite. Path.Request is NoRoute for a relay that
// cannot reach the operator's node.
func CheckInvite(ctx context.Context, i *join.Invite) ([]model.CheckupPath, error) {
	t, ok := cluster.Profiles[i.Profile]
	if !ok {
		t = cluster.Profiles[cluster.DefaultProfile]
	}
	_, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		return nil, err
	}
	h, err := p2p.New(p2p.Config{Key: key, DialTimeout: t.Dial, Relay: &p2p.RelayConfig{
		Relays: func(envelope.Key) []envelope.Key { return nil }, Allow: func(_, _ envelope.Key) bool { return false }, TryStrangerAt: true,
	}})
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, stepTimeout(t))
	defer cancel()
	ran := make(chan error, 1)
	go func() { ran <- h.Run(ctx) }()
	paths := make([]model.CheckupPath, len(i.Addrs))
	var probes sync.WaitGroup
	for n, addr := range i.Addrs {
		p := &paths[n]
		p.Peer = model.CheckupMember{ID: member.ID(addr), Role: member.Operator.String()}
		if host, port, err := net.SplitHostPort(addr); err == nil {
			number, _ := strconv.ParseUint(port, 10, 16) // the probe fails for an invalid port
			p.Peer.Host, p.Peer.BulkPort = host, uint16(number)
		}
		probes.Go(func() {
			if p.Outbound.Bulk = resultOf(h.Probe(ctx, addr, i.Operator)); p.Outbound.Bulk != model.CheckupOK && p.Outbound.Bulk != model.CheckupWrongKey {
				return
			}
			p.Outbound.FullPackets, p.Outbound.MaxPacketBytes = probePacketSize(ctx, h, addr)
			if p.Outbound.Bulk != model.CheckupWrongKey {
				return
			}
			// Behind a relay, the operator's node proves its key, and then refuses the protocol.
			switch _, err := h.CallAt(ctx, addr, i.Operator, describeProtocol.Name, nil, 0); {
			case errors.Is(err, p2p.ErrRefused):
				p.Outbound.Bulk = model.CheckupOK
			case errors.Is(err, p2p.ErrNoCircuit):
				p.Request = model.CheckupNoRoute
			}
		})
	}
	probes.Wait()
	cancel()
	return paths, <-ran
}
