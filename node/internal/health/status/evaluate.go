package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/health/alertstate"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/internal/wording"
	"github.com/starling-swarm/starling/node/model"
)

const (
	// maxAlertText limits each sentence of an alert and maxAlertName its name, in bytes.
	maxAlertText = 1500
	maxAlertName = 100
	// anyName matches all alerts of a rule and member.
	anyName = "*"
)

// An Input is the state from which conditions are detected.
type Input struct {
	Now    time.Time
	Status *model.Status
	Order  *order.Order // nil until the swarm is bootstrapped
	Nodes  []model.NodeView
	Events []model.Event
	// Monitor is required by Evaluate, and nil while a status is computed.
	Monitor *Monitor
}

// A Finding is one occurrence of a condition.
type Finding struct {
	alertstate.Condition
	// shown reports that the finding needs no warning of its own, because another warning covers it.
	shown     bool
	component string // the component that the finding is about, if any
}

// A Result holds the findings of an evaluation.
type Result struct {
	Findings []Finding
	rules    []string
	watched  map[string]bool         // the monitored members by name
	unknown  map[alertstate.Key]bool // the conditions that cannot be evaluated
}

// A check is an evaluation in progress.
type check struct {
	Input
	Result
	members   []*model.NodeView // the monitored members
	condition *Condition        // the condition being evaluated
	snapshot  *Snapshot         // set only while a status is computed

	rollbackHints map[string]string // the results of widespreadFailureHint, by component
}

func newCheck(in Input, monitored func(*model.NodeView) bool) *check {
	c := &check{Input: in, rollbackHints: map[string]string{}, Result: Result{watched: map[string]bool{}, unknown: map[alertstate.Key]bool{}}}
	for i := range in.Nodes {
		if w := &in.Nodes[i]; !w.Revoked && monitored(w) {
			c.members, c.watched[string(w.ID)] = append(c.members, w), true
		}
	}
	return c
}

// Evaluate detects the conditions of the rules that in.Monitor enables.
func Evaluate(in Input) *Result {
	m := in.Monitor
	c := newCheck(in, func(w *model.NodeView) bool { return (m.Swarm || w.Self) && !slices.Contains(m.Ignore, string(w.ID)) })
	c.rules = m.Rules
	for i := range Conditions {
		if c.condition = &Conditions[i]; !slices.Contains(m.Rules, c.condition.Rule) {
			continue
		}
		switch before := len(c.Findings); {
		case c.condition.find != nil:
			c.condition.find(c)
			for i := before; i < len(c.Findings); i++ {
				c.Findings[i].shown = true // by Status
			}
		case c.condition.track != nil:
			c.condition.track(c)
		case c.condition.forwarded():
			trackWarning(c)
			trackMemberWarnings(c)
		default:
			trackWarning(c)
		}
	}
	for i := range c.Findings {
		if f := &c.Findings[i]; f.shown { // otherwise its text becomes a warning, which Assess folds
			nameRootCause(in.Status.Warnings, f)
		}
	}
	return &c.Result
}

// Classify returns why there is no finding for k: the rule or member is not monitored, its state is
// unknown, or it is healthy.
func (r *Result) Classify(k alertstate.Key) alertstate.Evaluation {
	switch {
	case !slices.Contains(r.rules, k.Rule), k.Member != "" && !r.watched[k.Member]:
		return alertstate.Unwatched
	case r.unknown[k], r.unknown[alertstate.Key{Rule: k.Rule, Member: k.Member, Name: anyName}]:
		return alertstate.Unknown
	}
	return alertstate.Healthy
}

// Warnings returns the warnings for those of the active alerts that Status does not show.
func (r *Result) Warnings(active []alertstate.Alert) []model.Warning {
	firing := lists.SetOf(active, func(a alertstate.Alert) alertstate.Key { return a.Key })
	return merge(slices.DeleteFunc(slices.Clone(r.Findings), func(f Finding) bool { return !firing[f.Key] }))
}

