package invariant

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
)

// orders is the union of all orders that any node has verified.
type orders struct {
	at        map[Position]decided
	genesis   map[manifest.Digest]generationStart
	rollouts  map[rolloutKey]*rolloutHistory
	active    map[manifest.Digest]bool
	expires   map[manifest.Digest]int64  // expiry of each plan, in Unix seconds
	replaces  map[manifest.Digest]uint64 // the rollout that each plan replaces, or 0
	partial   map[manifest.Digest]bool   // the plans for selected robots
	links     checkedLinks
	history   []*order.Order // oldest first
	inHistory map[Position]bool
	newest    *order.Order
	since     time.Duration // when newest was first seen
	position  Position      // of newest
	maySplit  bool          // see Config
}

// decided is what was certified at one index, and the first machine that was seen with it.
type decided struct {
	order, state manifest.Digest
	who          string
}

// A rolloutHistory is what the orders have shown of one rollout.
type rolloutHistory struct {
	completedAt Position // the first order in which it had completed; another history may have rolled it back
	id          uint64
	component   string
	replaces    uint64 // the rollout that it replaced, or 0
	generation  uint32
	genesis     manifest.Digest // of the generation in which it started
	start       uint64
	voters      uint32 // electorate version of the first order that contained it
	// unfinished is the highest index at which the rollout had not ended.
	unfinished uint64
	batch      uint16        // the highest batch number in any order
	openedAt   time.Duration // when that batch was first seen
	opened     member.Set    // the union over all orders
	late       member.Set    // the robots of batches in the final soak
	stages     []stageRecord // oldest first
	last       *order.Order
	position   Position // of last
	// hiddenAt is when the orders began to show another rollout, or 0 if the last two orders showed this one.
	hiddenAt time.Duration
}

// earliestChange returns the earliest time at which the change that the newest order shows can have
// happened. An order shows only one rollout, but a concurrent one can pass a stage meanwhile.
func (c *rolloutHistory) earliestChange(now time.Duration) time.Duration {
	return cmp.Or(c.hiddenAt, now)
}

// A stageRecord identifies one stage of a rollout, and holds the robots of all batches up to and
// including that stage.
type stageRecord struct {
	stage  order.Stage
	wave   uint8
	opened member.Set
}

func newOrders() *orders {
	return &orders{
		at: map[Position]decided{}, genesis: map[manifest.Digest]generationStart{}, rollouts: map[rolloutKey]*rolloutHistory{},
		active: map[manifest.Digest]bool{}, expires: map[manifest.Digest]int64{}, replaces: map[manifest.Digest]uint64{}, partial: map[manifest.Digest]bool{},
		links: checkedLinks{}, inHistory: map[Position]bool{},
	}
}

// checkedLinks holds the voter changes whose chain from the genesis has been verified. Verifying the
// whole chain for each order would take most of the time of a run with many changes.
type checkedLinks map[order.Statement]bool

// A proof is an order with the certificate chain that links it to the genesis.
type proof struct {
	genesis *order.Genesis
	digest  manifest.Digest // of the genesis envelope
	signer  envelope.Key    // of the genesis; needed only for a genesis that is new
	chain   []order.Proven
	newest  order.Proven
}

// quorumOf returns the number of signatures needed from n voters. It assumes that fewer than a
// third of the voters are Byzantine.
func quorumOf(n int) int {
	hostile := (n - 1) / 3
	for q := 1; ; q++ {
		if 2*q > n+hostile { // any two quorums share an honest voter
			return q
		}
	}
}

// signers counts the voters of e that have a valid signature on c.
func signers(c *order.Certificate, e *order.Electorate) int {
	good := map[envelope.Key]bool{}
	for _, s := range c.Signatures {
		if slices.ContainsFunc(e.Voters, func(v order.Voter) bool { return v.Key == s.Key }) && c.Statement.Verify(s) {
			good[s.Key] = true
		}
	}
	return len(good)
}

