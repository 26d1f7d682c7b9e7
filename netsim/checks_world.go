package netsim

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

// What brings the facts of a look, and what must be so at last.

// liveness is what the observer remembers between two looks.
type liveness struct {
	late     overdueTimer
	topology string              // who is on and together, as text; a change restarts all clocks
	since    time.Duration       // since when the topology is so, and no fault is left
	core     []*machine          // of the largest island, honest, as of topology
	newest   order.Pointer       // in the core
	moved    time.Duration       // when newest last changed
	stage    string              // where the last rollout is, as text
	advanced time.Duration       // when stage last changed
	asked    map[*machine]uint64 // the last finished rollout that its node was asked about
}

// Islands are looked for, and what must be so at last is judged, at this pace; the
// members that each node sees are compared more rarely still, for that is quadratic.
const (
	judgeEvery   = 5 * time.Second
	membersEvery = 30 * time.Second
)

// leaders judges who leads now.
func (c *checks) leaders() (list []finding) {
	for _, m := range c.w.machines() {
		l := m.running()
		if l == nil {
			continue
		}
		v := l.node.View()
		if v == nil || !v.Votes() {
			continue
		}
		if term, leads := l.node.Leads(); leads {
			c.mu.Lock()
			list = append(list, c.leaderships.secondLeader(leaderTerm{v.Genesis.Order.Generation, term}, m.name)...)
			c.mu.Unlock()
		}
	}
	return list
}

// checkStuck judges payloads that should have come to rest.
func (c *checks) checkStuck(now time.Duration) (list []finding) {
	for _, r := range c.w.allRobots() {
		l := r.running()
		if l == nil {
			continue
		}
		for _, p := range r.parts {
			s := c.w.truth.stateOf(p)
			if p.stoppedByHand() { // its time stands still
				s = payloadState{}
			}
			c.mu.Lock()
			if text := c.historyOf(p).stuckReason(r.name, s, now, l.since.Sub(Start), c.trialLimit(p)); text != "" {
				list = append(list, newFinding("good-slot", "%s", text))
			}
			c.mu.Unlock()
		}
	}
	return list
}

// trialLimit is how long what p has on trial may take to be judged: its plan's deadline
// or its own, and a moment to go back. The caller holds mu.
func (c *checks) trialLimit(p *payload) time.Duration {
	limit := healthyDeadline
	for _, plan := range c.plans {
		if plan.plan.Component == p.component {
			limit = max(limit, time.Duration(plan.plan.HealthyDeadlineSeconds)*time.Second)
		}
	}
	return limit + 30*time.Second
}

// sizes measures what nodes keep and say.
func (c *checks) sizes() (list []finding) {
	for _, m := range c.w.machines() {
		l := m.running()
		if l == nil || l.node.View() == nil {
			continue
		}
		report, meta := l.node.Longest()
		list = append(list, overLimit(m.name, heard(report, meta))...)
		if files, half, err := filesOf(m.cfg.Dir); err == nil { // a directory may go while it is read
			list = append(list, overLimit(m.name, files)...)
			if half > maxHalfFiles {
				list = append(list, newFinding("within-caps", "%s: %d files are there that were never finished, %d may be while it writes", m.name, half, maxHalfFiles))
			}
		}
	}
	return list
}

// honestCore is the largest group of machines that are on, never lied, belong to the
// swarm and reach each other.
func (c *checks) honestCore() (core []*machine) {
	byHost := map[int]*machine{}
	for _, m := range c.w.machines() {
		c.mu.Lock()
		isAdversary := c.adversaries[m.name]
		c.mu.Unlock()
		if v := m.view(); v != nil && v.Me() != nil && !isAdversary && !c.w.observer.isRevoked(m.name) {
			byHost[m.host.Index()] = m
		}
	}
	for _, island := range c.w.net.Islands() {
		var list []*machine
		for _, i := range island {
			if m := byHost[i]; m != nil {
				list = append(list, m)
			}
		}
		if len(list) > len(core) {
			core = list
		}
	}
	return core
}

// atLast judges what must be so once faults have ended and nobody comes or goes.
func (c *checks) atLast(now time.Duration) (list []finding) {
	x := &c.live
	if now%judgeEvery < lookEvery {
		x.core = c.honestCore()
		var runs strings.Builder
		for _, m := range x.core {
			fmt.Fprintf(&runs, "%s#%d ", m.name, m.startCount())
		}
		if scene := runs.String(); scene != x.topology || c.w.faultsPending() {
			x.topology, x.since = scene, now
		}
	}
	if now == x.since || len(x.core) == 0 {
		return nil
	}
	limits := limitsOf(c.w.scenario.World.Profile, len(x.core))
	o := c.orderOf(x.core)
	if o == nil {
		return nil
	}
	list = append(list, c.ledAtLast(now, o, limits)...)
	if now%judgeEvery >= lookEvery {
		return list
	}
	list = append(list, c.knownAtLast(now, limits)...)
	list = append(list, c.settledAtLast(now, o, limits)...)
	list = append(list, c.seatedAtLast(now, o, limits)...)
	list = append(list, c.unnoticed(now, o, limits)...)
	list = append(list, c.standsForAbsent(now, o)...)
	if _, amiss := x.late["members"]; now%c.rarer(membersEvery) < lookEvery || amiss && now%membersEvery < lookEvery {
		list = append(list, c.seenAtLast(now, limits)...)
	}
	return list
}

