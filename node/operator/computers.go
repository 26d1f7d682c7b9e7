package operator

import (
	"fmt"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/gossip/member"
)

// severalComputers returns the computers of each robot that has more than one, as rollout.Choice lists them.
func severalComputers(roster *member.Roster) (robots [][]member.Index) {
	at := map[string]int{}
	for _, m := range roster.Robots() { // sorted by index
		n, found := at[m.Robot()]
		if !found {
			n, robots = len(robots), append(robots, nil)
			at[m.Robot()] = n
		}
		robots[n] = append(robots[n], m.Index)
	}
	if robots = slices.DeleteFunc(robots, func(computers []member.Index) bool { return len(computers) < 2 }); len(robots) == 0 {
		return nil
	}
	return robots
}

// computersWarning warns if the computers of a robot cannot update in one batch.
func computersWarning(v *Operator) string {
	robots := severalComputers(v.Roster)
	if v.Status.Order == nil || robots == nil {
		return ""
	}
	if v.Status.Order.Level < feature.SeveralComputers {
		return fmt.Sprintf("the computers of one robot may update hours apart, because the label %s requires feature level %d; %s", member.PartOfLabel, feature.SeveralComputers, UpgradeHint)
	}
	voters := v.Swarm().Voters()
	for _, computers := range robots {
		if seated := lists.Filter(computers, voters.Has); len(seated) > 1 {
			names := lists.Map(seated, func(i member.Index) string { return string(v.Roster.Members[i].ID) })
			return fmt.Sprintf("%s are computers of one robot, but update in separate batches, because they are voters and no other robot has taken a seat; to choose other voters, run: starling voters set", strings.Join(names, " and "))
		}
	}
	return ""
}