// check verifies the chain of voter sets (electorates) from the genesis to the newest order, and
// returns the first error. It is deliberately independent of order.Ledger.
func (p *proof) check(checked checkedLinks) error {
	voters, parent := p.genesis.Order.Electorate, p.digest
	proven := func(o *order.Order, c *order.Certificate, by *order.Electorate) error {
		if c == nil {
			return fmt.Errorf("state %s has no certificate", o.Pointer())
		}
		if s := &c.Statement; s.Order != o.Digest() || s.Generation != o.Generation || s.Index != o.Index || s.Swarm != o.Swarm {
			return fmt.Errorf("the certificate of state %s is for another state", o.Pointer())
		}
		if n, q := signers(c, by), quorumOf(len(by.Voters)); n < q {
			return fmt.Errorf("state %s is signed by %d of %d voters, but the quorum is %d", o.Pointer(), n, len(by.Voters), q)
		}
		return nil
	}
	n := len(p.chain)
	for n > 0 && (p.chain[n-1].Certificate == nil || !checked[p.chain[n-1].Certificate.Statement]) {
		n--
	}
	if n > 0 {
		voters, parent = p.chain[n-1].Order.Electorate, p.chain[n-1].Order.Digest()
	}
	for _, link := range p.chain[n:] {
		o := link.Order
		if o.Electorate.Version != voters.Version+1 || o.Parent != parent {
			return fmt.Errorf("state %s changes the voter set from version %d to %d out of sequence", o.Pointer(), voters.Version, o.Electorate.Version)
		}
		for _, by := range []*order.Electorate{&voters, &o.Electorate} {
			if err := proven(o, link.Certificate, by); err != nil {
				return err
			}
		}
		voters, parent, checked[link.Certificate.Statement] = o.Electorate, o.Digest(), true
	}
	o := p.newest.Order
	switch {
	case o.Index == 0 && o.Digest() == p.genesis.Order.Digest():
		return nil
	case !slices.Equal(o.Electorate.Voters, voters.Voters):
		return fmt.Errorf("the voters of state %s do not match the chain of voter changes", o.Pointer())
	case o.Parent != parent && o.Digest() != parent:
		return fmt.Errorf("state %s belongs to another chain of voter changes", o.Pointer())
	}
	return proven(o, p.newest.Certificate, &voters)
}

// learn checks and records an order that a node has verified. The argument who is the name of that
// node. The result over lists the rollout stages that this order shows as finished for the first
// time.
func (b *orders) learn(who string, p *proof, now time.Duration) (findings []finding, over []stageRecord) {
	o := p.newest.Order
	at, d := o.Pointer(), decided{order: o.Digest(), who: who}
	if c := p.newest.Certificate; c != nil {
		d.state = c.Statement.State
	}
	was, known := b.at[p.position()]
	switch {
	case known && was.order != d.order:
		findings = append(findings, newFinding("one-order", "two different swarm states at %s: %s has state %s, but %s has %s", at, was.who, was.order.Short(), who, d.order.Short()))
	case known && was.state != d.state:
		findings = append(findings, newFinding("one-leader", "%s: %s has certified state %s, but %s has %s: two commands at one log index", at, was.who, was.state.Short(), who, d.state.Short()))
	case known:
		return nil, nil
	}
	b.at[p.position()] = d
	b.remember(o, p.position())
	if err := p.check(b.links); err != nil {
		findings = append(findings, newFinding("one-order", "%s accepted a state that is not certified: %v", who, err))
	}
	findings = append(findings, b.checkGenesis(who, p)...)
	for _, c := range o.Components {
		b.active[c.Active.Digest] = true
	}
	if b.position.Before(p.position()) {
		b.noteHidden(o, now)
		b.newest, b.since, b.position = o, now, p.position()
	}
	if o.Rollout == nil {
		return findings, nil
	}
	more, over := b.checkRollout(o, p.position())
	if c := b.rollouts[keyOf(o.Rollout)]; o.Rollout.Batch > c.batch {
		c.batch, c.openedAt = o.Rollout.Batch, now
	}
	return append(findings, more...), over
}

