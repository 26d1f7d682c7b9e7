package status

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/internal/voting/electorate"
	"github.com/starling-swarm/starling/node/internal/wording"
	"github.com/starling-swarm/starling/node/model"
)

const (
	// unfreezeHint, voterHint and quorumHint are the next steps for a freeze, for an offline voter and
	// for a missing quorum.
	unfreezeHint = "when updates are safe again, run: starling freeze --clear"
	voterHint    = "switch on an offline voter, or move it into network range"
	quorumHint   = voterHint + "; " + wording.ChooseVotersHint
	// recoverHint is the next step when the voters cannot continue.
	recoverHint = "on the operator's laptop, run: starling recover"
)

const (
	// reduceReserveHint and freeSpaceHint are the next steps for a robot with too little disk
	// space.
	reduceReserveHint = "lower \"reserve\" in robot.yaml and run: sudo systemctl restart starlingd"
	freeSpaceHint     = "free disk space on the robot (the download then resumes automatically), or " + reduceReserveHint
)

const (
	// dependencyHint is the next step for a robot that waits for a newer release of another
	// component. missingComponentHint is the next step for a robot that lacks a component.
	dependencyHint       = "if the required release is already active, the robot updates automatically; otherwise roll it out: starling ship PATH --component NAME --version V"
	missingComponentHint = "add the component to the robot's robot.yaml, or build the release with variants that exclude such robots"
)

// noVotersHint returns the next step for the user while the swarm is not bootstrapped yet.
func noVotersHint(wait electorate.BootstrapWait) string {
	if wait.Enough {
		return "keep the robots switched on and within range of the operator's laptop; to bootstrap without waiting, run: starling bootstrap"
	}
	if wait.Relayed {
		return "add base stations or robots that accept connections, or connect the robots with a VPN; to start with fewer voters, run: starling bootstrap --voters N"
	}
	return "switch on offline robots, or add robots (starling invite, then starling join FILE on each); to start with fewer robots, run: starling bootstrap; if robots are rarely on together, run: starling voters set laptop"
}

// noQuorumHint returns the next step for the user when too few voters are reachable. The parameter
// worse holds the warnings that are more severe than the missing quorum; they may name the real
// cause.
func noQuorumHint(s *model.Status, worse []model.Warning) string {
	if slices.ContainsFunc(worse, func(w model.Warning) bool { return w.Code == "no_network" }) {
		return "connect this machine to the network first; the voters may be online"
	}
	if s.Members.Alive <= 1 && slices.ContainsFunc(worse, func(w model.Warning) bool { return w.Code == "no_relay" }) {
		return "the voters may be online, but this node needs a relay first; follow the hint about the relay"
	}
	if slices.ContainsFunc(worse, func(w model.Warning) bool { return w.Code == "turned_away" || w.Code == "revoked" }) {
		return "the voters may be online, but they reject this machine; follow the hint about its revocation"
	}
	switch q := &s.Quorum; {
	case q.Fixed && len(q.Voters) == 1:
		return fmt.Sprintf("start Starling on %s (on a laptop: starling agent), and move it into network range; %s", q.Voters[0].ID, wording.ChooseVotersHint)
	case s.Members.Alive > 1 || s.IntermittentPower:
		return quorumHint
	case s.Self.Operator:
		return "switch on robots, or move this laptop into their network range; " + wording.ChooseVotersHint +
			"; if the swarm was restored on another laptop, this laptop was revoked, so use the other laptop"
	}
	return "move this machine into network range of the other members; " + wording.ChooseVotersHint +
		"; if the others reach each other but not this machine, it was revoked; " + wording.RejoinHint(false)
}

// rolloutHint returns the recommended next step for a rollout.
func rolloutHint(r *order.Rollout) string {
	id := strconv.FormatUint(r.ID, 10)
	switch r.Status {
	case order.Running:
		switch r.Stage {
		case order.Sim:
			return "run netsim rehearse -o sim.report, then starling report submit sim.report; if you use another simulator, run: starling report sign --stage sim --by TOOL " + r.Release.Version
		case order.HIL:
			return "starling bench run " + r.Component + "/" + r.Release.Version + "; if you use another bench test, run: starling report sign --stage bench --by BENCH " + r.Release.Version
		}
		return "starling watch"
	case order.Held:
		return "to continue: starling rollout resume " + id + "; to roll back: starling rollout rollback " + id
	case order.RollingOff:
		return "the robots roll back one after another; to follow the progress, run: starling watch"
	case order.Finished:
		return "no action is needed; to roll back: starling rollout rollback " + id
	}
	if r.Component == fleetconfig.Component {
		return wording.FixHint(r.Component)
	}
	return "ship a fix with a new version number: starling ship PATH --version V"
}

