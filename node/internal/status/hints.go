package status

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/verified"
)

const (
	// unfreezeHint and quorumHint are the next steps for a freeze and for a missing quorum.
	unfreezeHint = "when it is safe: starling freeze --clear"
	quorumHint   = "switch on a deciding robot that is off, or bring it within reach"
	// recoverHint is the next step when the voters cannot continue.
	recoverHint = "on the operator's laptop: starling recover"
)

const (
	// reduceReserveHint and freeSpaceHint are the next steps for a robot with too little disk
	// space.
	reduceReserveHint = "a smaller reserve: in its configuration, and then: sudo systemctl restart starlingd"
	freeSpaceHint     = "make room on its disk, or keep less in reserve: " + reduceReserveHint + "; it fetches again by itself"
)

const (
	// dependencyHint is the next step for a robot that waits for a newer release of another
	// component. missingComponentHint is the next step for a robot that lacks a component.
	dependencyHint       = "nothing if the swarm runs that already: the robot follows by itself; else roll it out: starling ship PATH --component NAME --version V"
	missingComponentHint = "add the component to the robot's robot.yaml, or build the release with variants that leave such robots out"
)

// noVotersHint returns the next step for the user while the swarm is not bootstrapped yet. The
// argument is the value of Quorum.Text.
func noVotersHint(text string) string {
	if strings.HasPrefix(text, model.EnoughRobots) {
		return "keep the robots switched on and within range of the operator's laptop; to start without waiting: starling begin"
	}
	return "switch on robots that are off, or let more in: starling invite, then on each starling join FILE; for a smaller swarm: starling begin"
}

// noQuorumHint returns the next step for the user when too few voters are reachable. The parameter
// worse holds the warnings that are more severe than the missing quorum; they may name the real
// cause.
func noQuorumHint(s *model.Status, worse []model.Warning) string {
	if slices.ContainsFunc(worse, func(w model.Warning) bool { return w.Code == "no_network" }) {
		return "connect this machine first: the others may be on"
	}
	if slices.ContainsFunc(worse, func(w model.Warning) bool { return w.Code == "turned_away" || w.Code == "revoked" }) {
		return "they may well be on: this machine is turned away"
	}
	if s.Members.Alive <= 1 && !s.Self.Operator {
		return "bring this machine within reach of the others; if others see each other and not it, it was revoked: " + model.RejoinHint(false)
	}
	next := quorumHint
	if s.Members.Alive <= 1 {
		next = "bring this laptop within reach of the robots; if a restored one has its place, this one was revoked: go on with that"
	}
	if s.Order != nil {
		next += "; if too many are gone for good, " + recoverHint
	}
	return next
}

// rolloutHint returns the recommended next step for a rollout.
func rolloutHint(r *order.Rollout) string {
	id := strconv.FormatUint(r.ID, 10)
	switch r.Status {
	case order.Running:
		switch r.Stage {
		case order.Sim:
			return "netsim rehearse -o sim.report, and starling report submit sim.report; or with another simulator: starling report sign --stage sim --by TOOL " + r.Release.Version
		case order.HIL:
			return "starling bench run " + r.Component + "/" + r.Release.Version + "; or with another bench: starling report sign --stage bench --by BENCH " + r.Release.Version
		}
		return "starling watch"
	case order.Held:
		return "to go on: starling rollout resume " + id + "; to take it back: starling rollout rollback " + id
	case order.RollingOff:
		return "wait: robots go back one after the other; starling watch"
	case order.Finished:
		return "nothing; to take it back: starling rollout rollback " + id
	}
	return "build a better one under a new version: starling ship PATH --version V"
}

// catchUpHint explains how pending robots get the release of a completed rollout. Normally they
// update to the active release by themselves. That does not help after a rollout for selected
// robots, because such a rollout does not change the active release.
func catchUpHint(v *verified.View, r *order.Rollout, missing, only member.Set) string {
	if len(only) == 0 {
		return "they follow by themselves when they can"
	}
	return fmt.Sprintf("they keep what they run, for it was for some robots only; to bring it to them: starling rollout start %s/%s --only %s",
		r.Component, r.Release.Version, strings.Join(model.MemberNames(v, missing), ","))
}

// furtherRollbackHint suggests a second rollback after a rollout was rolled back, because the
// earlier release may have the same fault.
func furtherRollbackHint(o *order.Order) string {
	c := o.Component(o.Rollout.Component)
	if o.Rollout.Status != order.Reverted || c == nil || c.Previous.IsZero() {
		return ""
	}
	return fmt.Sprintf("; to take back %s as well: starling rollback --to %s", c.Active.Version, c.Previous.Version)
}

// unhealthyHint returns the next step for a release that is unhealthy on a robot.
func unhealthyHint(o *order.Order, component string, d manifest.Digest) string {
	r, c := o.Rollout, o.Component(component)
	switch {
	case r != nil && r.Release.Digest == d && r.Status == order.Running:
		return fmt.Sprintf("to take it back: starling rollout rollback %d", r.ID)
	case r != nil && r.Release.Digest == d && !r.Status.Final():
		return rolloutHint(r)
	case c != nil && c.Active.Digest == d && !c.Previous.IsZero():
		return "to take it back: starling rollback --to " + c.Previous.Version
	}
	return logsHint(component)
}

// logsHint describes where to find the output of a component that has failed on a robot.
func logsHint(component string) string {
	return "what it printed is in slots/" + component + "/log of its node's directory, or in its journal; then build a better one: starling ship PATH --version V"
}

// repairHint returns the next step for a robot on which a release has failed for what may be a local
// reason. open is the ID of that release's rollout if it is running or held, and otherwise 0.
func repairHint(robot member.ID, open uint64) string {
	if open != 0 { // a retry is refused until then
		return fmt.Sprintf("find the cause with: starling logs %s; after repairing the robot, and after rollout %d has completed: starling node retry %[1]s", robot, open)
	}
	return fmt.Sprintf("find the cause with: starling logs %s; after repairing the robot: starling node retry %[1]s", robot)
}