// orderOf is the newest order that any of some machines has verified, or nil.
func (c *checks) orderOf(core []*machine) (newest *order.Order) {
	for _, m := range core {
		if v := m.view(); v != nil && v.Order != nil && (newest == nil || newest.Pointer().Before(v.Order.Pointer())) {
			newest = v.Order
		}
	}
	return newest
}

// seats are the voters in the core that reach all its other voters.
func (c *checks) seats(e *order.Electorate) (seats []*machine) {
	var voters []*machine
	for _, m := range c.live.core {
		if v := m.view(); v != nil && e.Has(v.Self) {
			voters = append(voters, m)
		}
	}
	for _, a := range voters {
		reaches := true
		for _, b := range voters {
			reaches = reaches && (a == b || c.w.net.Reach(a.host.Index(), b.host.Index()) && c.w.net.Reach(b.host.Index(), a.host.Index()))
		}
		if reaches {
			seats = append(seats, a)
		}
	}
	return seats
}

// ledAtLast: a core with a quorum has a leader.
func (c *checks) ledAtLast(now time.Duration, o *order.Order, within limits) []finding {
	seats := c.seats(&o.Electorate)
	led := len(seats) < quorumOf(len(o.Electorate.Voters))
	for _, m := range seats {
		if l := m.running(); l != nil {
			_, leads := l.node.Leads()
			led = led || leads
		}
	}
	if c.live.late.overdue("leader", led, now, c.live.since, within.leader) {
		return []finding{newFinding("one-leader-at-last", "%d of %d voters reach each other and none has led for %s", len(seats), len(o.Electorate.Voters), within.leader)}
	}
	return nil
}

// knownAtLast: all of the core know its newest order.
func (c *checks) knownAtLast(now time.Duration, within limits) []finding {
	var members []coreMember
	for _, m := range c.live.core {
		if v := m.view(); v != nil {
			members = append(members, coreMember{name: m.name, order: v.Pointer()})
		}
	}
	newest, late := outdated(members)
	if newest != c.live.newest {
		c.live.newest, c.live.moved = newest, now
	}
	if c.live.late.overdue("order", len(late) == 0, now, max(c.live.since, c.live.moved), within.order) {
		return []finding{newFinding("newest-order-at-last", "%v do not have the newest decision, %s, after %s", late, newest, within.order)}
	}
	return nil
}

// seenAtLast: all of the core see each other, if each can send to each.
func (c *checks) seenAtLast(now time.Duration, within limits) []finding {
	var members []coreMember
	var want []string
	for _, m := range c.live.core {
		want = append(want, m.name)
	}
	slices.Sort(want)
	for _, m := range c.live.core {
		l := m.running()
		if l == nil {
			continue
		}
		for _, b := range c.live.core {
			if m != b && !c.w.net.Reach(m.host.Index(), b.host.Index()) {
				return nil
			}
		}
		alive := []string{}
		for _, n := range l.node.Nodes().Nodes {
			if n.State == "alive" && !n.Revoked && !c.wasAdversary(string(n.ID)) {
				alive = append(alive, string(n.ID))
			}
		}
		slices.Sort(alive)
		members = append(members, coreMember{name: m.name, alive: alive})
	}
	text := membershipProblem(members, want)
	if c.live.late.overdue("members", text == "", now, c.live.since, within.members) {
		return []finding{newFinding("same-members-at-last", "after %s %s", within.members, text)}
	}
	return nil
}

func (c *checks) wasAdversary(name string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.adversaries[name]
}

// seatedAtLast: the voters are there, and as many as there should be.
func (c *checks) seatedAtLast(now time.Duration, o *order.Order, within limits) []finding {
	can, there := 0, 0
	for _, m := range c.live.core {
		v := m.view()
		if v == nil || v.Me() == nil {
			continue
		}
		if !v.Me().NoVote && v.Me().Role != member.Operator {
			can++
		}
		if o.Electorate.Has(v.Self) {
			there++
		}
	}
	want := min(c.w.scenario.World.Voters.Count, defaultVoters, can)
	so := there >= want || len(c.underWay(o)) > 0
	if c.live.late.overdue("voters", so || len(c.seats(&o.Electorate)) < quorumOf(len(o.Electorate.Voters)), now, c.live.since, within.voters) {
		return []finding{newFinding("voters-at-last", "%d voters are there after %s, %d could be", there, within.voters, want)}
	}
	return nil
}

// defaultVoters is how many voters a swarm has by itself.
const defaultVoters = 4
