package node

import (
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/health/status"
	"github.com/starling-swarm/starling/node/internal/membership/admin"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
)

// snapshot collects the input of package status, without the details of rollouts.
func (n *Node) snapshot() *status.Snapshot {
	c := n.cluster
	s := &status.Snapshot{Now: time.Now(), Started: c.Started, View: c.ReadyView(), OperatorNode: c.OperatorNode, Level: c.Level()}
	if s.View == nil {
		return s
	}
	s.Members, s.LeftUnheard, s.Selections = c.Members(), c.Gossip.LeftUnheard, n.stateCopy.Selections()
	s.LostRelays, s.StateCopy = n.discovery.LastRelays.Lost, n.stateCopy.State()
	s.Health, s.Causes = n.archive.LastKnown(s.View, s.Members), n.reports.Causes
	s.Release, s.Served, s.Seeded = c.Releases.Get, n.transfer.Exchange.Stats, n.images.Seeded
	if s.View.Electorate != nil {
		s.Leader, s.LeaderKnown = n.voter.Leader(s.View, s.Members)
	}
	return s
}

// rolloutSnapshot is like snapshot, but also fills in the details of rollouts. It starts to fetch
// any plans and releases that are missing.
func (n *Node) rolloutSnapshot() *status.Snapshot {
	s := n.snapshot()
	v := s.View
	if v == nil {
		return s
	}
	s.Events, s.Concurrent, s.PlanLimits = n.history.All(), n.transfer.Plans.ConcurrentViews(v), n.transfer.PlanLimits()
	s.Config = n.reviewer.Result()
	if r := n.voter.Replica(); r != nil {
		s.State, s.Term = r.State(), r.Term()
	}
	if v.Electorate == nil {
		s.Bootstrap = n.admin.DescribeBootstrap(v, s.Members)
	}
	s.HasComponents, s.Gates = len(n.programs.Components()) > 0, map[string]install.GateState{}
	for _, r := range n.programs.Visible() {
		s.Gates[r.Name()] = r.Lock()
	}
	if v.Order != nil && n.cluster.OperatorNode {
		for _, c := range v.Order.Components {
			if !c.Active.IsZero() && s.Release(c.Active.Digest) == nil {
				n.documents.Want(join.ReleaseDocument, c.Active.Digest) // its variants show which robots should run it
			}
		}
	}
	s.Plans = map[manifest.Digest]*rollout.Plan{}
	for _, v := range append([]*verified.View{v}, s.Concurrent...) {
		if v.Order == nil || v.Order.Rollout == nil {
			continue
		}
		r := v.Order.Rollout
		if s.Plans[r.Plan] = n.transfer.Plans.Plan(v, r); s.Plans[r.Plan] == nil && v.Order.Level >= feature.RobotSelection {
			n.documents.Want(join.PlanDocument, r.Plan) // it lists the robots that take part
		}
		if n.cluster.OperatorNode && s.Release(r.Release.Digest) == nil {
			n.documents.Want(join.ReleaseDocument, r.Release.Digest) // another operator has shipped it
		}
	}
	return s
}

// machine collects the local state for Status.
func (n *Node) machine(s *status.Snapshot) *status.Machine {
	c, v := n.cluster, s.View
	m := &status.Machine{
		Key: c.Key(), Dir: n.cfg.Dir, Warnings: n.cfg.Warnings,
		Components: n.programs.Views(), Transfer: n.transfer.View(), Mirrored: n.mirror.View(),
	}
	if v == nil {
		m.Joining = &status.Joining{Invite: n.cfg.Invite, WaitReason: n.joiner.WaitReason(), Queued: n.joiner.Queued.Load(), OperatorOffline: n.joiner.OperatorOffline.Load()}
		m.Joining.Membership, m.Joining.Err = c.Dir.Membership() // from disk, because Run may be writing the field
		return m
	}
	m.Address, _ = n.discovery.Self(v)
	m.Host, m.NoNetwork, m.DisplacedPorts = n.discovery.Host(), n.discovery.HasNoNetwork(), n.discovery.Ports.Displaced
	if m.Alone = c.MissesMembers(v, false); m.Alone {
		for _, a := range c.Gossip.Attempts() {
			m.Unreachable = append(m.Unreachable, rpc.WhyUnreachable(a.Err))
		}
	}
	m.Relay, m.Crashes = n.relay.State(), c.Crashes.Recent(s.Now)
	m.RefusedBy, m.Clones = n.syncer.Refusals.Persistent(c.Timing.Pull/2), n.discovery.RecentClones()
	m.Omitted = n.discovery.Clones.Omitted()
	if c.OperatorNode && m.Alone {
		m.OutdatedSince = n.admin.OutdatedSince(v)
	}
	m.Holdouts = n.syncer.Holdouts.Since(s.Now.Add(-4 * c.Timing.Pull))
	if len(v.Split.Trusts) > 0 {
		m.TrustPreference = c.Docs.Preference(v.Certified())
	}
	if v.Order != nil {
		q := s.Quorum()
		m.Leaderless, m.FeatureLevel = n.leaderless.Observe(&q, s.Now), n.voter.FeatureLevel(v)
		m.RosterPending = c.Docs.DescendsFrom(v.Roster, v.RosterRef, v.Order.Roster)
	}
	m.InvalidOperatorKey, m.RenewalDue = c.OperatorNode && !n.admin.KeyIsValid(v), admin.RenewalReason(v)
	m.WriteError, m.SpaceError = n.history.WriteErrorText(), store.Admit(n.cfg.Dir, 1, n.cfg.ReserveBytes)
	m.AuditShortage = n.records.Recorder.Shortage(v)
	m.FormerComponents, m.DamagedImages = n.programs.FormerRunning(), len(n.images.Cache.Damaged())
	m.ReserveLeft, m.ReserveUsed = n.reserve.Used()
	m.Breaches, m.FailingSources = n.metrics.Board.Problems(s.Now)
	return m
}
