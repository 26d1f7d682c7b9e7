package node

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/verified"
)

// A swarm begins at the feature level that all who are on can read, and rises when its
// machines have been updated: when every member has said that it reads the next one. One
// that is silent or older keeps the level where it is, and status names it. That a member
// lies delays the swarm or leaves that member behind, no more: gossip is good enough for
// those who do not vote. Voters must be able to go on, so the decision carries their signed
// reports.
//
// There is no way back to a Starling that does not read the level. So from level 3 on the
// leader waits for the operator's word (level_raise.go), which leaves behind whoever was not
// heard of for a month.

const (
	// unaskedLevel is the newest level that a leader proposes by itself.
	unaskedLevel = 2
	// maxLevelNames bounds whom status names.
	maxLevelNames = 3
	// offerAfter is how long after the rollout of an agent no level is offered: it would end the way back.
	offerAfter = 7 * 24 * time.Hour
	// levelComponent stands for the component in the report of a machine that runs none:
	// it says which level that reads, as long as the swarm is below.
	levelComponent = "starling.level"
)

// levelBrings says what a level is for.
var levelBrings = map[uint]string{
	2: "plans that limit transfers",
	3: "rollouts of several components beside each other, with --only, --replace, --together and skip",
	4: "rollouts that compare metrics, with --watch METRIC",
}

// LevelView says why the swarm's feature level is below what this build reads.
type LevelView struct {
	Next uint `json:"next"` // the level that comes next
	// WaitsFor are the first of the members that keep it from coming, as seen from here,
	// and More is how many there are beside them.
	WaitsFor []LevelWait `json:"waits_for"`
	More     int         `json:"more"`
	Text     string      `json:"text"`
	// Brings is what the next level is for, empty if this build has no word for it.
	Brings string `json:"brings,omitempty"`
	// Asks is that the level comes on the operator's word only, and LeftBehind whom it does not
	// wait for then: all members that were not heard of for a month.
	Asks       bool        `json:"asks,omitempty"`
	LeftBehind []member.ID `json:"left_behind,omitempty"`
}

// LevelWait is one member of whom it is not known yet that it reads the next level.
type LevelWait struct {
	ID member.ID `json:"id"`
	// Reads is the newest level that it says it reads, 0 if it is not heard. Of a voter
	// it may be the next one: then its signed word is to come.
	Reads uint `json:"reads"`
}

// level is the newest feature level that this build reads.
func (n *Node) level() uint { return cmp.Or(n.older, order.Level) }

// firstLevel is the feature level at which a swarm begins: the newest that this build and
// all members who are on can read.
func firstLevel(build uint, there map[member.Index]gossip.Member) uint {
	for _, m := range there {
		if l := uint(m.Meta.Level); m.State == gossip.Alive && l > 0 {
			build = min(build, l)
		}
	}
	return build
}

// said is what a node has heard of the level that a member reads.
type said struct {
	gossip uint           // by its gossip; 0 unless it is alive there
	report *member.Report // its newest; nil is none
}

// reads is the newest level that the member says it reads, 0 if it is not heard. Gossip
// is newer than a report.
func (a said) reads() uint { return cmp.Or(a.gossip, a.signed()) }

// signed is the same by its report alone.
func (a said) signed() uint {
	if a.report == nil {
		return 0
	}
	return a.report.Level
}

// levels is what a node judges the feature level by. Its methods are pure.
type levels struct {
	swarm   uint   // the level now
	build   uint   // the newest that this node reads
	rollout uint64 // one that is under way; 0 is none
	roster  *member.Roster
	voters  *order.Electorate
	said    map[member.Index]said
	signed  bool // this node hears the reports of all voters
	// unasked is the newest level that comes without the operator's word, and silent are those
	// who were not heard of for a month.
	unasked uint
	silent  member.Set
	early   time.Time // until when the level is not offered; zero if it is
}

// asks reports whether the next level comes on the operator's word only.
func (l *levels) asks() bool { return l.swarm >= l.unasked }

// waits are the members that keep the next level from coming, by index, and left those that
// it comes without. A revoked one counts as long as it has a seat.
func (l *levels) waits() (out []LevelWait, left []member.ID) {
	for i := range l.roster.Members {
		m := &l.roster.Members[i]
		votes, a := l.voters.Has(m.Index), l.said[m.Index]
		switch {
		case !votes && (m.Revoked || m.Labels[SpareLabel] != "" && a.reads() == 0):
		case !votes && l.asks() && a.gossip == 0 && a.reads() <= l.swarm && l.silent.Has(int(m.Index)):
			left = append(left, m.ID)
		case a.reads() <= l.swarm, votes && l.signed && a.signed() <= l.swarm:
			out = append(out, LevelWait{m.ID, a.reads()})
		}
	}
	return out, left
}

// decide is the decision that raises the level, if that may be. asked is that the operator
// has said so.
func (l *levels) decide(asked bool) (*rollout.Decision, bool) {
	if l.swarm >= l.build || l.rollout != 0 || l.asks() && !asked {
		return nil, false
	}
	if waits, _ := l.waits(); len(waits) > 0 {
		return nil, false
	}
	d := &rollout.Decision{Format: rollout.DecisionFormat, Kind: rollout.KindLevel, Level: l.swarm + 1}
	for _, v := range l.voters.Voters {
		r := l.said[v.Member].report
		if r == nil {
			return nil, false
		}
		d.Observe = append(d.Observe, r.Sealed)
	}
	return d, true
}

