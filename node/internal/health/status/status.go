package status

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/internal/membership/policy"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/internal/wording"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/model"
	"github.com/starling-swarm/starling/node/update"
)

// Status computes the node's status from the snapshot and the local state in m.
func (sn *Snapshot) Status(m *Machine) *model.Status {
	s := &model.Status{
		Schema: model.StatusSchema, Time: sn.Now.UTC(), Warnings: []model.Warning{},
		Quorum: model.Quorum{Voters: []model.Voter{}}, Components: []model.SwarmComponent{}, Quarantine: []model.ReleaseName{}, Here: m.Components, Seeds: []model.Seed{},
	}
	s.Transfer, s.Mirrored = m.Transfer, m.Mirrored
	s.Self.Key, s.Self.Platform, s.Self.Operator = m.Key, policy.Platform(), sn.OperatorNode
	v := sn.View
	if v == nil {
		m.Joining.describe(s)
		return s
	}
	s.Joined, s.Swarm, s.TrustRoot = true, v.Swarm, v.Root
	s.Halted, s.Halt, s.Alarm = v.Halted, v.HaltReason, v.Alarm
	s.Self.ID, s.Self.Index, s.Self.Address = v.ID, v.Self, m.Host
	if me := v.Me(); me != nil {
		s.Self.Role, s.Self.Labels = me.Role.String(), policy.LabelsWithPlatform(me)
	}
	s.Quorum, s.Members = sn.Quorum(), CountMembers(v, sn.Members)
	s.IntermittentPower, s.Development = policy.ExpectsPowerCuts(v.Roster, v.Electorate), policy.Of(v.Roster).Development
	s.Starting = sn.justStarted()
	s.Self.Voter, s.Self.Relayed = v.IsVoter(), sn.Members[v.Self].Relayed
	for _, i := range m.Relay.Relays {
		s.Self.Relays = append(s.Self.Relays, member.ID(v.NameOf(i)))
	}
	s.Self.Leader = s.Self.Voter && s.Quorum.Leader == v.ID
	if o := v.Order; o != nil {
		s.Order, s.FeatureLevel = sn.viewOrder(v, m.RosterPending), m.FeatureLevel
		for _, c := range o.Components {
			s.Components = append(s.Components, model.SwarmComponent{Name: c.Name, Active: model.ReleaseByRef(c.Name, c.Active), Previous: model.ReleaseByRef(c.Name, c.Previous), Floor: c.Floor})
			s.Others = append(s.Others, sn.inactiveReleases(v, &c)...)
		}
		for _, d := range o.Quarantine {
			if d.IsZero() { // marks a truncated list
				continue
			}
			s.Quarantine = append(s.Quarantine, *v.ReleaseName(d))
		}
		for _, w := range v.SignedRollbacks.Pending {
			s.PendingRollbacks = append(s.PendingRollbacks, model.PendingRollback{Release: *model.ReleaseByRef(w.Component, w.Releases[0]), To: model.ReleaseByRef(w.Component, w.To), Reason: w.Reason})
		}
		s.Discarded, s.OutdatedSince = sn.discarded(v), m.OutdatedSince
		if s.Rollout = sn.rolloutOf(v); s.Rollout != nil {
			s.Beside = sn.concurrent()
		}
	}
	s.Waits = sn.waits(v)
	s.Seeds, s.Adopted = sn.Seeds(v), adopted(sn.Health.All())
	s.Warnings, s.Summary = sn.warnings(v, m, s), summary(v, s)
	return s
}

func (sn *Snapshot) viewOrder(v *verified.View, rosterPending bool) *model.OrderView {
	o := v.Order
	at := time.Unix(o.Time, 0).UTC()
	view := &model.OrderView{
		Generation: o.Generation, Index: o.Index, Digest: v.Certified().Digest(), Level: o.Level, BuildLevel: sn.Level,
		Time: at, AgeSeconds: max(int64(v.Now().Sub(at)/time.Second), 0),
	}
	if before := o.Roster; rosterPending {
		view.RosterBefore = &before.Digest
	}
	return view
}

