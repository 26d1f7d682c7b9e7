package reports

import (
	"context"

	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/robot/component"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// GossipMeta returns the metadata that this node advertises in gossip.
func (rs *Service) GossipMeta(v *verified.View) gossip.Meta {
	self, _ := rs.Discovery.Self(v)
	m := gossip.Meta{Bulk: self.Bulk, Control: self.Control, Level: uint8(rs.Cluster.Level())}
	set := func(on bool, flag uint8) {
		if on {
			m.Flags |= flag
		}
	}
	set(v.IsVoter(), gossip.FlagVoter)
	set(rs.Cluster.OperatorNode, gossip.FlagOperator)
	set(v.Halted, gossip.FlagHalted)
	set(v.Order != nil && v.Order.Level > rs.Cluster.Level(), gossip.FlagTooOld)
	r := rs.Voter.Replica()
	set(r != nil && r.IsLeader(), gossip.FlagLeader)
	for _, r := range rs.Programs.Components() {
		addComponent(&m, r.Status())
	}
	return m
}

// addComponent adds a component's status to the gossip metadata. Every member forwards every change
// of the metadata, so a successful update changes it only once. Health reports carry the phase and
// the download progress.
func addComponent(m *gossip.Meta, s component.Snapshot) {
	if s.Held {
		m.Flags |= gossip.FlagHeld
	}
	m.Release += uint8(s.Running.Counter)
	if s.Result == member.Failed {
		m.Health = gossip.HealthBad
	} else if m.Health != gossip.HealthBad && s.Committed.Counter != 0 {
		m.Health = gossip.HealthGood
	}
}

// Advertise keeps the gossip metadata up to date.
func (rs *Service) Advertise(ctx context.Context) error {
	var said gossip.Meta
	rs.History.Await(ctx, func() bool {
		if m := rs.GossipMeta(rs.Cluster.View()); m != said {
			rs.Cluster.Gossip.SetMeta(m)
			said = m
		}
		return false
	})
	return nil
}
