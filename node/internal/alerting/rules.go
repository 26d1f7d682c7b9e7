package alerting

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/internal/alert"
)

const (
	// maxText limits each sentence of an alert and maxName its name, in bytes.
	maxText = 300
	maxName = 100
	// peerFaultWindow is how long the alert stays active after a member last sent invalid data. It
	// matches the warning in the status.
	peerFaultWindow = time.Hour
	// signedTwice is the event kind for conflicting signatures. Its alert is never resolved.
	signedTwice = "signed-twice"
)

// A snapshot is the input of the rules.
type snapshot struct {
	now      time.Time
	status   *node.Status
	nodes    []node.NodeView
	events   []node.Event
	metrics  map[string]pollResult // polled metrics by member
	goodbyes map[string]bool       // offline members that announced their shutdown
}

// A rule detects one kind of problem.
type rule struct {
	name     string
	local    bool // a robot also applies this rule to itself
	evaluate func(*evaluation)
	// many and manyOver are the message formats for several firing or resolved members. They take
	// the count.
	many, manyOver string
}

var rules = []rule{
	{"silent", false, silent, "%d robots are silent", "%d robots are not silent any more"},
	{"battery", true, battery, "%d robots have a low battery", "%d robots have a charged battery again"},
	{"disk", true, disk, "%d machines have a full disk", "%d machines have room on their disks again"},
	{"threshold", true, threshold, "%d robots breach a threshold", "%d robots are back within a threshold"},
	{"held", false, held, "", ""},
	{"quorum", false, quorum, "", ""},
	{"lies", false, lies, "%d members have sent what is not true", "%d members have sent nothing wrong for an hour"},
	{"trust", false, trust, "", ""},
}

// An evaluation is the result of applying the rules to a snapshot.
type evaluation struct {
	snapshot
	cfg     *config.Alerts
	rules   []string
	members []*node.NodeView // the monitored members
	watched map[string]bool  // the monitored members by name
	rule    string           // the rule being evaluated
	holding []alert.Condition
	unknown map[alert.Key]bool // conditions that cannot be evaluated; anyName matches all names
}

const anyName = "*"

// evaluate applies the named rules. If the parameter swarm is set, the rules apply to all members.
// Otherwise they apply only to this member.
func evaluate(l snapshot, cfg *config.Alerts, names []string, swarm bool) *evaluation {
	v := &evaluation{snapshot: l, cfg: cfg, rules: names, watched: map[string]bool{}, unknown: map[alert.Key]bool{}}
	for i := range l.nodes {
		if w := &l.nodes[i]; !w.Revoked && (swarm || w.Self) && !slices.Contains(cfg.Ignore, string(w.ID)) {
			v.members, v.watched[string(w.ID)] = append(v.members, w), true
		}
	}
	for _, r := range rules {
		if v.rule = r.name; slices.Contains(names, r.name) {
			r.evaluate(v)
		}
	}
	return v
}

// holds records that the rule being evaluated has detected a problem. The parameter after is how
// long the problem must last before the alert fires.
func (v *evaluation) holds(member, name string, after time.Duration, w alert.Description) {
	w = alert.Description{Text: human.OneLine(w.Text, maxText), Next: human.OneLine(w.Next, maxText), Over: human.OneLine(w.Over, maxText)}
	v.holding = append(v.holding, alert.Condition{Key: alert.Key{Rule: v.rule, Member: member, Name: human.OneLine(name, maxName)}, Description: w, For: after})
}

// markUnknown records that the rule being evaluated cannot determine whether a problem exists. An
// active alert for that problem then does not resolve.
func (v *evaluation) markUnknown(member, name string) {
	v.unknown[alert.Key{Rule: v.rule, Member: member, Name: human.OneLine(name, maxName)}] = true
}

// classify returns why the evaluation found no problem for k: the rule or member is not monitored,
// its state is unknown, or it is healthy.
func (v *evaluation) classify(k alert.Key) alert.Evaluation {
	switch {
	case !slices.Contains(v.rules, k.Rule), k.Member != "" && !v.watched[k.Member]:
		return alert.Unwatched
	case v.unknown[k], v.unknown[alert.Key{Rule: k.Rule, Member: k.Member, Name: anyName}]:
		return alert.Unknown
	}
	return alert.Healthy
}

