package status

import (
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/health/alertstate"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/model"
)

const untilWindowOpens = "the update window opens"

// waitsForWindow reports whether a rollout waits for the window of its plan or of its robots.
func waitsForWindow(r *order.Rollout) bool {
	return r.Status == order.Running && r.Code().IsWindowWait()
}

// maxWindowWait is how long a stage may wait for update windows before it counts as stalled. Every window
// opens at least once a week.
const maxWindowWait = 7 * 24 * time.Hour

// windowWaitTime returns for how long the rollout has been waiting for update windows without a break. A
// voter has the duration in its state. Other nodes know only the part that their history covers.
func (sn *Snapshot) windowWaitTime(v *verified.View, p *rollout.Plan) time.Duration {
	id, since := v.Order.Rollout.ID, sn.lastProgress(v.Order, p)
	for _, e := range slices.Backward(sn.Events) {
		if e.Kind != model.OrderEvent || e.Rollout != id {
			continue
		}
		if e.Cause == nil || !e.Cause.Code.IsWindowWait() || e.Time.Unix() < p.Created {
			break
		}
		if e.Time.Before(since) {
			since = e.Time
		}
	}
	waited := v.Now().Sub(since)
	if s := sn.State; s != nil && s.Rollout != nil && s.Rollout.ID == id && s.Rollout.WindowWaitAt != 0 {
		waited = max(waited, time.Duration(s.Clock-max(s.Rollout.WindowWaitAt, s.Rollout.StageAt))*time.Second)
	}
	return waited
}

// describeOpening returns a text such as " (r03: opens at Mon 2027-03-29 22:00 CEST)" if a rollout
// waits for the windows of its robots, and otherwise "". Only the robots know these times.
func (sn *Snapshot) describeOpening(v *verified.View, r *order.Rollout) string {
	if r.Code() != cause.RolloutAwaitsRobotWindows {
		return ""
	}
	for _, i := range r.Opened.All() {
		h, _, _ := sn.Health.Newest(member.Index(i), r.Component)
		if why := h.Cause(); why.Code == cause.OutsideWindow && sn.isOnline(v, h.Robot) {
			return " (" + v.NameOf(h.Robot) + ": " + why.Detail + ")"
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

// explainWindow explains a report that is blocked by an update window.
func explainWindow(x *model.Explanation, robot member.ID, rep *model.ReportView) {
	if code := rep.Cause().Code; code.UnusableWindow() {
		_, hint := windowProblem(robot, code)
		explainAs(x, model.ExplainWindowUnusable, hint, "%s", describeUnusableWindow(robot, rep))
		return
	}
	explainAs(x, model.ExplainWindow, model.NoNextStep, "%s is ready to activate %s and is %s", robot, rep.Release, rep.Why())
}

func describeUnusableWindow(robot member.ID, rep *model.ReportView) string {
	return string(robot) + " cannot keep to the update window, and does not activate " + rep.Release.String() + ": " + rep.Cause().Detail
}

// windowProblem returns the name of a finding and the next step for a cause that keeps a robot from using
// update windows. Both are empty for other causes. Findings with the same name share a warning.
func windowProblem(robot member.ID, code cause.Code) (name, hint string) {
	switch on := "on " + string(robot) + ", "; code {
	case cause.ClockUnsynchronized, cause.WindowClockUnsynchronized:
		return "window: the clock is not synchronized", on + "run: sudo timedatectl set-ntp true; if it has no time source but a correct clock, set \"trust_clock: true\" in robot.yaml and run: sudo systemctl restart starlingd"
	case cause.ClockWrong, cause.WindowClockWrong:
		return "window: the clock is wrong", "compare the output of date on " + string(robot) + " and on the voters, and correct the wrong clock: sudo timedatectl set-ntp true"
	case cause.WindowsDisjoint:
		return "window: no overlap", on + "change \"window\" in robot.yaml and restart the node, or ship a release with another --window"
	case cause.WindowUnusable:
		return "window: unusable", "starling logs " + string(robot)
	}
	return "", ""
}

func findUnusableWindow(c *check) {
	seen := map[[2]string]bool{}                 // each report of a robot may repeat the cause
	for _, staged := range []bool{true, false} { // the report that names a release comes first
		c.eachReport(func(robot string, w *model.NodeView, r *model.ReportView) {
			why := r.Cause()
			name, hint := windowProblem(w.ID, why.Code)
			if name == "" || why.Code.UnusableWindow() != staged || seen[[2]string{robot, name}] {
				return
			}
			seen[[2]string{robot, name}] = true
			text := robot + " cannot keep to an update window: " + why.Detail
			if staged {
				text = describeUnusableWindow(w.ID, r)
			}
			c.holds(robot, name, alertstate.Description{Text: text, Next: hint, Over: "the update window no longer blocks updates on " + robot})
		})
	}
}
