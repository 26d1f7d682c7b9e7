package invariant

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
)

// This file has the periodic checks, including the liveness invariants.

// liveness is the state that the periodic checks keep between two steps.
type liveness struct {
	late     overdueTimer
	topology string              // the core and its start counts as text; a change restarts all timers
	since    time.Duration       // when topology last changed or a fault was last pending
	core     []*Machine          // see honestCore; updated with topology
	forked   []*Machine          // see splitAtFork; updated with core
	newest   order.Pointer       // the newest order in the core
	moved    time.Duration       // when newest last changed
	stage    string              // the progress of the last rollout, as text
	advanced time.Duration       // when stage last changed
	quorumAt time.Duration       // when the swarm last had a quorum, or too few members for one
	queried  map[*Machine]uint64 // the last completed rollout for which the node's status was checked
	pending  time.Duration       // when a liveness condition was last false before its deadline, or a robot was on trial
	decided  map[string]bool     // the liveness conditions whose deadline has passed
	lostLogs map[seat]bool       // the Raft logs that a bad disk has destroyed

	chosenVoters atomic.Bool // see OnVotersSet
}

// A seat identifies one Raft log.
type seat struct {
	generation uint32
	server     string
}

// seatOf returns the seat of the node with view v. It is zero if the node is not a voter.
func seatOf(v *node.View) (s seat) {
	if v == nil || v.Order == nil {
		return s
	}
	for _, voter := range v.Order.Electorate.Voters {
		if voter.Member == v.Self {
			s = seat{v.Order.Generation, voter.Server}
		}
	}
	return s
}

// OnVotersSet records whether the operator has chosen the voters, or has left the choice to the swarm.
func (c *Checker) OnVotersSet(chosen bool) { c.live.chosenVoters.Store(chosen) }

// The core is recomputed and most liveness invariants are checked every livenessEvery. Membership
// lists are compared less often, because that takes quadratic time.
const (
	livenessEvery = 5 * time.Second
	membersEvery  = 30 * time.Second
)

// Core returns the largest group of honest, running members that can reach each other, as of the
// last Step.
func (c *Checker) Core() []*Machine { return c.live.core }

// overdue checks a condition of a liveness invariant with [overdueTimer.overdue]. The invariant is
// reached if the condition is false after the faults have ended.
func (c *Checker) overdue(invariant, subject string, so bool, now, since, within time.Duration) bool {
	x, key := &c.live, invariant+" "+subject
	if !so && !x.decided[key] {
		x.pending = now
		c.reachIf(now > x.since, invariant)
	}
	late := x.late.overdue(key, so, now, since, within)
	if late {
		x.decided[key] = true
	}
	return late
}

// Stable reports whether the liveness invariants have nothing left to decide: the faults have ended,
// and each condition has been true for long enough to be sampled, or has passed its deadline.
func (c *Checker) Stable() bool {
	x := &c.live
	return c.now()-max(x.since, x.moved, x.pending) > c.samplingInterval(membersEvery)+livenessEvery
}

// checkLeaders checks that each term has at most one leader.
func (c *Checker) checkLeaders() (list []finding) {
	for _, m := range c.machines() {
		l := m.Node()
		if l == nil {
			continue
		}
		v := l.View()
		if v == nil || !v.Votes() {
			continue
		}
		if term, leads := l.Leads(); leads {
			c.mu.Lock()
			list = append(list, c.leaderships.secondLeader(leaderTerm{v.Genesis.Order.Generation, term, v.GenesisRef}, m.Name)...)
			c.reachIf(len(c.leaderships) > 1, "one-leader")
			c.mu.Unlock()
		}
	}
	return list
}

// checkStuck checks that no payload stays on trial past its deadline.
func (c *Checker) checkStuck(now time.Duration) (list []finding) {
	for _, r := range c.robots() {
		if r.Node() == nil {
			continue
		}
		for _, p := range r.Payloads {
			s := p.State()
			c.mu.Lock()
			h := c.historyOf(p)
			if s.Trial && (p.StoppedByHand() || h.out != 0 && h.out != r.Starts()) {
				h.interrupted = true
			}
			if p.StoppedByHand() { // the deadline does not run, and the person decides when the trial resumes
				s, h.out = PayloadState{}, 0
			}
			if s.Trial {
				c.live.pending = now
			}
			if text := h.stuckReason(r.Name, s, now, r.StartedAt().Sub(c.cfg.Start), c.trialLimit(p)); text != "" {
				list = append(list, newFinding("good-slot", "%s", text))
			}
			c.mu.Unlock()
		}
	}
	return list
}

