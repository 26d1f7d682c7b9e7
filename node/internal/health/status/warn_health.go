package status

import (
	"cmp"
	"fmt"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/health/alertstate"
	"github.com/starling-swarm/starling/node/internal/wording"
	"github.com/starling-swarm/starling/node/model"
)

// eachReport calls f for each health report of the monitored robots that are online. The alerts of
// all other robots keep their state, because missing data shows neither a problem nor a recovery.
func (c *check) eachReport(f func(robot string, w *model.NodeView, r *model.ReportView)) {
	if c.Order == nil {
		return
	}
	for _, w := range c.members {
		if !w.Online() || w.Leaving || len(w.Reports) == 0 {
			if c.Monitor != nil && !w.Self && w.RoleValue() == member.Robot {
				c.markUnknown(string(w.ID), anyName)
			}
			continue
		}
		for i := range w.Reports {
			f(string(w.ID), w, &w.Reports[i])
		}
	}
}

// retryHint returns the next step for a robot on which a release has failed.
func (c *check) retryHint(robot string, r *model.ReportView) string {
	var open uint64
	for _, o := range c.Status.Open() {
		if o.StatusValue() != order.RollingOff && o.Release.Digest == r.Release.Ref().Digest {
			open = o.ID
		}
	}
	if r.Component == fleetconfig.Component {
		return repairHint(member.ID(robot), open) + "; if a value is at fault, " + wording.FixHint(r.Component)
	}
	return repairHint(member.ID(robot), open) + "; if the release is at fault: starling ship PATH --version V"
}

// nextForFailure returns the next step for a robot on which release d has failed. That is a rollback if d is
// active and fails on many robots, and otherwise the given step.
func (c *check) nextForFailure(robot, component string, d manifest.Digest, step string) string {
	if active := c.Order.Component(component); active == nil || active.Active.Digest != d {
		return step
	}
	if _, known := c.rollbackHints[component]; !known {
		c.rollbackHints[component] = widespreadFailureHint(c.Order, c.Nodes, component)
	}
	if hint := c.rollbackHints[component]; hint != "" {
		return hint + "; to find the cause, run: starling logs " + robot
	}
	return step
}

// unhealthy reports whether the robot's running release has failed and is not being rolled back.
func unhealthy(r *model.ReportView) bool {
	return r.ResultValue() == member.Failed && r.Release != nil && r.Release.Digest == running(r) && r.PhaseValue() != member.Reverting && !leftCrashLoop(r)
}

// leftCrashLoop reports whether a program runs again after a crash loop. The robot keeps the failed
// result for a while longer, so the program's state decides. Other failures are not covered, because
// the state that is inferred for an older build can be "running" while its probes fail.
func leftCrashLoop(r *model.ReportView) bool {
	return r.ResultValue() == member.Failed && r.PhaseValue() == member.Committed && r.Cause().Code == cause.CrashLoop &&
		(r.Program == member.ProgramRunning || r.Program == member.ProgramStarting)
}

// rolledBack reports whether a release has failed on the robot and is not installed any more.
func rolledBack(r *model.ReportView) bool {
	return r.ResultValue() == member.Failed && r.Release != nil && r.Release.Digest != running(r)
}

// switching reports whether the robot is trying a release or rolling back, so that the outcome is not
// known yet.
func switching(r *model.ReportView) bool {
	return r.PhaseValue() == member.Trial && !r.TrialWaits() || r.PhaseValue() == member.Reverting && !r.Held
}

// bothFail reports whether the robot has rolled back to a release that fails too, and returns the
// causes of the two failures.
func bothFail(r *model.ReportView) (failed, previous string, ok bool) {
	if !rolledBack(r) || r.Running == nil || switching(r) || r.Program == member.ProgramStopped {
		return "", "", false
	}
	return r.Why(), cmp.Or(r.ProgramCause, string(r.Program)), r.Program.Failing()
}

// programKnownGood reports whether a report shows that nobody needs to look at the program.
func programKnownGood(r *model.ReportView) bool {
	return !switching(r) && (r.Program == member.ProgramRunning || r.Program == member.ProgramStopped || r.Program == member.ProgramNone)
}

// programRecovered returns the message for the end of an alert of the rule "program".
func programRecovered(robot string, r *model.ReportView) string {
	return fmt.Sprintf("%s on %s is no longer failing", r.Component, robot)
}

func findBothFail(c *check) {
	c.eachReport(func(robot string, _ *model.NodeView, r *model.ReportView) {
		name := r.Component + "/both"
		if failed, previous, ok := bothFail(r); ok {
			c.holds(robot, name, alertstate.Description{
				Text: fmt.Sprintf("both releases of %s fail on %s, so the cause is probably on the robot: %s failed (%s), and the previous release %s fails too (%s)",
					r.Component, robot, r.Release, failed, r.Running, previous),
				Next: c.retryHint(robot, r), Over: programRecovered(robot, r),
			}).component = r.Component
		} else if !programKnownGood(r) {
			c.markUnknown(robot, name)
		}
	})
}

// programFailure returns the code of the condition that describes a failing program, or "".
func programFailure(r *model.ReportView) string {
	if _, _, both := bothFail(r); both || switching(r) {
		return ""
	}
	return programCode(failingState(r))
}

// programCode returns the code of the condition for the state of a failing program, or "".
func programCode(s member.ProgramState) string {
	switch s {
	case member.ProgramDown:
		return "program_down"
	case member.ProgramCrashLooping:
		return "keeps_ending"
	case member.ProgramUnhealthy:
		return "ill"
	}
	return ""
}

