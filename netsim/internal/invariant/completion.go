package invariant

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
)

// completionReportDelay is the time that robots have to report their release to a node. Until then
// the node may not know which robots a completed rollout has missed.
const completionReportDelay = time.Minute

// A completionClaim is what a node's status reports about a rollout that has passed all stages.
type completionClaim struct {
	done    bool     // every robot that has a variant runs the release
	known   bool     // the status lists the robots that do not run it
	missing []string // that list
}

// claimOf reads the text as well as the list of pending robots, because people rely on the text.
func claimOf(r *node.RolloutView) completionClaim {
	// wording under test: the status that the simulated node shows
	return completionClaim{done: strings.HasSuffix(r.Text, "): completed"), known: r.Missing != nil, missing: r.Missing}
}

// unfounded checks the claim f against one robot. If f implies that the robot has the release, but
// the robot has never committed it, unfounded describes that error. Otherwise it returns "". The
// argument runs is true if the release is the robot's committed release now, and ran is true if it
// ever was.
func (f completionClaim) unfounded(robot string, runs, ran bool) string {
	switch {
	case runs || ran:
	case f.done:
		return "reports that all robots are updated, but " + robot + " has never run the release"
	case f.known && !slices.Contains(f.missing, robot):
		return "does not list " + robot + " as pending, although that robot has never run the release"
	}
	return ""
}

// outdated checks the claim f against a robot's current state. It describes the mismatch, or
// returns "" if there is none. The argument runs is true if the release is the robot's committed
// release now.
func (f completionClaim) outdated(robot string, runs bool) string {
	switch named := slices.Contains(f.missing, robot); {
	case f.done && !runs:
		return "reports that all robots are updated, but " + robot + " does not run the release"
	case !f.known:
		return "does not report which robots are pending"
	case named && runs:
		return "lists " + robot + " as pending, although that robot runs the release"
	case !named && !runs:
		return "does not list " + robot + " as pending, although that robot does not run the release"
	}
	return ""
}

// checkCompletionClaims checks that operators' nodes and voters show an accurate status for a
// completed rollout. These nodes receive reports from all robots. Each node is queried as soon as
// it learns of the completion. After that the nodes are queried one at a time, because the cost of
// computing a status grows with the number of robots.
func (c *Checker) checkCompletionClaims(now time.Duration) (list []finding) {
	turn := int(now / livenessEvery)
	var hear []*Machine
	for _, m := range c.machines() {
		if v := m.View(); v != nil && v.Me() != nil && (v.Votes() || v.Me().Role == member.Operator) && !c.wasAdversary(m.Name) {
			hear = append(hear, m)
		}
	}
	for i, m := range hear {
		v := m.View()
		if v == nil || v.Order == nil || v.Order.Rollout == nil || v.Order.Rollout.Status != order.Finished {
			continue
		}
		r := v.Order.Rollout
		if c.live.queried[m] == r.ID && (turn%len(hear) != i || now%livenessEvery >= StepInterval) {
			continue
		}
		if l := m.Node(); l != nil {
			c.live.queried[m] = r.ID
			if text := c.wrongClaim(now, m, v, l.Status().Rollout); text != "" {
				list = append(list, newFinding("done-means-done", "%s %s", m.Name, text))
			}
		}
	}
	return list
}

// wrongClaim checks the rollout status that the node of m reports. The argument said is that
// status, and v is the node's view. It describes the first error, or returns "" if the status is as
// accurate as the node's information allows.
func (c *Checker) wrongClaim(now time.Duration, m *Machine, v *node.View, said *node.RolloutView) (wrong string) {
	r := v.Order.Rollout
	rel := c.release(r.Release.Digest)
	if rel == nil || said == nil || said.ID != r.ID || said.Status != r.Status.String() {
		return ""
	}
	plan := c.planOf(r)
	claim, within := claimOf(said), limitsOf(c.cfg.Profile, len(c.live.core)).order+completionReportDelay
	for _, who := range v.Roster.Robots() {
		robot := c.honestRobot(who)
		if robot == nil || !plan.expects(who, rel) {
			continue
		}
		runs, ran := c.hasCommitted(robot, r.Component, r.Release)
		c.reachIf(!runs, "done-means-done")
		text, late := claim.unfounded(robot.Name, runs, ran), claim.outdated(robot.Name, runs)
		apart := !slices.Contains(c.live.core, m) || !slices.Contains(c.live.core, robot)
		if c.overdue("done-means-done", m.Name+" "+robot.Name, late == "" || apart, now, c.live.since, within) && text == "" {
			text = late + ", even after " + within.String()
		}
		if text != "" && wrong == "" {
			wrong = fmt.Sprintf("%s: %q", text, said.Text)
		}
	}
	return wrong
}

// hasCommitted reports whether a release is a robot's committed release now, and whether it ever
// was.
func (c *Checker) hasCommitted(r *Machine, component string, release manifest.Ref) (now, ever bool) {
	for _, p := range r.Payloads {
		if p.Component == component {
			c.mu.Lock()
			ever = slices.Contains(c.historyOf(p).good, release.Digest)
			c.mu.Unlock()
			return p.State().Committed == release, ever
		}
	}
	return false, false
}