// catchUpHint explains how pending robots get the release of a completed rollout. Normally they
// update to the active release by themselves. That does not help after a rollout for selected
// robots, because such a rollout does not change the active release.
func catchUpHint(v *verified.View, r *order.Rollout, missing, only member.Set) string {
	if len(only) == 0 {
		return "pending robots update automatically as soon as they can"
	}
	return fmt.Sprintf("pending robots do not update automatically, because the rollout was for selected robots; to update them: starling rollout start %s/%s --only %s",
		r.Component, r.Release.Version, strings.Join(v.MemberNames(missing), ","))
}

// furtherRollbackHint suggests a second rollback after a rollout was rolled back, because the
// earlier release may have the same fault.
func furtherRollbackHint(o *order.Order) string {
	c := o.Component(o.Rollout.Component)
	if o.Rollout.Status != order.Reverted || c == nil || c.Previous.IsZero() {
		return ""
	}
	return fmt.Sprintf("; to roll back %s as well: starling rollback --to %s", c.Active.Version, rollbackTarget(c))
}

// rollbackTarget returns the argument of "rollback --to" for a component's previous release. A version of
// the settings needs its component, because a program may have the same version.
func rollbackTarget(c *order.Component) string {
	if c.Name == fleetconfig.Component {
		return c.Name + "/" + c.Previous.Version
	}
	return c.Previous.Version
}

// widespreadFailureHint recommends a rollback if a component's active release fails on at least two online
// robots, and on at least a fifth of those that have the component. Otherwise it returns "".
func widespreadFailureHint(o *order.Order, all []model.NodeView, component string) string {
	c := o.Component(component)
	if c == nil || c.Previous.IsZero() {
		return ""
	}
	robots, failing := 0, 0
	for i := range all {
		r := all[i].ReportOf(component)
		if r == nil || !all[i].Online() || all[i].Revoked {
			continue
		}
		_, _, both := bothFail(r) // the cause is then on the robot
		left := rolledBack(r) && r.Release.Digest == c.Active.Digest && !both
		if robots++; left || running(r) == c.Active.Digest && programFailure(r) != "" && r.Cause().Code != cause.AwaitsSecrets {
			failing++
		}
	}
	if failing < 2 || 5*failing < robots {
		return ""
	}
	return fmt.Sprintf("%s fails on many robots; to roll it back, run: starling rollback --to %s/%s", c.Active.Version, c.Name, c.Previous.Version)
}

// unhealthyHint returns the next step for a release that is unhealthy on a robot.
func unhealthyHint(o *order.Order, robot member.ID, component string, d manifest.Digest) string {
	r, c := o.Rollout, o.Component(component)
	repair := fmt.Sprintf("find the cause (starling logs %s) and repair the robot; if the release is at fault, ", robot)
	switch {
	case r != nil && r.Release.Digest == d && r.Status == order.Running:
		return repair + fmt.Sprintf("run: starling rollout rollback %d", r.ID)
	case r != nil && r.Release.Digest == d && !r.Status.Final():
		return rolloutHint(r)
	case c != nil && c.Active.Digest == d && !c.Previous.IsZero():
		return repair + "run: starling rollback --to " + rollbackTarget(c)
	}
	return repair + wording.FixHint(component)
}

// restartHint returns the start of the next step for a program that runs but fails its probes. It is empty
// for other programs.
func restartHint(w *model.NodeView, r *model.ReportView) string {
	if r.Program != member.ProgramUnhealthy || r.Component == manifest.AgentComponent {
		return ""
	}
	return "if the program hangs, run: " + wording.RobotCommand("program restart", string(w.ID), r.Component, hasOneProgram(w)) + "; otherwise "
}

// logsHint returns the next step for a release that has failed on a robot and is no longer its target.
func logsHint(robot member.ID, component string) string {
	return "read the program's output (starling logs " + string(robot) + "), then " + wording.FixHint(component)
}

// repairHint returns the next step for a robot on which a release has failed for what may be a local
// reason. open is the ID of that release's rollout if it is running or held, and otherwise 0.
func repairHint(robot member.ID, open uint64) string {
	if open != 0 { // a retry is refused until then
		return fmt.Sprintf("find the cause with: starling logs %s; after repairing the robot, and after rollout %d has completed: starling node retry %[1]s", robot, open)
	}
	return fmt.Sprintf("find the cause with: starling logs %s; after repairing the robot: starling node retry %[1]s", robot)
}