// findFailingProgram finds the programs that are down, crash-looping or unhealthy. These conditions
// share one alert, so that a program that alternates between them causes only one message.
func findFailingProgram(c *check) {
	c.eachReport(func(robot string, w *model.NodeView, r *model.ReportView) {
		if _, _, both := bothFail(r); both || !programKnownGood(r) {
			c.markUnknown(robot, r.Component)
		}
		if programFailure(r) != c.condition.Code {
			return
		}
		program, why := fmt.Sprintf("%s %s", r.Component, cmp.Or(r.Running, r.Release)), cmp.Or(r.ProgramCause, r.Why())
		d := alertstate.Description{Next: restartHint(w, r) + unhealthyHint(c.Order, member.ID(robot), r.Component, running(r)), Over: programRecovered(robot, r)}
		switch c.condition.Code {
		case "program_down":
			d.Text, d.Next = human.WithCause(program+" is down on "+robot, why), "find the cause with: starling logs "+robot
			if r.Cause().Code == cause.AwaitsSecrets {
				d.Next = "on the laptop of an owner, seal them: starling config apply"
			}
		case "keeps_ending":
			d.Text = human.WithCause(program+" is crash-looping on "+robot, why)
			d.Next = fmt.Sprintf("find the cause with: starling logs %s; for the next step, run: starling rollout explain %[1]s", robot)
		default:
			d.Text = human.WithCause(program+" is unhealthy on "+robot, why)
		}
		if r.Cause().Code != cause.AwaitsSecrets {
			d.Next = c.nextForFailure(robot, r.Component, running(r), d.Next)
		}
		c.holds(robot, r.Component, d).component = r.Component
	})
}

// findRobotRollback finds the robots that have rolled back from a release that they are still meant to
// run. A completed rollout does not report such failures.
func findRobotRollback(c *check) {
	c.eachReport(func(robot string, _ *model.NodeView, r *model.ReportView) {
		component := c.Order.Component(r.Component)
		_, _, both := bothFail(r)
		settled := r.PhaseValue() == member.Committed || r.PhaseValue() == member.Idle || r.PhaseValue() == member.Reverted
		if both || !settled { // a retry or the next release may fail too
			c.markUnknown(robot, r.Component)
		}
		if both || component == nil || !rolledBack(r) || returnedToActive(r, component.Active.Digest) {
			return
		}
		d := alertstate.Description{Next: c.nextForFailure(robot, r.Component, r.Release.Digest, c.retryHint(robot, r)), Over: fmt.Sprintf("the failed update of %s on %s no longer needs attention", r.Component, robot)}
		switch active := r.Release.Digest == component.Active.Digest; {
		case active != (c.condition.Code == "failed_active"):
			return
		case active && r.Cause().Code == cause.ManualRollback:
			d.Text = fmt.Sprintf("%s has left the active release %s %s, and now %s: %s", robot, r.Component, r.Release, r.Describe(), r.Why())
			d.Next = "to return to the active release, run: starling node retry " + robot
		case active:
			d.Text = fmt.Sprintf("the active release %s %s failed on %s, which now %s: %s", r.Component, r.Release, robot, r.Describe(), r.Why())
		case r.Release.Counter > component.Active.Counter && !c.Order.Quarantined(r.Release.Digest):
			d.Text = fmt.Sprintf("%s rolled back from %s %s to %s: %s", robot, r.Component, r.Release, r.Running, r.Why())
		default: // the swarm has given up the release too
			return
		}
		c.holds(robot, r.Component, d).component = r.Component
	})
}

// freeInodesHint is the next step for a robot whose disk cannot hold more files.
const freeInodesHint = "on the robot, find the full file system with df -i and delete small files there (the update then resumes automatically), or ship a release with fewer files"

func findNoInodes(c *check) {
	seen := map[string]bool{} // each report of a robot may repeat the reason
	c.eachReport(func(robot string, _ *model.NodeView, r *model.ReportView) {
		if r.Cause().Code == cause.NoInodes && !seen[robot] {
			seen[robot] = true
			c.holds(robot, "inodes", alertstate.Description{Text: "the disk of " + robot + " is " + r.Why(), Next: freeInodesHint, Over: "the disk of " + robot + " has free inodes again"})
		}
	})
}

// formerHint returns the next step for the running program of a former component.
func formerHint(name string) string {
	return "restore the component in robot.yaml, or stop its program: starling program stop " + name + "; if a systemd unit runs it, also disable the unit"
}

func warnFormerComponents(c *localCheck) {
	for _, name := range c.machine.FormerComponents {
		c.warn(true, "former_component", formerHint(name), "the program of component %s is still running unsupervised: the component was removed from robot.yaml, its driver or directory was changed, or fixed_components excludes it", name)
	}
}

func findFormerComponents(c *check) {
	seen := map[[2]string]bool{} // each report of a robot repeats the names
	c.eachReport(func(robot string, w *model.NodeView, r *model.ReportView) {
		why := r.Cause()
		if why.Code != cause.FormerComponents || w.Self {
			return
		}
		for _, name := range why.Components {
			if !manifest.ValidName(name) || seen[[2]string{robot, name}] {
				continue
			}
			seen[[2]string{robot, name}] = true
			c.holds(robot, "former "+name, alertstate.Description{
				Text: robot + " still runs the program of the removed or reconfigured component " + name, Next: "on " + robot + ", " + formerHint(name),
				Over: robot + " no longer runs the program of the removed or reconfigured component " + name,
			})
		}
	})
}