// fromWarning finds the first status warning with the given code and records it as an alert
// condition. It reports whether such a warning exists.
func (v *evaluation) fromWarning(code, member, name string, after time.Duration, over string) bool {
	for _, w := range v.status.Warnings {
		if w.Code == code {
			v.holds(member, name, after, alert.Description{Text: w.Text, Next: w.Next, Over: over})
			return true
		}
	}
	return false
}

// isolated reports whether this node cannot reach any other member. An isolated node knows nothing
// about the state of the swarm.
func (v *evaluation) isolated() bool { return v.status.Members.Alive+v.status.Members.Suspect <= 1 }

func silent(v *evaluation) {
	next := "look for it; if it is gone for good: starling node revoke NAME"
	if v.isolated() {
		next = "this machine hears nobody, and may be the one that is out of reach: starling status"
	}
	for _, w := range v.members {
		if id := string(w.ID); !w.Online() && w.Role != member.Operator.String() && !v.goodbyes[id] {
			v.holds(id, "", v.cfg.SilentFor, alert.Description{
				Text: id + " has been silent for " + human.FormatDuration(v.cfg.SilentFor) + " or more, and said no goodbye", Next: next, Over: id + " is not silent any more",
			})
		}
	}
}

func held(v *evaluation) {
	all := v.status.Beside
	if r := v.status.Rollout; r != nil {
		all = append([]node.RolloutView{*r}, all...)
	}
	for i := range all {
		r := &all[i]
		id := strconv.FormatUint(r.ID, 10)
		which := fmt.Sprintf("rollout %s of %s %s", id, r.Component, r.Release.Version)
		switch {
		case r.Status == order.Held.String():
			v.holds("", id, v.cfg.HeldFor, alert.Description{
				Text: which + " is held: " + r.Reason, Over: which + " is not held any more",
				Next: "starling rollout explain; to go on: starling rollout resume " + id + "; to take it back: starling rollout rollback " + id,
			})
		case i == 0: // the status warning covers only the first rollout
			v.fromWarning("rollout_stands", "", id, v.cfg.HeldFor, which+" does not stand still any more")
		}
	}
}

func quorum(v *evaluation) {
	const danger, lost, back = "danger", "lost", "the swarm can decide again"
	q := &v.status.Quorum
	var off []string
	for _, w := range q.Voters {
		if !w.Alive {
			off = append(off, string(w.ID))
		}
	}
	switch {
	case v.isolated() && len(off) > 0: // either all robots are off, or the "silent" rule reports it
		v.markUnknown("", anyName)
	case v.fromWarning("no_quorum", "", lost, v.cfg.QuorumFor, back), v.fromWarning("no_leader", "", lost, 0, back):
		v.markUnknown("", danger)
	case !q.OK: // this node has just started
		v.markUnknown("", anyName)
	case len(off) > 0 && q.Alive <= q.Need:
		v.holds("", danger, v.cfg.QuorumFor, alert.Description{
			Text: fmt.Sprintf("%d of %d deciding robots are on: with one less nothing new can start; off: %s", q.Alive, len(q.Voters), strings.Join(off, ", ")),
			Next: "switch on a deciding robot that is off, or bring it within reach", Over: "the swarm can spare a deciding robot again",
		})
	}
}

func lies(v *evaluation) {
	for _, e := range slices.Backward(v.events) { // the newest event provides the text
		next := "look at that machine, or take it out: starling node revoke " + e.Member
		switch {
		case !v.watched[e.Member]:
		case e.Kind == signedTwice:
			v.holds(e.Member, signedTwice, 0, alert.Description{Text: e.Text, Next: next})
		case (e.Kind == "peer-fault" || e.Kind == "chunk-rejected") && v.now.Sub(e.Time).Abs() < peerFaultWindow:
			v.holds(e.Member, "", 0, alert.Description{Text: e.Text, Next: next, Over: e.Member + " has sent nothing wrong for an hour"})
		}
	}
	for _, w := range v.members {
		v.markUnknown(string(w.ID), signedTwice) // the event leaves the history, but the alert must not resolve
	}
	v.fromWarning("alarm", "", "alarm", 0, "updates are not suspended any more")
	v.fromWarning("clone", "", "clone", 0, "no two machines are heard under one name any more")
}

func trust(v *evaluation) {
	const renewed = "the trust metadata was renewed"
	if v.fromWarning("trust_expired", "", "expired", 0, renewed) {
		v.markUnknown("", "expires")
	}
	v.fromWarning("trust_expires", "", "expires", 0, renewed)
}
