package voter

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// leaderLevels returns the leader's inputs for a level decision, or nil if this node does not have
// the swarm's roster yet.
func (vt *Voter) leaderLevels(s *rollout.State) *levels {
	v := vt.Cluster.View()
	if v.Roster == nil || v.RosterRef != s.Roster {
		return nil
	}
	l := vt.levelState(v, s.Level, &s.Electorate, true)
	if s.Rollout != nil && !s.Rollout.Status.Final() {
		l.rollout = s.Rollout.ID
	}
	return l
}

// raiseLevel runs on the leader and proposes the next feature level, if that level needs no
// operator's request. It does not propose a decision that Apply would refuse.
func (vt *Voter) raiseLevel(ctx context.Context, r *consensus.Replica) {
	s := r.State()
	if s.Level >= vt.Cluster.Level() {
		return
	}
	l := vt.leaderLevels(s)
	if l == nil {
		return
	}
	d, ok := l.decide(false)
	if !ok {
		return
	}
	d.Time = vt.Cluster.View().Now().Unix()
	err := s.Clone().Apply(s.Index+1, d)
	if err == nil {
		ctx, cancel := context.WithTimeout(ctx, voterChangeHeartbeats*vt.Cluster.Timing.Heartbeat)
		defer cancel()
		err = r.Propose(ctx, d)
	}
	if err != nil {
		vt.Log.Warn("cannot raise the feature level; retrying", "level", d.Level, "err", err)
		return
	}
	vt.Log.Info("feature level raised", "level", d.Level)
}

// decideLevelRequest handles peer's request to raise the feature level. It returns the decision to
// propose, or else the verdict to respond with. The request must come from an operator's node, but
// needs no signature. That is safe because a compromised operator's node could only cause a delay
// with such a request, and a compromised leader can already do that.
func (vt *Voter) decideLevelRequest(s *rollout.State, peer envelope.Key, level uint) (d *rollout.Decision, code VerdictCode, why string) {
	if m := vt.Cluster.View().Member(peer); m == nil || m.Role != member.Operator {
		return nil, Refused, "only an operator's node may raise the feature level"
	}
	l := vt.leaderLevels(s)
	if l == nil {
		return nil, NotLeader, "the leader has not received the newest member list yet"
	}
	return l.decideRequested(level)
}

// announcedLevels returns the levels that members have announced in reports and gossip, also to
// earlier runs of this node.
func (vt *Voter) announcedLevels(v *verified.View) map[member.Index]announcedLevel {
	out := map[member.Index]announcedLevel{}
	for _, r := range append(vt.Archive.Earlier(v), vt.Health.All()...) {
		if a := out[r.Robot]; a.report == nil || a.report.Sequence < r.Sequence {
			out[r.Robot] = announcedLevel{report: &r}
		}
	}
	for i, m := range vt.Cluster.Members() {
		if a := out[i]; m.State == gossip.Alive {
			a.gossip = uint(m.Meta.Level)
			out[i] = a
		}
	}
	a := out[v.Self]
	a.gossip = vt.Cluster.Level()
	out[v.Self] = a
	return out
}

// FeatureLevel describes the feature level of the newest order, as seen by this node. It returns
// nil if this build supports no higher level.
func (vt *Voter) FeatureLevel(v *verified.View) *model.LevelView {
	if v.Order == nil || v.Roster == nil || v.Order.Level >= vt.Cluster.Level() {
		return nil
	}
	l := vt.levelState(v, v.Order.Level, v.Electorate, v.IsVoter())
	if r := v.Order.Rollout; r != nil && !r.Status.Final() {
		l.rollout = r.ID
	}
	if v.Order.Component(manifest.AgentComponent) != nil {
		l.offerAt = agentSoakEnd(vt.History.Since(0), time.Now())
	}
	return l.view()
}

// agentSoakEnd returns the end of the waiting period (levelOfferDelay) that follows the latest
// rollout of Starling itself. Until then, "starling status" does not suggest a higher feature
// level. If no such period is in progress, agentSoakEnd returns the zero time.
func agentSoakEnd(history []model.Event, now time.Time) time.Time {
	for _, e := range slices.Backward(history) {
		if until := e.Time.Add(levelOfferDelay); e.Kind == model.OrderEvent && e.Component == manifest.AgentComponent && now.Before(until) {
			return until
		}
	}
	return time.Time{}
}

// levelState collects this node's inputs for a decision on the feature level. The parameter swarm
// is the swarm's current level.
func (vt *Voter) levelState(v *verified.View, swarm uint, voters *order.Electorate, signed bool) *levels {
	return &levels{
		swarm: swarm, build: vt.Cluster.Level(), roster: v.Roster, voters: voters, announced: vt.announcedLevels(v), signed: signed,
		maxAuto: cmp.Or(vt.Cluster.MaxAutoLevel, MaxAutoLevel), longOffline: vt.Absences.LongOffline(v.Now()),
	}
}
