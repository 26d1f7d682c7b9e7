package status

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/health/alertstate"
	"github.com/starling-swarm/starling/node/internal/inspect/history"
	"github.com/starling-swarm/starling/node/model"
)

const (
	// hysteresis is how many percentage points a battery or disk must recover beyond its limit
	// before the alert resolves.
	hysteresis = 5

	trustRenewed = "the trust metadata was renewed"
	diskHint     = "free disk space on that machine, for example with: starling store gc"
	// quorumAtRisk and quorumLost are the names of the alerts of the rule "quorum".
	quorumAtRisk, quorumLost = "danger", "lost"
)

// A Monitor holds the settings of a node's alerts, and the input that only alerting collects.
type Monitor struct {
	Rules  []string // the enabled rules
	Swarm  bool     // monitor all members, not only this one
	Ignore []string // the names of members that are not monitored

	SilentFor, HeldFor, QuorumFor time.Duration
	DelayScale                    float64 // multiplies Condition.For
	BatteryBelow, DiskAbove       float64 // in percent

	Metrics  map[string]Metrics         // by member; only those that have responded
	Warnings map[string][]model.Warning // likewise; see OwnWarnings
	Goodbyes map[string]bool            // offline members that announced their shutdown
}

// Metrics holds the polled metrics of a member.
type Metrics struct {
	Battery, Disk float64 // in percent; NaN if unknown
	// Breached describes the breached thresholds, and Before those of the previous response.
	Breached, Before []Breach
	// Complete is true if thresholds missing from Breached are known not to be breached. That takes
	// two consecutive responses, because a robot that has just started has not detected any breach
	// yet.
	Complete bool
	// Missing describes the first failing source or threshold without a value, if there is one.
	// MissingBefore is true if the previous response had one.
	Missing       string
	MissingBefore bool
}

// NeedsMetrics reports whether any of the rules needs Metrics.
func NeedsMetrics(rules []string) bool {
	return slices.ContainsFunc(rules, func(r string) bool { return r == "battery" || r == "disk" || r == "threshold" })
}

// A Breach is a breached threshold.
type Breach struct{ Name, Text string }

// metrics returns a member's latest metrics. They are NaN if the member is offline or has not
// responded.
func (c *check) metrics(w *model.NodeView) Metrics {
	if m, ok := c.Monitor.Metrics[string(w.ID)]; ok && w.Online() {
		return m
	}
	return Metrics{Battery: math.NaN(), Disk: math.NaN()}
}

func trackSilent(c *check) {
	next := "check the machine's power and network; if it is permanently lost, run: starling node revoke NAME"
	if c.isolated() {
		next = "this node reaches no other member, so check its own network first: starling status"
	}
	for _, w := range c.members {
		if id := string(w.ID); !w.Online() && !c.Status.MayBeOffline(w.Role) && !c.Monitor.Goodbyes[id] {
			c.holds(id, "", alertstate.Description{
				Text: id + " has been unreachable for " + human.FormatDuration(c.Monitor.SilentFor) + " or more, and did not announce a shutdown", Next: next, Over: id + " is no longer unreachable",
			}).For = c.Monitor.SilentFor
		}
	}
}

// rolloutName returns the ID of a rollout, and its name for messages.
func rolloutName(r *model.RolloutView) (id, name string) {
	id = strconv.FormatUint(r.ID, 10)
	return id, fmt.Sprintf("rollout %s (%s %s)", id, r.Component, r.Release.Version)
}

func trackHeld(c *check) {
	for _, r := range c.Status.Open() {
		if id, name := rolloutName(r); r.StatusValue() == order.Held {
			f := c.holds("", id, alertstate.Description{
				Text: name + " is held: " + r.Reason, Over: name + " is no longer held",
				Next: "for details: starling rollout explain; to continue: starling rollout resume " + id + "; to roll back: starling rollout rollback " + id,
			})
			f.For, f.shown = c.Monitor.HeldFor, r == c.Status.Rollout // Status warns only about that rollout
		}
	}
}

func trackStalled(c *check) {
	if r := c.Status.Rollout; r != nil && !r.Final {
		id, name := rolloutName(r)
		c.fromWarning("", id, c.Monitor.HeldFor, name+" is no longer stalled")
	}
}

// trackPending raises the alert for a completed rollout. After a rollback, findBlockedRelease reports
// the pending robots.
func trackPending(c *check) {
	const name = "pending"
	if r := c.Status.Rollout; r != nil && r.StatusValue() == order.Finished && !c.fromWarning("", name, 0, "") && c.lacksReports() {
		c.markUnknown("", name)
	}
}

func trackLostQuorum(c *check, after time.Duration) {
	switch {
	case c.isolated() && len(offlineVoters(&c.Status.Quorum)) > 0: // either all robots are off, or the rule "silent" reports it
		c.markUnknown("", anyName)
	case c.fromWarning("", quorumLost, after, "the quorum is restored"):
		c.markUnknown("", quorumAtRisk)
	case !c.Status.Quorum.OK: // this node has just started
		c.markUnknown("", anyName)
	}
}

func trackQuorumAtRisk(c *check) {
	if c.Status.IntermittentPower {
		return
	}
	if q, off := &c.Status.Quorum, offlineVoters(&c.Status.Quorum); c.Classify(c.key("", quorumAtRisk)) == alertstate.Healthy && len(off) > 0 && q.Alive <= q.Need {
		c.holds("", quorumAtRisk, alertstate.Description{
			Text: fmt.Sprintf("the quorum is at risk: %d of %d voters are online, and one more failure would stop all rollouts (offline: %s)", q.Alive, len(q.Voters), strings.Join(off, ", ")),
			Next: voterHint, Over: "the quorum is no longer at risk",
		}).For = c.Monitor.QuorumFor
	}
}