// trialLimit returns the longest allowed trial for p: the longest applicable healthy deadline plus
// time to roll back. The caller holds mu.
func (c *Checker) trialLimit(p *Payload) time.Duration {
	limit := c.cfg.HealthyDeadline
	for _, plan := range c.plans {
		if plan.plan.Component == p.Component || p.isSettings() && !plan.plan.Settings.IsZero() {
			limit = max(limit, time.Duration(plan.plan.HealthyDeadlineSeconds)*time.Second)
		}
	}
	return limit + 30*time.Second
}

// checkSizes checks the sizes of the nodes' messages and files.
func (c *Checker) checkSizes() (list []finding) {
	for _, m := range c.machines() {
		l := m.Node()
		if l == nil || l.View() == nil {
			continue
		}
		report, meta := l.Longest()
		c.reachIf(report > 0, "within-caps")
		list = append(list, overLimit(m.Name, messageSizes(report, meta))...)
		if files, half, err := filesOf(m.Dir); err == nil { // a directory may be removed while it is read
			list = append(list, overLimit(m.Name, files)...)
			if half > maxTempFiles {
				list = append(list, newFinding("within-caps", "%s has %d unfinished temporary files, but the limit is %d", m.Name, half, maxTempFiles))
			}
		}
	}
	return list
}

