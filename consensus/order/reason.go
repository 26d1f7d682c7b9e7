package order

import (
	"regexp"
	"strconv"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/gossip/member"
)

// Code returns the code of r's reason, or "" if r has no reason.
func (r *Rollout) Code() cause.Code { return legacy.ParseRolloutReason(r.Reason).Code() }

// Why returns r's reason. Robots have their names in the roster, or their indexes if roster is nil.
func (r *Rollout) Why(roster *member.Roster) cause.Reason {
	why := legacy.ParseRolloutReason(r.Reason)
	for i := range why {
		c := &why[i]
		for j := range c.Robots {
			c.Robots[j] = NameRobots(c.Robots[j], roster)
		}
		switch c.Code {
		case cause.NoteRobotFailed:
			c.Detail = legacy.RecordedFailure(c.Detail)
		case cause.Other: // the end of a truncated reason
			c.Detail = NameRobots(c.Detail, roster)
		}
	}
	return why
}

var robotIndex = regexp.MustCompile(`\brobot (\d{1,4})\b`)

// NameRobots replaces references such as "robot 3" with the robots' names, unless roster is nil. The
// replicated state knows robots only by their indexes.
func NameRobots(text string, roster *member.Roster) string {
	return robotIndex.ReplaceAllStringFunc(text, func(reference string) string {
		i, err := strconv.Atoi(robotIndex.FindStringSubmatch(reference)[1])
		if err != nil || roster == nil || i >= len(roster.Members) {
			return reference
		}
		return string(roster.Members[i].ID)
	})
}