// noteHidden records whether the order next, which follows the newest one, still shows the same rollout.
func (b *orders) noteHidden(next *order.Order, now time.Duration) {
	if b.newest == nil || b.newest.Rollout == nil {
		return
	}
	shown := keyOf(b.newest.Rollout)
	if next.Rollout != nil && keyOf(next.Rollout) == shown {
		now = 0
	}
	b.rollouts[shown].hiddenAt = now
}

// remember adds the order at a position to the history, unless it is there.
func (b *orders) remember(o *order.Order, at Position) {
	if b.inHistory[at] {
		return
	}
	i := len(b.history)
	for i > 0 && o.Pointer().Before(b.history[i-1].Pointer()) {
		i--
	}
	b.history, b.inHistory[at] = slices.Insert(b.history, i, o), true
}

// checkGenesis records a genesis. Only operators who are apart may start one generation twice.
func (b *orders) checkGenesis(who string, p *proof) (list []finding) {
	if _, known := b.genesis[p.digest]; known {
		return nil
	}
	g := p.newest.Order.Generation
	for digest, was := range b.genesis {
		if was.at.pointer.Generation == g && (g == 1 || !b.maySplit) {
			list = append(list, newFinding("one-generation", "generation %d has two bootstraps: %s on %s and %s on %s", g, digest.Short(), was.who, p.digest.Short(), who))
		}
	}
	b.genesis[p.digest] = generationStart{p.position(), p.genesis.After, who, p.signer}
	return list
}

// checkRollout records the rollout in order o. Some pairs of rollouts must not run concurrently,
// and it checks that this rollout does not overlap the other rollout of such a pair. Two rollouts
// overlap if the earlier rollout is still unfinished at the log index just before the later rollout
// starts, or at any higher index.
func (b *orders) checkRollout(o *order.Order, at Position) (findings []finding, over []stageRecord) {
	r := o.Rollout
	c := b.rollouts[keyOf(r)]
	if c == nil {
		c = &rolloutHistory{id: r.ID, component: r.Component, replaces: b.replaces[r.Plan], generation: o.Generation, genesis: at.genesis, start: r.Start, voters: o.Electorate.Version}
		if was := b.predecessor(o, c); was != nil && was.last.Rollout.Opened.Count() > 0 && !b.mayHaveEnded(was, o) && c.replaces != was.id {
			findings = append(findings, newFinding("one-active-rollout", "rollout %d appears in state %s, but rollout %d has not ended (it was %s in state %s)", r.ID, o.Pointer(), was.id, was.last.Rollout.Status, was.last.Pointer()))
		}
		b.rollouts[keyOf(r)] = c
	}
	if !r.Status.Final() && at.genesis == c.genesis {
		c.unfinished = max(c.unfinished, o.Index)
	}
	for _, other := range b.rollouts {
		id := other.id
		if !mutuallyExclusive(o, c, other) {
			continue
		}
		if id > r.ID && other.startedDuring(c) {
			findings = append(findings, newFinding("one-active-rollout", "rollout %d is %s in state %s, after rollout %d started at log index %d", r.ID, r.Status, o.Pointer(), id, other.start))
		}
		if id < r.ID && c.startedDuring(other) {
			findings = append(findings, newFinding("one-active-rollout", "rollout %d started at log index %d, but rollout %d was still in progress at log index %d", r.ID, c.start, id, other.unfinished))
		}
	}
	c.opened = c.opened.Union(r.Opened)
	if r.Stage == order.Soak {
		c.late = c.late.Union(r.Open)
	}
	if r.Status == order.Finished && c.completedAt == (Position{}) {
		c.completedAt = at
	}
	if c.position.Before(at) {
		if at.genesis != c.position.genesis && b.discarded(c.position) { // the rollout may repeat stages
			c.stages = slices.DeleteFunc(c.stages, func(s stageRecord) bool { return s.stage > r.Stage || s.stage == r.Stage && s.wave >= r.Wave })
			c.stages = append(c.stages, stageRecord{r.Stage, r.Wave, r.Opened})
		}
		over = c.enterStage(r)
		c.last, c.position = o, at
	}
	return findings, over
}