func revokeHint(name string) string {
	return "inspect the machine, or revoke it: starling node revoke " + name
}

func trackEquivocations(c *check) {
	for _, e := range slices.Backward(c.Events) { // the newest event provides the text
		if e.Kind == model.SignedTwiceEvent && c.watched[e.Member] {
			c.holds(e.Member, e.Kind, alertstate.Description{Text: e.Text, Next: revokeHint(e.Member)}).shown = true
		}
	}
	for _, w := range c.members {
		c.markUnknown(string(w.ID), model.SignedTwiceEvent) // the event leaves the history, but the alert must not resolve
	}
}

// trackPeerFaults raises an alert for each member with a recent event of the given kind.
func trackPeerFaults(c *check, kind string) {
	for _, e := range slices.Backward(c.Events) {
		if e.Kind == kind && c.watched[e.Member] && c.Now.Sub(e.Time).Abs() < history.RecentEvents {
			c.holds(e.Member, "", alertstate.Description{Text: e.Text, Next: revokeHint(e.Member), Over: e.Member + " has sent no invalid data for an hour"}).shown = true
		}
	}
}

func trackBattery(c *check) {
	low := c.Monitor.BatteryBelow
	for _, w := range c.members {
		switch id, left := string(w.ID), c.metrics(w).Battery; {
		case w.RoleValue() == member.Operator: // a laptop warns about its own battery
		case left < low:
			c.holds(id, "", alertstate.Description{Text: fmt.Sprintf("the battery of %s is at %.0f%%", id, math.Floor(left)), Next: "charge the robot", Over: "the battery of " + id + " is no longer low"})
		case !(left >= min(low+hysteresis, (low+100)/2)): // also true for NaN
			c.markUnknown(id, "")
		}
	}
}

func trackDiskUsage(c *check) {
	full := c.Monitor.DiskAbove
	for _, w := range c.members {
		switch id, used := string(w.ID), c.metrics(w).Disk; {
		case used > full:
			c.holds(id, "", alertstate.Description{Text: fmt.Sprintf("the disk of %s is %.0f%% full", id, math.Ceil(used)), Next: diskHint, Over: "the disk of " + id + " has free space again"})
		case !(used <= max(full-hysteresis, full/2)):
			c.markUnknown(id, "")
		}
	}
}

// trackDiskError raises one alert for each member whose disk blocks its work, whatever the cause.
func trackDiskError(c *check) {
	const name = "refuses"
	for _, w := range c.members {
		_, polled := c.Monitor.Warnings[string(w.ID)]
		heard := len(w.Reports) > 0 || polled && w.RoleValue() != member.Robot // laptops and base stations may send no reports
		switch code, why := c.diskError(w); {
		case code == c.condition.Code:
			id := string(w.ID)
			c.holds(id, name, alertstate.Description{Text: id + ": " + why, Next: diskHint, Over: "the disk of " + id + " can store releases again"}).shown = c.warnsOf(w, code)
		case !w.Self && (!w.Online() || !heard):
			c.markUnknown(string(w.ID), name)
		}
	}
}

// warnsOf reports whether the status has a warning with the given code about the member w.
func (c *check) warnsOf(w *model.NodeView, code string) bool {
	return slices.ContainsFunc(c.Status.Warnings, func(x model.Warning) bool {
		return x.Code == code && (w.Self && x.About == nil || slices.Contains(x.Robots(), string(w.ID)))
	})
}

// diskError returns the code and the text of the disk problem that blocks a member's work. Both are
// empty if it reports none.
func (c *check) diskError(w *model.NodeView) (code, text string) {
	if w.Self {
		for _, x := range c.Status.Warnings {
			if x.About == nil && slices.Contains(localDiskCodes, x.Code) {
				return x.Code, x.Text
			}
		}
	}
	for i := range w.Reports {
		switch r, why := &w.Reports[i], w.Reports[i].Cause(); {
		case !w.Online():
		case why.Code == cause.DiskUnwritable:
			return "disk_refuses", "the disk is not writable: " + why.Detail
		case why.Code == cause.NoDiskSpace && r.ResultValue() == member.Deferred:
			return "robot_full", human.WithCause("not enough disk space for a release", why.Detail)
		}
	}
	for _, code := range localDiskCodes {
		if x, _ := c.memberWarning(w, code); x != nil {
			return code, x.Text
		}
	}
	return "", ""
}

func trackThresholds(c *check) {
	for _, w := range c.members {
		id, m := string(w.ID), c.metrics(w)
		if !m.Complete {
			c.markUnknown(id, anyName)
		}
		for _, b := range m.Before {
			c.markUnknown(id, b.Name)
		}
		for _, b := range m.Breached {
			c.holds(id, b.Name, alertstate.Description{Text: id + ": " + b.Text, Next: "starling metrics " + id, Over: id + " no longer breaches the threshold " + b.Name}).shown = w.Self
		}
	}
}

// trackMissingMetrics raises an alert for each member with a metric source or a threshold that does not
// work.
func trackMissingMetrics(c *check) {
	trackWarning(c) // for this machine
	for _, w := range c.members {
		switch id, m := string(w.ID), c.metrics(w); {
		case w.Self:
		case m.Missing != "":
			c.holds(id, c.condition.Code, alertstate.Description{Text: id + ": " + m.Missing, Next: "starling metrics " + id, Over: "the metrics of " + id + " have values again"})
		case !m.Complete || m.MissingBefore:
			c.markUnknown(id, c.condition.Code)
		}
	}
}
