package operator

import (
	"fmt"
	"slices"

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

// computersWarning warns if the swarm's feature level makes a rollout ignore member.PartOfLabel.
func computersWarning(v *Operator) string {
	if o := v.Status.Order; o == nil || o.Level >= feature.SeveralComputers || severalComputers(v.Roster) == nil {
		return ""
	}
	return fmt.Sprintf("the computers of one robot may update hours apart, because the label %s requires feature level %d; %s", member.PartOfLabel, feature.SeveralComputers, UpgradeHint)
}