// honestCore returns the largest connected group of running members that are not revoked and were
// never compromised.
func (c *Checker) honestCore() (core []*Machine) {
	byHost := map[int]*Machine{}
	for _, m := range c.machines() {
		if v := m.View(); v != nil && v.Me() != nil && !c.wasAdversary(m.Name) && !c.isExcluded(m, v.Me().Key) {
			byHost[m.Host] = m
		}
	}
	for _, island := range c.cfg.Network.Islands() {
		var list []*Machine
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

// checkLiveness checks the invariants that must hold once faults have ended and the topology is
// stable.
func (c *Checker) checkLiveness(now time.Duration) (list []finding) {
	x := &c.live
	if now%livenessEvery < StepInterval {
		x.core, x.forked = c.splitAtFork(c.honestCore())
		var runs strings.Builder
		for _, m := range x.core {
			fmt.Fprintf(&runs, "%s#%d ", m.Name, m.Starts())
		}
		if scene := runs.String(); scene != x.topology {
			x.topology, x.since = scene, now
		}
	}
	if c.cfg.World.FaultsPending() {
		x.since = now
	}
	if now == x.since || len(x.core) == 0 {
		return nil
	}
	limits := limitsOf(c.cfg.Profile, len(x.core))
	o := c.orderOf(x.core)
	if o == nil {
		return nil
	}
	list = append(list, c.checkHasLeader(now, o, limits)...)
	if now%livenessEvery >= StepInterval {
		return list
	}
	list = append(list, c.checkOrderSpread(now, limits)...)
	list = append(list, c.checkAgreement(now, o, limits)...)
	list = append(list, c.checkChangesSpread(now, limits)...)
	list = append(list, c.checkExplanations(now, limits)...)
	list = append(list, c.checkConvergence(now, o, limits)...)
	list = append(list, c.checkVoterCount(now, o, limits)...)
	list = append(list, c.checkUnhealthyReported(now, o, limits)...)
	list = append(list, c.checkWaitForAbsent(now, o)...)
	if _, amiss := x.late["same-members-at-last "]; now%c.samplingInterval(membersEvery) < StepInterval || amiss && now%membersEvery < StepInterval {
		list = append(list, c.checkMembership(now, limits)...)
	}
	return list
}

// orderOf returns the newest order that any of the machines has verified, or nil.
func (c *Checker) orderOf(core []*Machine) (newest *order.Order) {
	var at Newest
	for _, m := range core {
		if v := m.View(); c.Advance(&at, v) {
			newest = v.Order
		}
	}
	return newest
}

// connectedVoters returns the voters in the largest connected group (see Core) that have two-way
// connectivity with all other voters in that group. It omits voters whose disk has destroyed their Raft log.
func (c *Checker) connectedVoters(e *order.Electorate) []*Machine {
	var voters []*Machine
	for _, m := range c.live.core {
		if v := m.View(); v != nil && e.Has(v.Self) && !c.live.lostLogs[seatOf(v)] {
			voters = append(voters, m)
		}
	}
	return lists.Filter(voters, func(a *Machine) bool {
		return !slices.ContainsFunc(voters, func(b *Machine) bool { return a != b && !c.connected(a, b) })
	})
}

// formerAdversaries returns the voters that were compromised and run their real node again. They are
// not in the core, but the swarm has no reason to replace them.
func (c *Checker) formerAdversaries(e *order.Electorate) (list []*Machine) {
	for _, m := range c.machines() {
		if v := m.View(); v != nil && e.Has(v.Self) && c.wasAdversary(m.Name) {
			list = append(list, m)
		}
	}
	return list
}

// checkHasLeader checks that the largest connected group (see Core) elects a leader if it contains
// a quorum of the voters.
func (c *Checker) checkHasLeader(now time.Duration, o *order.Order, within limits) []finding {
	seats := c.connectedVoters(&o.Electorate)
	if c.cfg.MaySplit { // members-agree limits how long a voter follows another history
		seats = slices.DeleteFunc(seats, func(m *Machine) bool {
			v := m.View()
			return v == nil || v.Order == nil || v.Order.Generation != o.Generation || !v.Electorate.Has(v.Self)
		})
	}
	led := len(seats) < quorumOf(len(o.Electorate.Voters))
	for _, m := range slices.Concat(seats, c.live.forked, c.formerAdversaries(&o.Electorate)) {
		if l := m.Node(); l != nil {
			_, leads := l.Leads()
			led = led || leads
		}
	}
	if c.overdue("one-leader-at-last", "", led, now, c.live.since, within.leader) {
		return []finding{newFinding("one-leader-at-last", "%d of %d voters can reach each other, but there has been no leader for %s", len(seats), len(o.Electorate.Voters), within.leader)}
	}
	return nil
}

// checkOrderSpread checks that the newest order known in the largest connected group (see Core)
// reaches all members of that group.
func (c *Checker) checkOrderSpread(now time.Duration, within limits) []finding {
	var members []coreMember
	for _, m := range c.live.core {
		if v := m.View(); v != nil {
			members = append(members, coreMember{name: m.Name, order: v.Pointer()})
		}
	}
	newest, late := outdated(members)
	if newest != c.live.newest {
		c.live.newest, c.live.moved = newest, now
	}
	if c.overdue("newest-order-at-last", "", len(late) == 0, now, max(c.live.since, c.live.moved), within.order) {
		return []finding{newFinding("newest-order-at-last", "the nodes %v still do not have the newest swarm state (%s) after %s", late, newest, within.order)}
	}
	return nil
}

// checkMembership checks that all members of the largest connected group (see Core) consider each
// other alive. It applies only if every member can send to every other member.
func (c *Checker) checkMembership(now time.Duration, within limits) []finding {
	var members []coreMember
	var want []string
	for _, m := range c.live.core {
		if v := m.View(); v != nil {
			want = append(want, string(v.ID))
		}
	}
	slices.Sort(want)
	for _, m := range c.live.core {
		l := m.Node()
		if l == nil {
			continue
		}
		for _, b := range c.live.core {
			if m != b && !c.cfg.Network.Reach(m.Host, b.Host) {
				return nil
			}
		}
		alive := []string{}
		for _, n := range l.Nodes().Nodes {
			if n.StateValue() == gossip.Alive && !n.Revoked && !c.wasAdversary(string(n.ID)) && !slices.Contains(c.live.forked, c.machine(string(n.ID))) {
				alive = append(alive, string(n.ID))
			}
		}
		slices.Sort(alive)
		members = append(members, coreMember{name: m.Name, alive: alive})
	}
	text := membershipProblem(members, want)
	if c.overdue("same-members-at-last", "", text == "", now, c.live.since, within.members) {
		return []finding{newFinding("same-members-at-last", "after %s, %s", within.members, text)}
	}
	return nil
}

// cleanShutdownFactor multiplies the time after which a voter is replaced, if it announced its shutdown.
const cleanShutdownFactor = 6

// checkVoterCount checks that the largest connected group (see Core) eventually has the intended
// number of voters, unless the operator has chosen the voters.
func (c *Checker) checkVoterCount(now time.Duration, o *order.Order, within limits) []finding {
	can, there := 0, len(c.formerAdversaries(&o.Electorate))
	for _, m := range c.live.core {
		v := m.View()
		if v == nil || v.Me() == nil {
			continue
		}
		if !v.Me().NoVote && v.Me().Role != member.Operator && (m.OutboundOnly == nil || !m.OutboundOnly()) {
			can++
		}
		if o.Electorate.Has(v.Self) {
			there++
		}
	}
	for _, m := range c.machines() { // a voter that was shut down cleanly keeps its seat for longer
		if v := m.LastView(); v != nil && m.Left() && m.WasOn(cleanShutdownFactor*within.voters) && o.Electorate.Has(v.Self) {
			there++
		}
	}
	want := min(c.cfg.Voters, defaultVoters, can)
	if len(o.Electorate.Voters) == 1 && can == 2 { // one voter is more available than two
		want = 1
	}
	so := there >= want || c.live.chosenVoters.Load() || len(c.UnderWay(o)) > 0
	if c.overdue("voters-at-last", "", so || len(c.connectedVoters(&o.Electorate)) < quorumOf(len(o.Electorate.Voters)), now, c.live.since, within.voters) {
		return []finding{newFinding("voters-at-last", "the number of available voters is %d after %s, but could be %d", there, within.voters, want)}
	}
	return nil
}

// defaultVoters is the number of voters that a swarm maintains automatically.
const defaultVoters = 4
