package relay

import (
	"context"
	"errors"
	"slices"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/artifacts/pace"
	"github.com/starling-swarm/starling/gossip/member"
)

// HostConfig returns how the host of a traffic class uses relays. Requests go through a relay, which
// is quickest. For images and documents, the relayed member is first asked to connect back, so that the
// data crosses the network only once.
func (s *Service) HostConfig(class pace.Class) *p2p.RelayConfig {
	cfg := &p2p.RelayConfig{Relays: s.relaysTo, Allow: s.mayRelay}
	if class == pace.Bulk {
		cfg.ConnectBack, cfg.TryStrangerAt = s.askToConnect, true
		cfg.Pace = func(ctx context.Context, bytes int) error { return s.RPC.Limiter.Wait(ctx, pace.Bulk, bytes) }
	}
	return cfg
}

// relaysTo returns the relays for a connection to peer: this node's own if it has any, because it may
// be unable to dial others, and otherwise the peer's. A relay can in turn use the peer's relays.
func (s *Service) relaysTo(peer envelope.Key) (keys []envelope.Key) {
	v := s.Cluster.ReadyView()
	if v == nil || v.Member(peer) == nil {
		return nil
	}
	to := v.Member(peer).Index
	relays := s.Cluster.Gossip.Relays(v.Self)
	if len(relays) == 0 {
		relays = s.Cluster.Gossip.Relays(to)
	}
	switch {
	case slices.Contains(relays, to):
		return nil
	case slices.Contains(relays, v.Self):
		// Only RelayConfig.ConnectBack is left. The peer's two relays would wait for each other.
		return []envelope.Key{v.Key}
	}
	connected := s.RPC.Control.Connected()
	for _, i := range relays {
		if k := v.KeyOf(i); slices.Contains(connected, k) {
			keys = slices.Insert(keys, 0, k)
		} else if !k.IsZero() {
			keys = append(keys, k)
		}
	}
	return keys
}

// mayRelay allows connections from and to the members for which this node is a relay. A non-member may
// only connect to a relayed operator's node, which lets it do nothing but join.
func (s *Service) mayRelay(from, to envelope.Key) bool {
	v := s.Cluster.View()
	source, target := v.Member(from), v.Member(to)
	if target == nil {
		return false
	}
	relays := s.Cluster.Gossip.Relays(target.Index)
	if source == nil {
		return target.Role == member.Operator && len(relays) > 0 && !s.wanted()
	}
	return slices.Contains(relays, v.Self) || slices.Contains(s.Cluster.Gossip.Relays(source.Index), v.Self)
}

func (s *Service) askToConnect(ctx context.Context, peer envelope.Key) error {
	if s.isRelayed() {
		return errors.New("this node is relayed too")
	}
	_, err := s.RPC.Call(ctx, peer, connectBackProtocol, nil, 0)
	return err
}

// handleConnectBack dials the requester's bulk host. Request and response are empty.
func (s *Service) handleConnectBack(ctx context.Context, peer envelope.Key, _ []byte) ([]byte, error) {
	return nil, s.RPC.Bulk.Connect(ctx, peer)
}
