package voter

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/model"
)

// A swarm starts at the highest feature level that all online members support. The level rises when
// every member has announced support for the next one, at any time (see reports.Archive). A member
// that has not been seen or runs an older build blocks the raise, and status names it.
//
// A false announcement can only delay the swarm or leave the lying member behind, so gossip is
// sufficient for members that do not vote. Voters must be able to continue at the new level, so the
// decision carries their signed reports.
//
// After a raise, Starling cannot be rolled back to a build that does not support the level. From
// level 3 on, the leader therefore waits for an operator's request (see raiseLevel). Such a
// raise leaves behind members that have been offline for a month.

const (
	// MaxAutoLevel is the highest level that the leader proposes without an operator's request.
	MaxAutoLevel = 2
	// maxLevelNames limits the number of members that status names.
	maxLevelNames = 3
	// levelOfferDelay is how long status suggests no new level after an agent rollout. A raise
	// would prevent rolling back the agent.
	levelOfferDelay = 7 * 24 * time.Hour
)

// levelFeatures describes the features that each level enables.
var levelFeatures = map[uint]string{
	2: "transfer limits in plans",
	3: "concurrent rollouts of several components, --only, --replace, --together and rollout skip",
	4: "rollouts that compare metrics",
	5: "waves that wait for busy robots, immediate updates of deferred robots once they are ready, and rollbacks that respect --needs and --replace",
	6: "update windows in plans, and stages that wait for the update windows of their robots",
	7: "rollouts that use the robots that are online, and voters and selections that outlast robots that are switched off",
	8: "protection against rollbacks from a laptop that has missed a newer release",
	9: "rollouts that update the computers of one robot together",
}

// FirstLevel returns the feature level of a new swarm: the highest level that this build and all
// online members support.
func FirstLevel(build uint, members map[member.Index]gossip.Member) uint {
	for _, m := range members {
		if l := uint(m.Meta.Level); m.State == gossip.Alive && l > 0 {
			build = min(build, l)
		}
	}
	return build
}

// An announcedLevel holds a member's announcements of the highest level that it supports.
type announcedLevel struct {
	gossip uint           // from gossip; 0 unless the member is alive
	report *member.Report // the member's newest report, or nil
}

// reads returns the highest level that the member supports, or 0 if that is unknown. It prefers
// gossip, which is more recent than a report.
func (a announcedLevel) reads() uint { return cmp.Or(a.gossip, a.signed()) }

// signed returns the level in the member's signed report, or 0 without a report.
func (a announcedLevel) signed() uint {
	if a.report == nil {
		return 0
	}
	return a.report.Level
}

// levels holds the inputs for deciding on the feature level. Its methods are pure.
type levels struct {
	swarm     uint   // the swarm's current level
	build     uint   // the highest level that this node supports
	rollout   uint64 // the ID of the rollout in progress, or 0
	roster    *member.Roster
	voters    *order.Electorate
	announced map[member.Index]announcedLevel
	signed    bool // this node receives the reports of all voters
	// maxAuto is the highest level that needs no operator's request. longOffline holds the members
	// that have been offline for a month.
	maxAuto     uint
	longOffline member.Set
	offerAt     time.Time // the level is not suggested before this time; zero means no delay
}

// needsOperator reports whether the next level requires an operator's request.
func (l *levels) needsOperator() bool { return l.swarm >= l.maxAuto }

// blockers returns the members that prevent raising the feature level, in index order. It also
// returns the members that have been offline for so long that the level would be raised without
// them. Revoked members and CI jobs are ignored unless they are voters.
func (l *levels) blockers() (out []model.LevelWait, left []member.ID) {
	for i := range l.roster.Members {
		m := &l.roster.Members[i]
		votes, a := l.voters.Has(m.Index), l.announced[m.Index]
		switch {
		case !votes && (m.Revoked || cluster.IsJob(m) || m.Labels[cluster.SpareLabel] != "" && a.reads() == 0):
		case !votes && l.needsOperator() && a.gossip == 0 && a.reads() <= l.swarm && l.longOffline.Has(int(m.Index)):
			left = append(left, m.ID)
		case a.reads() <= l.swarm, votes && l.signed && a.signed() <= l.swarm:
			out = append(out, model.LevelWait{ID: m.ID, Reads: a.reads()})
		}
	}
	return out, left
}

// decide returns the decision that raises the feature level, if a raise is allowed. The argument is
// true if an operator has requested the raise.
func (l *levels) decide(requested bool) (*rollout.Decision, bool) {
	if l.swarm >= l.build || l.rollout != 0 || l.needsOperator() && !requested {
		return nil, false
	}
	if waits, _ := l.blockers(); len(waits) > 0 {
		return nil, false
	}
	d := &rollout.Decision{Format: rollout.DecisionFormat, Kind: rollout.KindLevel, Level: l.swarm + 1}
	for _, v := range l.voters.Voters {
		r := l.announced[v.Member].report
		if r == nil {
			return nil, false
		}
		d.Observe = append(d.Observe, r.Sealed)
	}
	return d, true
}