// view says in words how the level stands; nil if it is all that this build reads.
func (l *levels) view() *LevelView {
	if l.swarm >= l.build {
		return nil
	}
	all, left := l.waits()
	out := &LevelView{
		Next: l.swarm + 1, WaitsFor: append([]LevelWait{}, all[:min(len(all), maxLevelNames)]...),
		Brings: levelBrings[l.swarm+1], Asks: l.asks(), LeftBehind: left,
	}
	out.More = len(all) - len(out.WaitsFor)
	comes := "comes"
	if out.Asks {
		comes = "can come"
	}
	out.Text = fmt.Sprintf("the swarm is at feature level %d, this build reads %d; level %d %s ", l.swarm, l.build, out.Next, comes)
	switch {
	case len(all) > 0:
		out.Text += "when all members read it, and waits for " + out.names()
	case l.rollout != 0:
		out.Text += fmt.Sprintf("when rollout %d has ended", l.rollout)
	case out.Asks && !l.early.IsZero():
		out.Text += "on your word, and ends the way back to the starlingd before: let the new one prove itself until " + l.early.UTC().Format(time.DateOnly)
	case out.Asks:
		out.Text = out.offer()
	default:
		out.Text += "as soon as the leader has heard that all members read it"
	}
	return out
}

// offer says what the next level is for, and how to have it.
func (w *LevelView) offer() string {
	text := fmt.Sprintf("the swarm can go to feature level %d", w.Next)
	if w.Brings != "" {
		text += ", which brings " + w.Brings
	}
	if n := len(w.LeftBehind); n > 0 {
		names := make([]string, min(n, maxLevelNames))
		for i := range names {
			names[i] = string(w.LeftBehind[i])
		}
		text += "; it leaves behind " + strings.Join(names, ", ")
		if more := n - len(names); more > 0 {
			text += fmt.Sprintf(" and %d more", more)
		}
		text += ", not heard of for a month"
	}
	return text + "; on the operator's laptop: starling swarm upgrade"
}

// names are those that the level waits for: "r03 (reads 1), r04 (not heard) and 4 more".
func (w *LevelView) names() string {
	var names []string
	for _, m := range w.WaitsFor {
		what := fmt.Sprintf("reads %d", m.Reads)
		switch {
		case m.Reads == 0:
			what = "not heard"
		case m.Reads >= w.Next:
			what = "decides, and its report is to come"
		}
		names = append(names, fmt.Sprintf("%s (%s)", m.ID, what))
	}
	text := strings.Join(names, ", ")
	if w.More > 0 {
		text += fmt.Sprintf(" and %d more", w.More)
	}
	return text
}

// hearsay is what this node has heard of all members' levels.
func (n *Node) hearsay(v *verified.View) map[member.Index]said {
	out := map[member.Index]said{}
	for _, r := range n.health.All() {
		if a := out[r.Robot]; a.report == nil || a.report.Sequence < r.Sequence {
			out[r.Robot] = said{report: &r}
		}
	}
	for i, m := range n.heardOf() {
		if a := out[i]; m.State == gossip.Alive {
			a.gossip = uint(m.Meta.Level)
			out[i] = a
		}
	}
	a := out[v.Self]
	a.gossip = n.level()
	out[v.Self] = a
	return out
}

// featureLevel is how the level of the newest order stands, seen from here.
func (n *Node) featureLevel(v *verified.View) *LevelView {
	if v.Order == nil || v.Roster == nil || v.Order.Level >= n.level() {
		return nil
	}
	l := n.levels(v, v.Order.Level, v.Electorate, v.Votes())
	if r := v.Order.Rollout; r != nil && !r.Status.Final() {
		l.rollout = r.ID
	}
	if v.Order.Component(manifest.AgentComponent) != nil {
		l.early = agentProves(n.events.since(0), time.Now())
	}
	return l.view()
}

// agentProves is until when the last rollout of an agent counts as new; zero if none does.
func agentProves(history []Event, now time.Time) time.Time {
	for _, e := range slices.Backward(history) {
		if until := e.Time.Add(offerAfter); e.Kind == orderEvent && e.Component == manifest.AgentComponent && now.Before(until) {
			return until
		}
	}
	return time.Time{}
}

// levels is what this node judges a swarm by that is at a level.
func (n *Node) levels(v *verified.View, swarm uint, voters *order.Electorate, signed bool) *levels {
	return &levels{
		swarm: swarm, build: n.level(), roster: v.Roster, voters: voters, said: n.hearsay(v), signed: signed,
		unasked: cmp.Or(n.unasked, unaskedLevel), silent: n.absences.silent(v.Now()),
	}
}

// saysLevel reports whether this machine must say by a report of its own which level it
// reads: it runs no payload, and the swarm is below. Robots say it with all else.
func (n *Node) saysLevel(v *verified.View) bool {
	return len(n.components) == 0 && v.Order != nil && v.Order.Level < n.level()
}

func levelReport() *member.Health {
	return &member.Health{Format: member.HealthFormat, Component: levelComponent}
}
