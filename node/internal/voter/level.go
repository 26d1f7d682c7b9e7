package voter

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/cluster"
	"github.com/starling-swarm/starling/node/internal/model"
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
	// MaxAutoLevel is the newest level that a leader proposes by itself.
	MaxAutoLevel = 2
	// maxLevelNames bounds whom status names.
	maxLevelNames = 3
	// offerAfter is how long after the rollout of an agent no level is offered: it would end the way back.
	offerAfter = 7 * 24 * time.Hour
)

// levelBrings says what a level is for.
var levelBrings = map[uint]string{
	2: "plans that limit transfers",
	3: "rollouts of several components beside each other, with --only, --replace, --together and skip",
	4: "rollouts that compare metrics, with --watch METRIC",
}

// FirstLevel is the feature level at which a swarm begins: the newest that this build and
// all members who are on can read.
func FirstLevel(build uint, there map[member.Index]gossip.Member) uint {
	for _, m := range there {
		if l := uint(m.Meta.Level); m.State == gossip.Alive && l > 0 {
			build = min(build, l)
		}
	}
	return build
}

// announcedLevel is what a node has heard of the level that a member reads.
type announcedLevel struct {
	gossip uint           // by its gossip; 0 unless it is alive there
	report *member.Report // its newest; nil is none
}

// reads is the newest level that the member says it reads, 0 if it is not heard. Gossip
// is newer than a report.
func (a announcedLevel) reads() uint { return cmp.Or(a.gossip, a.signed()) }

// signed is the same by its report alone.
func (a announcedLevel) signed() uint {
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
	said    map[member.Index]announcedLevel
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
func (l *levels) waits() (out []model.LevelWait, left []member.ID) {
	for i := range l.roster.Members {
		m := &l.roster.Members[i]
		votes, a := l.voters.Has(m.Index), l.said[m.Index]
		switch {
		case !votes && (m.Revoked || m.Labels[cluster.SpareLabel] != "" && a.reads() == 0):
		case !votes && l.asks() && a.gossip == 0 && a.reads() <= l.swarm && l.silent.Has(int(m.Index)):
			left = append(left, m.ID)
		case a.reads() <= l.swarm, votes && l.signed && a.signed() <= l.swarm:
			out = append(out, model.LevelWait{ID: m.ID, Reads: a.reads()})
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
func (l *levels) view() *model.LevelView {
	if l.swarm >= l.build {
		return nil
	}
	all, left := l.waits()
	out := &model.LevelView{
		Next: l.swarm + 1, WaitsFor: append([]model.LevelWait{}, all[:min(len(all), maxLevelNames)]...),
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
		out.Text += "when all members read it, and waits for " + levelBlockers(out)
	case l.rollout != 0:
		out.Text += fmt.Sprintf("when rollout %d has ended", l.rollout)
	case out.Asks && !l.early.IsZero():
		out.Text += "on your word, and ends the way back to the starlingd before: let the new one prove itself until " + l.early.UTC().Format(time.DateOnly)
	case out.Asks:
		out.Text = levelOffer(out)
	default:
		out.Text += "as soon as the leader has heard that all members read it"
	}
	return out
}

// levelOffer says what the next level is for, and how to have it.
func levelOffer(w *model.LevelView) string {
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

// levelBlockers are those that the level waits for: "r03 (reads 1), r04 (not heard) and 4 more".
func levelBlockers(w *model.LevelView) string {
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

// ask is decide for the level that an operator asks for. Where only the voters' signed reports are
// missing it does not refuse: they come by themselves, and the proposer asks again.
func (l *levels) ask(level uint) (d *rollout.Decision, code VerdictCode, why string) {
	if level <= l.swarm { // an earlier answer was lost
		return nil, Applied, ""
	}
	if level != l.swarm+1 || level > l.build {
		return nil, Refused, fmt.Sprintf("feature level %d was asked for; the swarm is at %d, and the leader reads %d", level, l.swarm, l.build)
	}
	if d, ok := l.decide(true); ok {
		return d, NotLeader, "" // until it is proposed
	}
	waits, _ := l.waits()
	if l.rollout == 0 && !slices.ContainsFunc(waits, func(m model.LevelWait) bool { return m.Reads < level }) {
		return nil, NotLeader, "leads, but has not heard yet from all deciding robots which level they read"
	}
	return nil, Refused, l.view().Text
}
