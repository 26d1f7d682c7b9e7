package inspectcmd

import (
	"fmt"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/update"
)

// describeSettings returns a line about the swarm's fleet configuration, and one about this robot's.
// There are none in a swarm that does not use settings.
func describeSettings(s *node.Status) (lines []string) {
	for _, comp := range s.Components {
		if comp.Name == fleetconfig.Component {
			lines = append(lines, describeActiveSettings(comp, s.Others))
		}
	}
	for _, here := range s.Here {
		if here.Name != fleetconfig.Component {
			continue
		}
		text := "this robot " + here.Describe()
		switch {
		case here.ResultValue() == member.Failed:
			text += fmt.Sprintf("; version %s has failed: %s", here.Release, here.Why())
		case here.PhaseValue() != member.Committed && here.Reason != "":
			text += fmt.Sprintf(" (phase %s): %s", here.Phase, here.Why())
		case here.PhaseValue() != member.Committed:
			text += fmt.Sprintf(" (phase %s)", here.Phase)
		}
		lines = append(lines, text)
	}
	return lines
}

func describeActiveSettings(comp node.SwarmComponent, others []node.RunsOn) string {
	text := fmt.Sprintf("version %s is active", comp.Active)
	if comp.Active == nil {
		text = "no version is active yet"
	} else if comp.Previous != nil {
		text += fmt.Sprintf(" (previous: %s)", comp.Previous)
	}
	for _, o := range others {
		switch robots := human.Count(o.Robots, "robot"); {
		case o.Component != comp.Name:
		case o.Release.Digest != update.Packaged.Digest:
			text += fmt.Sprintf("; %s on version %s", robots, &o.Release)
		case comp.Active != nil:
			text += "; " + robots + " without settings"
		}
	}
	return text
}