// merge turns findings into warnings. Findings that differ only in their member share a warning.
func merge(all []Finding) (out []model.Warning) {
	type kind struct{ code, name string }
	place := map[kind]int{}
	var others [][]string // by index in out
	for i := range all {
		f := &all[i]
		switch at, seen := place[kind{f.Code, f.Name}]; {
		case f.shown:
		case seen:
			others[at] = append(others[at], f.Member)
		default:
			w := model.Warning{Code: f.Code, Text: f.Text, Next: f.Next}
			if f.Member != "" {
				w.About = &model.Subject{Robots: []string{f.Member}, Component: f.component}
			} else if len(f.Robots) > 0 || f.component != "" {
				w.About = &model.Subject{Robots: append([]string{}, f.Robots...), Component: f.component}
			}
			place[kind{f.Code, f.Name}], out, others = len(out), append(out, w), append(others, nil)
		}
	}
	for i, names := range others {
		if w := &out[i]; len(names) > 0 && w.About != nil {
			w.Text, w.About.Robots = w.Text+"; also affected: "+robotList(names), slices.Concat(w.About.Robots, names)
		}
	}
	return out
}

// holds records a finding of the condition being evaluated. The caller may modify the result until
// the next call.
func (c *check) holds(member, name string, d alertstate.Description) *Finding {
	d.Code = c.condition.Code
	d.Text, d.Next, d.Over = human.OneLine(d.Text, maxAlertText), human.OneLine(d.Next, maxAlertText), human.OneLine(d.Over, maxAlertText)
	f := Finding{Condition: alertstate.Condition{Key: c.key(member, name), Description: d}}
	if c.Monitor != nil {
		f.For = time.Duration(float64(c.condition.For) * c.Monitor.DelayScale)
	}
	c.Findings = append(c.Findings, f)
	return &c.Findings[len(c.Findings)-1]
}

func (c *check) key(member, name string) alertstate.Key {
	return alertstate.Key{Rule: c.condition.Rule, Member: member, Name: human.OneLine(name, maxAlertName)}
}

// markUnknown records that an alert of the current rule can neither fire nor resolve at present.
func (c *check) markUnknown(member, name string) { c.unknown[c.key(member, name)] = true }

// fromWarning records a finding if the status has a warning of the condition being evaluated, and
// reports whether it has. The parameter after adds to the condition's delay. The parameter over is
// the message for the end of the alert; the default repeats the warning.
func (c *check) fromWarning(member, name string, after time.Duration, over string) bool {
	i := slices.IndexFunc(c.Status.Warnings, func(w model.Warning) bool { // a member's own warnings have no subject
		return w.Code == c.condition.Code && (member == "" || w.About == nil)
	})
	if i < 0 {
		return false
	}
	w := &c.Status.Warnings[i]
	text := w.Text
	if member != "" {
		text = member + ": " + text
	}
	f := c.holds(member, name, alertstate.Description{Text: text, Next: w.Next, Over: cmp.Or(over, "resolved: "+text)})
	f.For, f.shown = f.For+after, true
	return true
}

// trackWarning raises the alert of a plain warning.
func trackWarning(c *check) {
	switch code, self := c.condition.Code, string(c.Status.Self.ID); {
	case c.condition.scope == thisMachine:
		if c.watched[self] || c.Monitor.Swarm && !slices.Contains(c.Monitor.Ignore, self) {
			c.watched[self] = true // even if it is revoked
			c.fromWarning(self, code, 0, "")
		}
	case !c.fromWarning("", code, 0, "") && c.condition.scope == robotReports && c.lacksReports():
		c.markUnknown("", code)
	}
}

// isolated reports whether this node cannot reach any other member. An isolated node knows nothing
// about the state of the swarm.
func (c *check) isolated() bool { return c.Status.Members.Alive+c.Status.Members.Suspect <= 1 }

// lacksReports reports whether this node is isolated, or an online robot has not reported yet.
func (c *check) lacksReports() bool {
	return c.isolated() || slices.ContainsFunc(c.members, func(w *model.NodeView) bool {
		return w.Online() && w.RoleValue() == member.Robot && len(w.Reports) == 0
	})
}

// A localCheck is the input of the functions that add warnings to a status.
type localCheck struct {
	*Snapshot
	machine *Machine
	status  *model.Status
	nodes   func() *model.Nodes
}

func (c *localCheck) warn(on bool, code, next, format string, args ...any) added {
	if !on {
		return added{}
	}
	c.status.Warnings = append(c.status.Warnings, model.Warning{Code: code, Text: fmt.Sprintf(format, args...), Next: next})
	return added{&c.status.Warnings[len(c.status.Warnings)-1]}
}

