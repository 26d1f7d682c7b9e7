// Package relay makes a node that others cannot connect to a full member. It checks whether the node
// is reachable. If not, or if the node's link is metered, it keeps sessions with relays. It also makes
// the node a relay for others. DESIGN.md describes the whole mechanism.
package relay

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/artifacts/pace"
	"github.com/starling-swarm/starling/node/internal/inspect/history"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/peers/discovery"
	"github.com/starling-swarm/starling/node/internal/peers/network"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/wording"
	"github.com/starling-swarm/starling/node/model"
)

const (
	dialBackProtocol    = "/starling/dial-back/1"
	sessionProtocol     = "/starling/relay-session/1"
	connectBackProtocol = "/starling/connect-back/1"
)

// Config holds the dependencies of a Service.
type Config struct {
	Cluster   *cluster.State
	RPC       *rpc.Client
	Discovery *discovery.Service
	History   *history.Log
	// OutboundOnly replaces the check of this node's reachability.
	OutboundOnly bool
	Log          *slog.Logger
}

// A Service is a node's part in relaying. The node runs CheckReachability and KeepSessions.
type Service struct {
	Config
	dialBacks  rpc.Slots
	requesters requesters
	choice     choice

	mu           sync.Mutex
	reachability network.Reachability
}

// New returns a Service that has checked nothing yet.
func New(cfg Config) *Service {
	s := &Service{Config: cfg, reachability: network.ReachabilityUnknown}
	if cfg.OutboundOnly {
		s.reachability = network.OutboundOnly
	}
	return s
}

// Protocols lists the protocols that the Service serves.
func (s *Service) Protocols() []rpc.Protocol {
	return []rpc.Protocol{
		{Name: dialBackProtocol, Idempotent: true, MaxRequest: maxAddressBytes, Handler: s.handleDialBack},
		{Name: connectBackProtocol, Urgent: true, Handler: s.handleConnectBack},
		{Name: sessionProtocol, Stream: s.handleSession},
	}
}

// State describes this node's use of relays. It may be called at any time.
func (s *Service) State() network.RelayState {
	state := network.RelayState{Reachability: s.verdict()}
	if v := s.Cluster.ReadyView(); v != nil {
		state.Wanted, state.Relays = s.wanted(), s.Cluster.Gossip.Relays(v.Self)
	}
	if state.Wanted && len(state.Relays) == 0 {
		state.Problem = cmp.Or(wording.DescribeLostRelays(s.Discovery.LastRelays.Lost(s.Cluster.View().Self)), s.choice.problem())
	}
	return state
}

// wanted reports whether this node should be relayed.
func (s *Service) wanted() bool {
	return s.verdict() == network.OutboundOnly || s.Cluster.Metered.Load() && !s.Cluster.View().IsVoter()
}

func (s *Service) verdict() network.Reachability {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.reachability
}

func (s *Service) setVerdict(r network.Reachability) {
	s.mu.Lock()
	before := s.reachability
	s.reachability = r
	s.mu.Unlock()
	if r == network.Reachable {
		s.Discovery.LastRelays.ForgetOwn()
	}
	switch {
	case r == before:
		return
	case r == network.OutboundOnly:
		s.History.Record(model.Event{Kind: "address", Text: "other members cannot connect to this node (NAT or a firewall), so it uses relays"})
	case before == network.OutboundOnly:
		s.History.Record(model.Event{Kind: "address", Text: "other members can connect to this node again"})
	}
	s.History.NotifyChange()
}

// HostConfig returns how the host of a traffic class uses relays. Requests go through a relay, which
// is quickest. For images and documents, the relayed member is first asked to connect back, so that the
// data crosses the network only once.
func (s *Service) HostConfig(class pace.Class) *p2p.RelayConfig {
	cfg := &p2p.RelayConfig{Relays: s.relaysTo, Allow: s.mayRelay}
	if class == pace.Bulk {
		cfg.ConnectBack, cfg.TryStrangerAt = s.askToConnect, true
		cfg.Allow = func(from, to envelope.Key) bool { return s.mayRelay(from, to) || s.mayRelayJoin(from, to) }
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

// mayRelay allows connections between members if this node is a relay for one of them.
func (s *Service) mayRelay(from, to envelope.Key) bool {
	v := s.Cluster.View()
	source, target := v.Member(from), v.Member(to)
	return source != nil && target != nil &&
		(slices.Contains(s.Cluster.Gossip.Relays(target.Index), v.Self) || slices.Contains(s.Cluster.Gossip.Relays(source.Index), v.Self))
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