// enterStage records the stage that rollout r shows in a newer order. It returns the earlier stages
// that the rollout has now finished.
func (c *rolloutHistory) enterStage(r *order.Rollout) (over []stageRecord) {
	n := len(c.stages)
	if n > 0 && c.stages[n-1].stage == r.Stage && c.stages[n-1].wave == r.Wave {
		c.stages[n-1].opened = c.stages[n-1].opened.Union(r.Opened)
		return nil
	}
	if n > 0 {
		over = []stageRecord{c.stages[n-1]}
	}
	if n > 0 && c.stages[n-1].stage >= order.Canary { // the earlier stages have no robots
		c.stages[n-1].opened = c.stages[n-1].opened.Union(r.Opened.Minus(r.Open)) // its offline robots are deferred when it ends
	}
	c.stages = append(c.stages, stageRecord{r.Stage, r.Wave, r.Opened})
	return over
}

// openedBefore returns the robots of all batches that were opened before the given stage and wave.
func (c *rolloutHistory) openedBefore(stage order.Stage, wave uint8) member.Set {
	var set member.Set
	for _, s := range c.stages {
		if s.stage == stage && s.wave == wave {
			break
		}
		set = s.opened
	}
	return set
}

// A highWatermark holds the counters that must never decrease on a machine, even across restarts.
type highWatermark struct {
	Position
	view                *node.View
	rosterDecided       bool   // the order names the roster
	decidedRoot         uint64 // root, without the versions that a laptop has yet to publish
	decidedTargets      uint64 // the same for targets
	roster, halt        uint64
	root, targets       uint64
	snapshot, timestamp uint64
}

// afterMerge returns h without the counters that may be lower in the winner of two histories.
func (h highWatermark) afterMerge(now highWatermark) highWatermark {
	if h.genesis != now.genesis || !h.rosterDecided {
		h.roster = 0
	}
	h.root, h.targets = h.decidedRoot, h.decidedTargets
	if now.root > h.root || haveRivalRoots(h.view, now.view) {
		h.targets = 0
	}
	h.snapshot, h.timestamp = 0, 0
	return h
}

// haveRivalRoots reports whether two views have different roots of the same version. a may be nil.
func haveRivalRoots(a, b *node.View) bool {
	if a == nil || a.Trust == nil || b.Trust == nil || a.Trust == b.Trust || a.Trust.Ref().Root != b.Trust.Ref().Root {
		return false
	}
	x, y := a.Trust.Bundle().Roots, b.Trust.Bundle().Roots
	return !bytes.Equal(x[len(x)-1], y[len(y)-1])
}

// regressions compares the current counters, given as now, with the earlier counters in h. It
// describes each counter that has decreased.
func (h highWatermark) regressions(now highWatermark) []string {
	var list []string
	fell := func(what string, from, to uint64) {
		if to < from {
			list = append(list, fmt.Sprintf("%s decreased from %d to %d", what, from, to))
		}
	}
	if now.Before(h.Position) {
		list = append(list, fmt.Sprintf("the swarm state regressed from %s to %s", h.pointer, now.pointer))
	}
	fell("member list version", h.roster, now.roster)
	fell("freeze counter", h.halt, now.halt)
	fell("root", h.root, now.root)
	fell("targets", h.targets, now.targets)
	fell("snapshot", h.snapshot, now.snapshot)
	fell("timestamp", h.timestamp, now.timestamp)
	return list
}

// A leaderTerm identifies a Raft term. Terms restart with each generation.
type leaderTerm struct {
	generation uint32
	term       uint64
	genesis    manifest.Digest
}

// leaderships maps each term to its leader.
type leaderships map[leaderTerm]string

// secondLeader records the named machine as the leader of a term. It returns a finding if the term
// already has a different leader.
func (l leaderships) secondLeader(r leaderTerm, who string) []finding {
	first, known := l[r]
	if !known {
		l[r] = who
		return nil
	}
	if first != who {
		return []finding{newFinding("one-leader", "%s and %s are both leader in term %d of generation %d", first, who, r.term, r.generation)}
	}
	return nil
}