// adopted counts the reports whose running program was installed outside Starling and has not been
// replaced by a release yet.
func adopted(all []member.Report) int {
	return lists.Count(all, func(r member.Report) bool {
		return r.Running == update.Adopted.Digest || r.Running == update.Packaged.Digest && r.Component != manifest.AgentComponent && r.Component != fleetconfig.Component
	})
}

// CountMembers counts the unrevoked members of the roster by their gossip state.
func CountMembers(v *verified.View, there map[member.Index]gossip.Member) model.MemberCounts {
	var c model.MemberCounts
	if v.Roster == nil {
		return c
	}
	for _, m := range v.Roster.Members {
		if m.Revoked {
			continue
		}
		c.Total++
		if m.Role == member.Robot {
			c.Robots++
		}
		g, heard := there[m.Index]
		switch {
		case m.Index == v.Self || (heard && g.State == gossip.Alive):
			if c.Alive++; g.Relayed {
				c.Relayed++
			}
		case !heard:
			c.Unheard++
		case g.State == gossip.Suspect:
			c.Suspect++
		case g.State == gossip.Left:
			c.Left++
		default:
			c.Dead++
		}
	}
	return c
}

// summary returns the status in one line, such as "orchard-3: 11 of 12 members online; …".
func summary(v *verified.View, s *model.Status) string {
	line := fmt.Sprintf("%s: %d of %s online; %s", v.Swarm, s.Members.Alive, human.Count(s.Members.Total, "member"), s.Quorum.Text)
	if s.Rollout != nil {
		line += "; " + s.Rollout.Text
	}
	if s.Halted {
		line = "UPDATES FROZEN: " + s.Halt + "; " + line
	}
	return line
}

// inactiveReleases returns the releases of a component that robots run instead of the active
// release, each with its number of robots. The most common release comes first. Such releases come
// from rollouts for selected robots, from pins, and from robots that have not caught up.
func (sn *Snapshot) inactiveReleases(v *verified.View, c *order.Component) []model.RunsOn {
	if v.Roster == nil {
		return nil
	}
	count := map[manifest.Digest]int{}
	for _, h := range sn.Health.All() {
		if m := v.Roster.At(h.Robot); h.Component == c.Name && m != nil && !m.Revoked && !h.Running.IsZero() && h.Running != c.Active.Digest {
			count[h.Running]++
		}
	}
	var out []model.RunsOn
	for d, robots := range count {
		out = append(out, model.RunsOn{Component: c.Name, Release: *releaseOf(v, c.Name, d), Robots: robots})
	}
	slices.SortStableFunc(out, func(a, b model.RunsOn) int {
		return cmp.Or(cmp.Compare(b.Robots, a.Robots), cmp.Compare(b.Release.Counter, a.Release.Counter), bytes.Compare(a.Release.Digest[:], b.Release.Digest[:]))
	})
	return out[:min(len(out), wording.MaxNamed)]
}

// describe fills in the status of a node that has not joined yet, including the reason. The texts
// about a known swarm have no subject: "starling join" supplies it. Released commands match "has not joined swarm".
func (j *Joining) describe(s *model.Status) {
	warn := func(code, text, next string) {
		s.Warnings = append(s.Warnings, model.Warning{Code: code, Text: text, Next: next})
	}
	s.NotJoined = &cause.Cause{Code: cause.Other}
	switch m := j.Membership; {
	case j.Err == nil:
		s.Swarm, s.TrustRoot, s.Self.ID, s.Self.Index = m.Swarm, m.Root, m.ID, m.Index
		s.Text = "belongs to swarm " + m.Swarm + " as " + string(m.ID) + " and is starting"
		if j.WaitReason != "" {
			s.Text = "belongs to swarm " + m.Swarm + " as " + string(m.ID) + " but is not ready: " + j.WaitReason
			warn("not_ready", s.Text, "switch on another member within network range, preferably the operator's laptop; installed programs keep running meanwhile")
		}
	case errors.Is(j.Err, statedir.ErrNotJoined) && j.Invite != nil:
		s.Swarm, s.TrustRoot = j.Invite.Swarm, j.Invite.Root
		s.Text = "is requesting to join swarm " + j.Invite.Swarm
		if j.Queued {
			s.NotJoined.Code = cause.JoinAwaitsQuorum
			s.Text += ": " + join.Wait.Text()
			warn("not_joined", s.Text, quorumHint)
			break
		}
		next := "check that starling agent runs on the operator's laptop and that this machine is on the same network; if the laptop's address has changed, create a new invite there: starling invite"
		if j.WaitReason == "" {
			s.NotJoined.Code = cause.JoinRequested
		} else if j.OperatorOffline {
			s.NotJoined.Code, next = cause.JoinAwaitsOperator, wording.StartOperatorHint
		}
		warn("not_joined", strings.TrimSuffix("has not joined swarm "+s.Swarm+" yet: "+j.WaitReason, ": "), next)
	default:
		s.Text = j.Err.Error()
		warn("not_joined", s.Text, "starling join FILE")
	}
	s.Summary = s.Text
}