// view describes the state of the feature level for status. It returns nil if this build supports
// no higher level.
func (l *levels) view() *model.LevelView {
	if l.swarm >= l.build {
		return nil
	}
	all, left := l.blockers()
	out := &model.LevelView{
		Next: l.swarm + 1, WaitsFor: append([]model.LevelWait{}, all[:min(len(all), maxLevelNames)]...),
		Brings: levelFeatures[l.swarm+1], Asks: l.needsOperator(), LeftBehind: left,
	}
	out.More = len(all) - len(out.WaitsFor)
	enabled := "is enabled"
	if out.Asks {
		enabled = "can be enabled"
	}
	out.Text = fmt.Sprintf("the swarm is at feature level %d, and this node supports level %d; level %d %s ", l.swarm, l.build, out.Next, enabled)
	switch {
	case len(all) > 0:
		out.Text += "when all members support it; waiting for " + levelBlockers(out)
	case l.rollout != 0:
		out.Text += fmt.Sprintf("when rollout %d has ended", l.rollout)
	case out.Asks && !l.offerAt.IsZero():
		out.Text += "now, but starlingd can then no longer be rolled back; to test the new starlingd first, wait until " + l.offerAt.UTC().Format(time.DateOnly)
	case out.Asks:
		out.Text = levelOffer(out)
	default:
		out.Text += "as soon as all members have reported their support to the leader"
	}
	return out
}

// levelOffer describes the features of the next level and the command that enables it.
func levelOffer(w *model.LevelView) string {
	text := fmt.Sprintf("the swarm can be upgraded to feature level %d", w.Next)
	if w.Brings != "" {
		text += ", which adds " + w.Brings
	}
	if len(w.LeftBehind) > 0 {
		names := lists.Strings(w.LeftBehind)
		text += "; the upgrade does not wait for " + human.JoinFirst(names, maxLevelNames, ", ") + " (offline for a month)"
	}
	return text + "; on the operator's laptop, run: starling swarm upgrade"
}

// levelBlockers formats the members that block the next level, for example "r03 (supports level 1),
// r04 (not seen yet) and 4 more".
func levelBlockers(w *model.LevelView) string {
	var names []string
	for _, m := range w.WaitsFor {
		what := fmt.Sprintf("supports level %d", m.Reads)
		switch {
		case m.Reads == 0:
			what = "not seen yet"
		case m.Reads >= w.Next:
			what = "voter, has not reported its level yet"
		}
		names = append(names, fmt.Sprintf("%s (%s)", m.ID, what))
	}
	text := strings.Join(names, ", ")
	if w.More > 0 {
		text += fmt.Sprintf(" and %d more", w.More)
	}
	return text
}

// decideRequested is like decide, for a level that an operator has requested. If the only obstacle
// is that signed reports from voters are missing, it returns a verdict that makes the caller retry,
// because those reports will arrive. It does the same while the level of the requester is unknown,
// because a request can overtake the gossip of a node that has just started.
func (l *levels) decideRequested(level uint, requester member.ID) (d *rollout.Decision, code VerdictCode, why string) {
	if level <= l.swarm { // an earlier response was lost
		return nil, Applied, ""
	}
	if level != l.swarm+1 || level > l.build {
		return nil, Refused, fmt.Sprintf("cannot enable feature level %d: the swarm is at level %d, and the leader supports level %d", level, l.swarm, l.build)
	}
	if d, ok := l.decide(true); ok {
		return d, NotLeader, "" // the caller replaces the code after proposing d
	}
	waits, _ := l.blockers()
	if slices.Contains(waits, model.LevelWait{ID: requester}) {
		return nil, NotLeader, fmt.Sprintf("the leader has not seen %s in gossip yet", requester)
	}
	if l.rollout == 0 && !slices.ContainsFunc(waits, func(m model.LevelWait) bool { return m.Reads < level }) {
		return nil, NotLeader, "some voters have not reported their supported feature level to the leader yet"
	}
	return nil, Refused, l.view().Text
}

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
// propose, or else the verdict to respond with. The request must come from an operator's node other
// than a CI job's, but needs no signature. That is safe because a compromised operator's node could
// only cause a delay with such a request, and a compromised leader can already do that.
func (vt *Voter) decideLevelRequest(s *rollout.State, peer envelope.Key, level uint) (d *rollout.Decision, code VerdictCode, why string) {
	if !vt.Cluster.IsPerson(peer) {
		return nil, Refused, "only an operator's node may raise the feature level"
	}
	l := vt.leaderLevels(s)
	if l == nil {
		return nil, NotLeader, "the leader has not received the newest member list yet"
	}
	var requester member.ID
	if m := l.roster.ByKey(peer); m != nil {
		requester = m.ID
	}
	return l.decideRequested(level, requester)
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
