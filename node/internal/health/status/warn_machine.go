package status

import (
	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/internal/health/alertstate"
	"github.com/starling-swarm/starling/node/internal/model"
)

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
		c.warn(true, "former_component", formerHint(name), "the program of component %s is still running unsupervised: the component was removed from robot.yaml, or its driver or directory was changed", name)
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