// Quorum lists the voters and their reachability. View must not be nil.
func (sn *Snapshot) Quorum() model.Quorum {
	v, there := sn.View, sn.Members
	q := model.Quorum{Voters: []model.Voter{}}
	if v.Electorate == nil {
		q.Text = sn.Bootstrap.Text
		return q
	}
	for _, seat := range v.Electorate.Voters {
		g, heard := there[seat.Member]
		w := model.Voter{ID: member.ID(v.NameOf(seat.Member)), Index: seat.Member, Self: seat.Member == v.Self, Leader: sn.LeaderKnown && seat.Member == sn.Leader, State: model.Unheard}
		if w.Self {
			w.State = gossip.Alive.String()
		} else if heard {
			w.State = g.State.String()
		}
		if w.Alive = sn.isOnline(v, seat.Member); w.Alive {
			q.Alive++
		}
		if w.Leader {
			q.Leader = w.ID
		}
		q.Voters = append(q.Voters, w)
	}
	q.Need = order.Quorum(len(q.Voters))
	q.OK = q.Alive >= q.Need
	q.Term, q.Fixed = sn.Term, policy.Of(v.Roster).FixedVoters
	q.TakesTurns = !q.OK && sn.OperatorNode && v.Me() != nil && v.Me().Role == member.Operator && policy.LaptopsTakeTurns(v.Roster, v.Electorate)
	voters := human.Count(len(q.Voters), "voter")
	switch {
	case q.TakesTurns:
		q.Text = fmt.Sprintf("this laptop replaces %s, which is not online, at its next change", q.Voters[0].ID)
	case sn.stillDiscovering(&q):
		q.Text = fmt.Sprintf("%d of %d voters seen so far; this node has just started", q.Alive, len(q.Voters))
	case !q.OK:
		q.Text = fmt.Sprintf("no quorum: %d of %d voters reachable, %d needed (%s unreachable)", q.Alive, len(q.Voters), q.Need, strings.Join(offlineVoters(&q), ", "))
	case q.Leader == "":
		q.Text = fmt.Sprintf("%d of %s online, no leader yet", q.Alive, voters)
	default:
		q.Text = fmt.Sprintf("%d of %s online, leader %s", q.Alive, voters, q.Leader)
	}
	return q
}

// voterNames returns the names of the voters that satisfy the predicate.
func voterNames(q *model.Quorum, such func(model.Voter) bool) []string {
	return lists.Map(lists.Filter(q.Voters, such), func(w model.Voter) string { return string(w.ID) })
}

func offlineVoters(q *model.Quorum) []string {
	return voterNames(q, func(w model.Voter) bool { return !w.Alive })
}

// stillDiscovering reports whether the quorum may be missing only because this node has just
// started and has not contacted all voters yet.
func (sn *Snapshot) stillDiscovering(q *model.Quorum) bool {
	may := q.Alive + lists.Count(q.Voters, func(w model.Voter) bool { return !w.Alive && w.State == model.Unheard })
	return !q.OK && may >= q.Need && sn.justStarted()
}

// justStarted reports whether this node may not have found the other members yet.
func (sn *Snapshot) justStarted() bool { return sn.Now.Sub(sn.Started) < discoveryGrace }
