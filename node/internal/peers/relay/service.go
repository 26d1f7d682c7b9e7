// Package relay makes a node that others cannot connect to a full member. It checks whether the node
// is reachable. If not, or if the node's link is metered, it keeps sessions with relays. It also makes
// the node a relay for others. DESIGN.md describes the whole mechanism.
package relay

import (
	"log/slog"
	"sync"

	"github.com/starling-swarm/starling/node/internal/inspect/history"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/peers/discovery"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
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
	dialBacks rpc.Slots
	choice    choice

	mu           sync.Mutex
	reachability model.Reachability
}

// New returns a Service that has checked nothing yet.
func New(cfg Config) *Service {
	s := &Service{Config: cfg, reachability: model.ReachabilityUnknown}
	if cfg.OutboundOnly {
		s.reachability = model.OutboundOnly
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
func (s *Service) State() model.RelayState {
	state := model.RelayState{Reachability: s.verdict()}
	if v := s.Cluster.ReadyView(); v != nil {
		state.Wanted, state.Relays = s.wanted(), s.Cluster.Gossip.Relays(v.Self)
	}
	if state.Wanted && len(state.Relays) == 0 {
		state.Problem = s.choice.problem()
	}
	return state
}

// wanted reports whether this node should be relayed.
func (s *Service) wanted() bool {
	return s.verdict() == model.OutboundOnly || s.Cluster.Metered.Load() && !s.Cluster.View().IsVoter()
}

func (s *Service) verdict() model.Reachability {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.reachability
}

func (s *Service) setVerdict(r model.Reachability) {
	s.mu.Lock()
	before := s.reachability
	s.reachability = r
	s.mu.Unlock()
	switch {
	case r == before:
		return
	case r == model.OutboundOnly:
		s.History.Record(model.Event{Kind: "address", Text: "other members cannot connect to this node (NAT or a firewall), so it uses relays"})
	case before == model.OutboundOnly:
		s.History.Record(model.Event{Kind: "address", Text: "other members can connect to this node again"})
	}
	s.History.NotifyChange()
}