// warnings adds the warnings of all conditions to s, and returns them.
func (sn *Snapshot) warnings(v *verified.View, m *Machine, s *model.Status) []model.Warning {
	s.Warnings = append(s.Warnings, m.Warnings...)
	local := &localCheck{sn, m, s, sync.OnceValue(sn.Nodes)}
	in := Input{Now: sn.Now, Status: s, Order: v.Order, Events: sn.Events}
	if sn.anyUnusualReport() { // listing the members of a large swarm is expensive
		in.Nodes = local.nodes().Nodes
	}
	c := newCheck(in, func(*model.NodeView) bool { return true })
	c.snapshot = sn
	for i := range Conditions {
		if c.condition = &Conditions[i]; c.condition.warn != nil {
			c.condition.warn(local)
		}
		if c.Findings = nil; c.condition.find != nil {
			c.condition.find(c)
			s.Warnings = append(s.Warnings, merge(c.Findings)...)
		}
	}
	return s.Warnings
}

// anyUnusualReport reports whether any health report shows something other than a healthy program of
// the active release.
func (sn *Snapshot) anyUnusualReport() bool {
	o := sn.View.Order
	return o != nil && slices.ContainsFunc(sn.Health.All(), func(r member.Report) bool {
		c := o.Component(r.Component)
		return r.Result == member.Failed || r.Reason != "" || r.Program().Failing() || c != nil && r.Running != c.Active.Digest || o.Quarantined(r.Running) && !r.Running.IsZero()
	})
}

// robotList formats the names of robots for a warning.
func robotList(names []string) string {
	return human.JoinFirst(names, 2*wording.MaxNamed, ", ")
}

// localDiskCodes lists the warnings about this machine's disk that trackDiskError reads.
var localDiskCodes = []string{"disk_refuses", "disk_full", "disk_reserve"}

// forwarded reports whether other members request the condition's warning. They do not need the
// conditions that they detect from health reports or metrics.
func (c *Condition) forwarded() bool {
	plain := c.Rule != "" && c.find == nil && c.track == nil && c.scope == thisMachine
	return plain && c.Code != "former_component" || slices.Contains(localDiskCodes, c.Code)
}

// NeedsWarnings reports whether any of the rules needs the warnings of other members.
func NeedsWarnings(rules []string) bool {
	return slices.ContainsFunc(Conditions, func(c Condition) bool { return c.forwarded() && slices.Contains(rules, c.Rule) })
}

// OwnWarnings selects the warnings that operators' nodes and base stations request from this node.
func OwnWarnings(s *model.Status) []model.Warning {
	return slices.DeleteFunc(slices.Clone(s.Warnings), func(w model.Warning) bool {
		c := ConditionOf(w.Code)
		return w.About != nil || c == nil || !c.forwarded()
	})
}

// memberWarning returns another member's warning with the given code, or nil. known is false if the
// member has not responded.
func (c *check) memberWarning(w *model.NodeView, code string) (_ *model.Warning, known bool) {
	all, known := c.Monitor.Warnings[string(w.ID)]
	return lists.FirstPointer(all, func(x model.Warning) bool { return x.Code == code }), known
}

// WithTexts gives the warnings that arrived without texts those of their conditions.
func WithTexts(all []model.Warning) []model.Warning {
	plain := strings.NewReplacer("`", "").Replace
	for i := range all {
		if w, c := &all[i], ConditionOf(all[i].Code); c != nil {
			w.Text, w.Next = cmp.Or(w.Text, plain(c.Cause)), cmp.Or(w.Next, plain(c.Remedy))
		}
	}
	return all
}

// trackMemberWarnings raises the alerts that the other members raise for themselves.
func trackMemberWarnings(c *check) {
	for _, w := range c.members {
		switch x, known := c.memberWarning(w, c.condition.Code); {
		case w.Self:
		case x != nil:
			text := string(w.ID) + ": " + x.Text
			c.holds(string(w.ID), x.Code, alertstate.Description{Text: text, Next: "on " + string(w.ID) + ": " + x.Next, Over: "resolved: " + text})
		case !known:
			c.markUnknown(string(w.ID), c.condition.Code)
		}
	}
}
