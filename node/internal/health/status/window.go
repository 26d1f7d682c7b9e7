package status

import (
	"regexp"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/health/alertstate"
	"github.com/starling-swarm/starling/node/internal/health/reports"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

const (
	untilWindowOpens = "the update window opens"
	// opensAt precedes the time in rollout.WindowReason.
	opensAt = ", opens at "
)

// waitsForWindow reports whether a rollout waits for the window of its plan or of its robots.
func waitsForWindow(r *order.Rollout) bool {
	return r.Status == order.Running && r.Code().IsWindowWait()
}

// describeOpening returns a text such as " (r03: opens at Mon 2027-03-29 22:00 CEST)" if a rollout
// waits for the windows of its robots, and otherwise "". Only the robots know these times.
func (sn *Snapshot) describeOpening(v *verified.View, r *order.Rollout) string {
	if r.Code() != cause.RolloutAwaitsRobotWindows {
		return ""
	}
	for _, i := range r.Opened.All() {
		h, _, _ := sn.Health.Newest(member.Index(i), r.Component)
		if at, ok := strings.CutPrefix(h.Reason, rollout.ReasonWindowClosed+opensAt); ok && sn.isOnline(v, h.Robot) {
			return " (" + v.NameOf(h.Robot) + ": opens at " + at + ")"
		}
	}
	return ""
}

// windowWait describes the wait of a rollout for which waitsForWindow is true.
func windowWait(v *verified.View, r *order.Rollout, p *rollout.Plan) model.Wait {
	if r.Code() == cause.RolloutAwaitsRobotWindows {
		return model.Wait{Reason: "robots of this stage are outside their update window", Until: "their windows open, the plan expires, or an operator runs: starling rollout skip ROBOT"}
	}
	opens := p.Window.Next(v.Now())
	if opens.Unix() > p.Expires {
		return model.Wait{Reason: "the update window does not open again before the plan expires", Until: "the plan expires", Ends: time.Unix(p.Expires, 0).UTC()}
	}
	return model.Wait{Reason: "the update window is closed", Until: "it opens", Ends: opens.UTC().Truncate(time.Second)}
}

// explainWindow explains a report whose reason satisfies rollout.BlockedByWindow.
func explainWindow(x *model.Explanation, robot member.ID, rep *model.ReportView) {
	if cause, unusable := strings.CutPrefix(rep.Reason, rollout.ReasonWindowUnusable); unusable {
		explainAs(x, "window_unusable", unusableWindowHint(robot, cause), "%s", describeUnusableWindow(robot, rep, cause))
		return
	}
	explainAs(x, "window", "nothing", "%s is ready to activate %s and is %s", robot, rep.Release, rep.Reason)
}

func describeUnusableWindow(robot member.ID, rep *model.ReportView, cause string) string {
	return string(robot) + " cannot keep to the update window, and does not activate " + rep.Release.String() + ": " + cause
}

func unusableWindowHint(robot member.ID, cause string) string {
	switch on := "on " + string(robot) + ", "; {
	case strings.Contains(cause, "synchronized"):
		return on + "run: sudo timedatectl set-ntp true; if it has no time source but a correct clock, set \"trust_clock: true\" in robot.yaml and run: sudo systemctl restart starlingd"
	case strings.Contains(cause, "clock"):
		return "compare the output of date on " + string(robot) + " and on the voters, and correct the wrong clock: sudo timedatectl set-ntp true"
	case strings.Contains(cause, "overlap"):
		return on + "change \"window\" in robot.yaml and restart the node, or ship a release with another --window"
	}
	return "starling logs " + string(robot)
}

var digits = regexp.MustCompile(`[0-9]\w*`)

func findUnusableWindow(c *check) {
	seen := map[[2]string]bool{} // each report of a robot may repeat the cause
	found := func(robot, cause, text string) {
		// Findings with the same name share a warning. A difference between clocks may drift.
		name := "window: " + digits.ReplaceAllString(cause, "N")
		if key := [2]string{robot, name}; !seen[key] {
			seen[key] = true
			c.holds(robot, name, alertstate.Description{Text: text, Next: unusableWindowHint(member.ID(robot), cause), Over: "the update window no longer blocks updates on " + robot})
		}
	}
	c.eachReport(func(robot string, w *model.NodeView, r *model.ReportView) {
		if cause, ok := strings.CutPrefix(r.Reason, rollout.ReasonWindowUnusable); ok {
			found(robot, cause, describeUnusableWindow(w.ID, r, cause))
		}
	})
	c.eachReport(func(robot string, _ *model.NodeView, r *model.ReportView) {
		if cause, ok := strings.CutPrefix(r.Reason, reports.UntrustedClock); ok {
			found(robot, cause, robot+" cannot keep to an update window: "+cause)
		}
	})
}
